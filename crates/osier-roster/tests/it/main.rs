//! The roster, through its public interface.

mod club;
mod dropped;
mod format;
mod limits;
mod links;
mod loss;
mod model;
mod removal;
#[path = "../../../osier-core/tests/it/vectors/support.rs"]
#[expect(dead_code, reason = "shared: not every file of vectors uses all of it")]
mod support;
mod terms;
