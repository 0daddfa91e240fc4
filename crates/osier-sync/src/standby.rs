//! The state of standbys, which belongs to no single topic (`LGT-22`).
//!
//! | module | side |
//! | --- | --- |
//! | `held` | a light node's: which sessions and subscriptions each stream stands in for |
//! | `served` | an archive's: who is to hear when a topic changes |

mod held;
mod served;

pub(crate) use self::{
    held::{HeldStandbys, Step},
    served::{Seat, ServedStandbys},
};
