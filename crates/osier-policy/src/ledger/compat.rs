//! All that the ledger does for earlier releases (`CMP-218`, `CMP-226`).
//!
//! | module | for |
//! | --- | --- |
//! | `covers` | 0.2.0, which reads the same checkpoints but knows no vector |
//! | `formats` | the ledgers that 0.2.0 has stored |
//! | `stand_in` | 0.1.0, which signs no checkpoints |

mod covers;
mod formats;
mod stand_in;

use osier_core::StoreId;

pub use self::covers::{state_declaration, stated_declaration};
pub(super) use self::{
    covers::{Listing, read},
    formats::{Record, decode},
};

/// The run that stands for all runs of a store that an earlier release did not record. Copies of
/// the store share it, so it cannot tell them apart.
pub(super) fn unrecorded_run(store: StoreId) -> u64 {
    halves(store).0
}

fn halves(store: StoreId) -> (u64, u64) {
    let (halves, _) = store.as_bytes().as_chunks();
    (u64::from_be_bytes(halves[0]), u64::from_be_bytes(halves[1]))
}

fn from_halves(first: u64, second: u64) -> StoreId {
    let id = (u128::from(first) << 64) | u128::from(second);
    StoreId::from_bytes(id.to_be_bytes())
}
