//! Baselines: raw signature and redb performance, measured in the same run as each row.

use std::{
    io::{BufRead, BufReader, Read, Seek, Write},
    net::{TcpListener, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::Result;
use osier_core::{Entry, KeyCache, SignedEntry, Verified};
use osier_nostr::{Event, UnverifiedEvent};
use redb::{Database, TableDefinition};

use crate::{corpus::Corpus, process::cpu_time};

const SAMPLE: usize = 5_000;

/// Entries per second on one core, verifying every signature.
pub(crate) fn strict_verifications(entries: &[Verified<Entry>]) -> f64 {
    let signed: Vec<SignedEntry> = entries.iter().take(SAMPLE).map(parsed).collect();
    let count = signed.len();
    let mut keys = KeyCache::new();
    let start = Instant::now();
    for entry in signed {
        assert!(entry.verify(&mut keys).is_ok(), "our own entries verify");
    }
    count as f64 / start.elapsed().as_secs_f64()
}

fn parsed(entry: &Verified<Entry>) -> SignedEntry {
    SignedEntry::parse(entry.to_wire()).expect("our own entries parse")
}

const LOG: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("log");
const BY_HASH: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("by_hash");
const CHAIN: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("chain");
const ORDER: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("order");

/// Entries per second for plain redb: the store's row sizes and table count, sorted inserts, and
/// one durable commit per batch.
pub(crate) fn redb_rows(batches: &[Vec<Verified<Entry>>]) -> Result<f64> {
    let folder = tempfile::tempdir()?;
    let database = Database::create(folder.path().join("plain.redb"))?;
    let start = Instant::now();
    let mut lsn = 0_u64;
    for batch in batches {
        let mut write = database.begin_write()?;
        write.set_quick_repair(true);
        insert(&write, batch, &mut lsn)?;
        write.commit()?;
    }
    let entries: usize = batches.iter().map(Vec::len).sum();
    Ok(entries as f64 / start.elapsed().as_secs_f64())
}

/// Microseconds to verify each event on one core, one by one and as a batch.
pub(crate) fn verify(events: &[Event]) -> Result<[f64; 2]> {
    let events: Vec<UnverifiedEvent> = events.iter().map(|event| event.clone().into()).collect();
    let time = |batch: usize| {
        let start = Instant::now();
        for outcome in events.chunks(batch).flat_map(UnverifiedEvent::verify_all) {
            outcome?;
        }
        anyhow::Ok(start.elapsed().as_secs_f64() * 1e6 / events.len() as f64)
    };
    Ok([time(1)?, time(events.len())?])
}

/// The least work for a live event: one thread reads it from a socket, verifies it, writes and
/// syncs one block, and sends to the subscriber and the publisher. Returns the milliseconds of each
/// event, and that thread's microseconds of CPU per event.
pub(crate) fn bare_relay(pause: Duration) -> Result<(Vec<f64>, f64)> {
    const EVENTS: u64 = 1_000;
    const BLOCK: [u8; 4096] = [1; 4096];
    let mut file = tempfile::tempfile()?;
    // Allocated in advance, so that no sync has to write metadata.
    for _ in 0..EVENTS {
        file.write_all(&BLOCK)?;
    }
    file.sync_all()?;
    file.rewind()?;
    let (mut publisher, from_publisher) = socket_pair()?;
    let (mut subscriber, mut to_subscriber) = socket_pair()?;
    let relay = thread::spawn(move || -> Result<Duration> {
        for line in BufReader::new(&from_publisher).lines() {
            let line = line?;
            osier_nostr::read_item(line.as_bytes())?.verify()?;
            file.write_all(&BLOCK)?;
            file.sync_data()?;
            to_subscriber.write_all(line.as_bytes())?;
            (&from_publisher).write_all(b"OK")?;
        }
        Ok(cpu_time("thread-self"))
    });
    let mut times = Vec::new();
    for event in Corpus::new().notes(0..EVENTS) {
        thread::sleep(pause);
        let start = Instant::now();
        publisher.write_all(format!("{}\n", event.json()).as_bytes())?;
        subscriber.read_exact(&mut vec![0; event.json().len()])?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
        publisher.read_exact(&mut [0; 2])?;
    }
    drop(publisher);
    let cpu = relay.join().expect("the bare relay does not panic")?;
    Ok((times, cpu.as_secs_f64() * 1e6 / EVENTS as f64))
}

/// The least work for any request: a thread that only echoes. Returns the milliseconds of each
/// round trip.
pub(crate) fn echo() -> Result<Vec<f64>> {
    const ROUND_TRIPS: usize = 5_000;
    let (mut client, mut server) = socket_pair()?;
    let mut frame = [0; 64];
    thread::spawn(move || {
        while server.read_exact(&mut frame).is_ok() && server.write_all(&frame).is_ok() {}
    });
    let round_trip = |_| {
        let start = Instant::now();
        client.write_all(&frame)?;
        client.read_exact(&mut frame)?;
        Ok(start.elapsed().as_secs_f64() * 1e3)
    };
    (0..ROUND_TRIPS).map(round_trip).collect()
}

fn socket_pair() -> Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    Ok((near, far))
}

fn insert(write: &redb::WriteTransaction, batch: &[Verified<Entry>], lsn: &mut u64) -> Result<()> {
    let mut by_hash = Vec::with_capacity(batch.len());
    let mut chain = Vec::with_capacity(batch.len());
    let mut order = Vec::with_capacity(batch.len());
    let mut log = write.open_table(LOG)?;
    for entry in batch {
        *lsn += 1;
        let place = lsn.to_be_bytes();
        let mut row = entry.header_bytes().to_vec();
        row.extend_from_slice(&entry.signature());
        row.extend(
            entry
                .items()
                .iter()
                .filter_map(|item| item.bytes())
                .flatten(),
        );
        log.insert(&place[..], &row[..])?;
        let hash = entry.hash();
        by_hash.push((hash.as_bytes().to_vec(), place));
        let mut key = entry.signer().as_bytes().to_vec();
        key.extend_from_slice(&entry.header().seq().get().to_be_bytes());
        key.extend_from_slice(&hash.as_bytes()[..8]);
        chain.push((key, place));
        let mut key = entry.header().time().as_millis().to_be_bytes().to_vec();
        key.extend_from_slice(hash.as_bytes());
        order.push((key, place));
    }
    drop(log);
    for (table, mut rows) in [(BY_HASH, by_hash), (CHAIN, chain), (ORDER, order)] {
        rows.sort_unstable();
        let mut table = write.open_table(table)?;
        for (key, place) in rows {
            table.insert(&key[..], &place[..])?;
        }
    }
    Ok(())
}
