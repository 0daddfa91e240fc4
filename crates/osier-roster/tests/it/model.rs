//! Searches of all short histories, and of random long ones. They run the real code, with sequencers that sign
//! whatever they can.
//!
//! The properties use only what a node shows. `OSIER_MODEL_DEEP=1` makes the searches one step deeper.

mod authority;
mod branches;

fn depth(usual: usize) -> usize {
    usual + usize::from(std::env::var_os("OSIER_MODEL_DEEP").is_some())
}
