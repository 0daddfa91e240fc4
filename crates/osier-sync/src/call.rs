//! The decisions within those calls of an application that take several commands. The library and the simulator
//! both carry them out.

mod overwrite;
mod replacement;
mod revocation;

use osier_core::{NodeId, RecordHash};
use osier_roster::Log;

pub use self::{
    overwrite::Overwrite,
    replacement::{Replacement, ReplacementStep},
    revocation::{Revocation, RevocationError},
};

/// Whether a node can do without a link that names `record`. A link that is newer than the roster may be the way
/// back after a removal that the node has not heard of.
pub fn has_joined(log: &Log, me: NodeId, record: RecordHash) -> bool {
    log.contains(record) && log.halt().is_none() && log.roster().live_member_of(me).is_some()
}
