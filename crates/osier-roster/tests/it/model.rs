//! Searches of all short histories, and of random long ones. They run the real code, with sequencers that sign
//! whatever they can.
//!
//! The properties use only what a node shows. `OSIER_MODEL_DEPTH` makes the searches deeper by so many steps.

mod authority;
mod branches;

fn depth(usual: usize) -> usize {
    let more = std::env::var("OSIER_MODEL_DEPTH");
    usual + more.map_or(0, |text| text.parse().expect("it is a number"))
}
