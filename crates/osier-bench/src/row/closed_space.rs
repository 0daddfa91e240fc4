//! A closed space with many members and their history, for the rows that compare it with an open one.
//!
//! Real joins would take time that grows with the square of the members, because each checks every record. So the
//! records and the messages are signed here, and written to the stopped server's store.

use std::{
    fs,
    time::{SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result};
use data_encoding::HEXLOWER;
use osier::{NodeId, Osier, SpaceLink, Store, TopicId, Writing};
use osier_core::{LinkKey, NodeSecret, Note, RosterStep, Timestamp, WriteAccess};
use osier_roster::{Log, Request, Sequenced, Sequencer, Staged};
use osier_store::Batch;

use super::timeline::{CHANNELS, Node};
use crate::dataset::{EntryGenerator, secret};

/// The number of the first recovery link's key. It is beyond those of all devices.
const FIRST_RECOVERY_KEY: u64 = 1 << 32;

pub(super) struct Population {
    /// Beside the owner. Member `n` has one device, with the key [`secret`]`(n)`.
    pub(super) members: u64,
    /// How many of the first members have written the history.
    pub(super) authors: u64,
    /// In each channel.
    pub(super) messages: u64,
}

pub(super) struct ClosedSpace {
    invite: SpaceLink,
    /// The encoded records, without framing.
    pub(super) roster_bytes: usize,
}

impl ClosedSpace {
    /// `server` becomes the owner and the sequencer, and **is stopped**.
    pub(super) async fn create(server: &Node, population: &Population) -> Result<Self> {
        let space = server.osier.create_closed_space("closed", None).await?;
        let mut channels = Vec::new();
        for n in 0..CHANNELS {
            let name = format!("channel {n}");
            channels.push(space.create_topic(Writing::Open, &name).await?.id());
        }
        let invite = space.invite(u32::MAX, None).await?;
        server.osier.shutdown().await;

        let builder = Osier::builder().data_dir(server.folder.path());
        let stopped = builder.offline().open().await?;
        let log = admit_all(&stopped, &invite, population.members)?;
        for channel in channels {
            write_history(&stopped.store()?, channel, population)?;
        }
        stopped.shutdown().await;
        let records = log.records().iter();
        Ok(Self {
            invite,
            roster_bytes: records.map(|record| record.to_bytes().len()).sum(),
        })
    }

    /// The invite, with only this address of the server.
    pub(super) fn invite_through(&self, server: NodeId, address: &str) -> Result<SpaceLink> {
        link_through(&self.invite, server, address)
    }
}

pub(super) fn link_through(link: &SpaceLink, server: NodeId, address: &str) -> Result<SpaceLink> {
    let bare = link.ticket().clone().without_addresses();
    Ok(link
        .clone()
        .with_addresses_of(&bare.with_address(server, address))?)
}

/// Appends the records that the server would have written for each join.
fn admit_all(server: &Osier, invite: &SpaceLink, members: u64) -> Result<Log> {
    let store = server.store()?;
    let server_key = key_of(server)?;
    let invite_key = invite.secret();
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis();
    let founded = Log::replay(&store.roster_journal(invite.space())?)?;
    let founded = founded.context("the server has the roster")?;
    let mut staged = Staged::new(founded.roster().space(), Some(&founded));
    for n in 0..members {
        let log = staged.log().context("the roster has begun")?;
        let recovery = LinkKey::of(&secret(FIRST_RECOVERY_KEY + n));
        let request = Request::join(&secret(n), log.roster(), &invite_key, recovery);
        let sequencer = Sequencer {
            log,
            secret: &server_key,
            now: Timestamp::from_millis(now_ms as u64),
        };
        let (Sequenced::New(record) | Sequenced::Known(record)) = sequencer
            .sequence(&request, &|_, _| osier_core::Cut::default())
            .with_context(|| format!("member {n} cannot join"))?;
        staged.offer(&[record])?;
    }
    let (log, rows) = staged.finish().context("the space needs a member")?;
    let step = RosterStep {
        rows,
        devices: Vec::new(),
        created: Vec::new(),
        is_upgraded: log.roster().is_upgraded(),
    };
    let mut batch = Batch::new();
    batch.keep_note(invite.space(), Note::Roster(step));
    store.commit(&batch)?;
    Ok(log)
}

fn write_history(store: &Store, channel: TopicId, population: &Population) -> Result<()> {
    let mut generator = EntryGenerator::in_topic(channel, population.authors);
    for entries in generator.batches(population.messages) {
        let mut batch = Batch::new();
        for entry in entries {
            // The store of a closed topic gets an author's access with that author's entries (`CLO-7`).
            batch.keep_note(channel, Note::Access(entry.signer(), WriteAccess::All));
            batch.push(entry);
        }
        store.commit(&batch)?;
    }
    Ok(())
}

fn key_of(node: &Osier) -> Result<NodeSecret> {
    let text = fs::read(node.home().key_path())?;
    let bytes = HEXLOWER.decode(text.trim_ascii())?;
    Ok(NodeSecret::from_bytes(bytes.as_slice().try_into()?))
}
