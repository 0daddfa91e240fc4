//! The decisions within those calls of an application that take several steps. The library and the simulator
//! both carry them out.

mod overwrite;
mod replacement;
mod restoration;
mod revocation;

use osier_core::{NodeId, RecordHash};
use osier_roster::{Change, Log, Server};

pub use self::{
    overwrite::Overwrite,
    replacement::{Replacement, ReplacementStep},
    restoration::Restoration,
    revocation::Revocation,
};

/// Whether a node can do without a link that names `record`. A link that is newer than the roster may be the way
/// back after a removal that the node has not heard of.
pub fn has_joined(log: &Log, me: NodeId, record: RecordHash) -> bool {
    log.contains(record) && log.halt().is_none() && log.roster().live_member_of(me).is_some()
}

/// The change that makes a server an archive at its present addresses, unless it is one. A move begins with it.
pub fn change_to_add_archive(log: &Log, server: Server) -> Option<Change> {
    let is_listed = log.roster().archives().get(&server.node) == Some(&server.addresses);
    (!is_listed).then_some(Change::SetArchive(server))
}
