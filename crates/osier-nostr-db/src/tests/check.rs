//! The integrity check finds damaged rows.

use osier_nostr::Event;
use osier_store::{ItemLocation, Lsn, TopicNo};

use super::support::{Fixture, author, event};
use crate::{
    layout::{key, row::SketchRow},
    schema,
    schema::Tables,
};

/// NOS-250: a check finds each kind of damage.
#[test]
fn check_finds_altered_rows() {
    type Damage = fn(&mut Tables<'_>, &Event);
    let damages: &[(&str, Damage)] = &[
        ("nostr_event", |tables, event| {
            tables.event.remove(event.id().as_bytes()).unwrap();
        }),
        ("nostr_event", |tables, event| {
            let row = redb::ReadableTable::get(&tables.event, event.id().as_bytes());
            let row = *row.unwrap().unwrap().value();
            tables.event.insert(&[7; 32], &row).unwrap();
        }),
        ("nostr_facet", |tables, event| {
            let facet = key::author(&event.pubkey());
            let key = key::facet(&facet, event.created_at(), event.id().as_bytes());
            tables.facet.remove(&key).unwrap();
        }),
        ("nostr_facet", |tables, event| {
            let key = key::facet(&[1; 16], event.created_at(), event.id().as_bytes());
            tables.facet.insert(&key, &[0; 9]).unwrap();
        }),
        ("nostr_expiry", |tables, _| {
            tables.expiry.retain(|_, ()| false).unwrap();
        }),
        ("nostr_copy", |tables, event| {
            let at = ItemLocation {
                topic: TopicNo::new(1),
                lsn: Lsn::new(9),
                item: 0,
            };
            tables
                .copy
                .insert(&key::copy(&event.id(), &at), ())
                .unwrap();
        }),
        ("nostr_newest", |tables, _| {
            tables.newest.retain(|_, _| false).unwrap();
        }),
        ("nostr_deleted", |tables, _| {
            tables.deleted.insert(&[1; 16], ()).unwrap();
        }),
        ("nostr_deleted_address", |tables, _| {
            tables.deleted_address.retain(|_, _| false).unwrap();
        }),
        ("nostr_vanished", |tables, event| {
            tables
                .vanished
                .insert(event.pubkey().as_bytes(), &[0; 8])
                .unwrap();
        }),
        ("nostr_sketch", |tables, event| {
            let row = SketchRow {
                count: 7,
                lowered: 0,
                sketch: osier_nostr::Sketch::empty(),
            };
            let key = key::sketch(0, &key::author(&event.pubkey()));
            tables.sketch.insert(&key, &row.encode()).unwrap();
        }),
        ("nostr_topic", |tables, _| {
            tables.topic.retain(|_, _| false).unwrap();
        }),
    ];
    for (table, damage) in damages {
        let mut fixture = Fixture::new();
        let note = event(1, 5, 1, &[&["expiration", "50"]], "");
        let address = format!("30000:{}:", author(1));
        let deletion = event(1, 6, 5, &[&["a", &address]], "");
        fixture.commit(&[note.clone(), event(1, 5, 0, &[], ""), deletion]);
        fixture.check();
        let write = |txn: &redb::WriteTransaction, _: &osier_store::LogItems<'_>| {
            damage(&mut Tables::open(txn)?, &note);
            Ok(())
        };
        fixture.store().project("damage", write).unwrap();
        fixture.vouch_again();
        let report = fixture.index.check(&mut |_, _| {}).unwrap();
        let tables: Vec<_> = report
            .findings
            .iter()
            .map(|finding| finding.table)
            .collect();
        assert!(tables.contains(table), "{table}: {:?}", report.findings);
    }
}

/// A chunk whose sum is wrong is found, and so is an item without its place.
#[test]
fn a_check_finds_a_damaged_set() {
    for table in [schema::ORDER, schema::CHUNK] {
        let mut fixture = Fixture::new();
        fixture.commit(&[event(1, 5, 1, &[], "")]);
        let write = |txn: &redb::WriteTransaction, _: &osier_store::LogItems<'_>| {
            type Key = &'static [u8; 44];
            let order: redb::TableDefinition<'_, Key, ()> =
                redb::TableDefinition::new(schema::ORDER);
            let chunk: redb::TableDefinition<'_, Key, &'static [u8; 36]> =
                redb::TableDefinition::new(schema::CHUNK);
            if table == schema::ORDER {
                txn.open_table(order)?.insert(&[0; 44], ())?;
            } else {
                let mut chunk = txn.open_table(chunk)?;
                let (key, mut row) = {
                    let (key, row) = redb::ReadableTable::first(&chunk)?.unwrap();
                    (*key.value(), *row.value())
                };
                row[20] ^= 1;
                chunk.insert(&key, &row)?;
            }
            Ok(())
        };
        fixture.store().project("damage", write).unwrap();
        fixture.vouch_again();
        let report = fixture.index.check(&mut |_, _| {}).unwrap();
        assert!(!report.is_clean(), "{table}");
    }
}
