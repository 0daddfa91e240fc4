//! The rows of a node's trust list.

use osier_core::{NodeId, Role};
use osier_store::TrustRow;
use osier_sync::Rank;

/// Sentinel rank for a distrusted node. Real ranks fit in a `u16`.
const DISTRUSTED: u32 = u32::MAX;

/// Decodes a row of the local trust list. `None` means distrusted.
pub fn trust_entry(row: TrustRow) -> (NodeId, Option<(Rank, Role)>) {
    let rank = u16::try_from(row.rank).ok();
    (row.node, rank.map(|rank| (Rank::new(rank), row.role)))
}

/// The inverse of [`trust_entry`].
pub fn trust_row(node: NodeId, entry: Option<(Rank, Role)>) -> TrustRow {
    match entry {
        Some((rank, role)) => TrustRow {
            node,
            rank: u32::from(rank.get()),
            role,
        },
        None => TrustRow {
            node,
            rank: DISTRUSTED,
            role: Role::Peer,
        },
    }
}
