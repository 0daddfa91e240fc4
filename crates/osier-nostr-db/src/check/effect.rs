//! Checks the stored effects against those computed from the log.

use osier_nostr::{Effect, Effects, Ledger};
use redb::ReadableTableMetadata;

use super::CheckReport;
use crate::schema::ReadTables;

/// Effects outlast their events (`NOS-247`), so a `pruned` log allows for more and stronger ones.
pub(super) fn compare(
    ledger: Ledger,
    tables: &ReadTables,
    pruned: bool,
    report: &mut CheckReport,
) -> Result<(), redb::Error> {
    let mut newest = 0;
    let mut deleted = 0;
    let mut addresses = 0;
    let mut vanished = 0;
    for effect in ledger.into_effects() {
        match effect {
            Effect::Replaces { address, version } => {
                newest += 1;
                let row = tables.newest(&address)?;
                if !(pruned && row.is_some_and(|row| row.beats(&version))) {
                    report.expect("nostr_newest", "the newest version", &row, &Some(version));
                }
            }
            Effect::DeletesEvent { id, by } => {
                deleted += 1;
                let found = tables.deletes_event(&id, &by)?;
                report.expect("nostr_deleted", "a deletion", &found, &true);
            }
            Effect::DeletesAddress { address, until } => {
                addresses += 1;
                let row = tables.address_deleted_until(&address)?;
                if !(pruned && row > Some(until)) {
                    report.expect("nostr_deleted_address", "the cutoff", &row, &Some(until));
                }
            }
            Effect::Vanishes { pubkey, until } => {
                vanished += 1;
                let row = tables.vanished_until(&pubkey)?;
                if !(pruned && row > Some(until)) {
                    let what = format!("the cutoff of {pubkey:?}");
                    report.expect("nostr_vanished", &what, &row, &Some(until));
                }
            }
        }
    }
    if !pruned {
        for (table, found, expected) in [
            ("nostr_newest", tables.newest.len()?, newest),
            ("nostr_deleted", tables.deleted.len()?, deleted),
            (
                "nostr_deleted_address",
                tables.deleted_address.len()?,
                addresses,
            ),
            ("nostr_vanished", tables.vanished.len()?, vanished),
        ] {
            report.expect(table, "number of rows", &found, &expected);
        }
    }
    Ok(())
}
