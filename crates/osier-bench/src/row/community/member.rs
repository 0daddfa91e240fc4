//! A node that has joined the space, and shows its first channel.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use anyhow::{Context, Result, bail};
use osier::{JoinOptions, NodeKey, Osier, SpaceEvent, Timeline, Topic, internal::JoinRole};
use tempfile::TempDir;
use tokio::{task::JoinSet, time::timeout};

use super::{TIMEOUT, chat::Chat, server::Invitation};
use crate::{
    dataset::secret,
    row::timeline::{AUTHORS, screen},
};

pub(super) struct Member {
    pub(super) node: Osier,
    pub(super) channel: Topic,
    proof: Arc<Proof>,
    _reader: JoinSet<()>,
    folder: TempDir,
}

#[derive(Default)]
struct Proof {
    is_lost: AtomicBool,
    losses: AtomicU64,
}

impl Member {
    pub(super) async fn join(
        number: u64,
        invitation: &Invitation,
        role: JoinRole,
        chat: &Chat,
    ) -> Result<Self> {
        // Real members do not wait for each other's disks.
        let folder = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())?;
        Self::open(folder, number, invitation, role, chat).await
    }

    /// Returns once all channels are synced.
    pub(super) async fn open(
        folder: TempDir,
        number: u64,
        invitation: &Invitation,
        role: JoinRole,
        chat: &Chat,
    ) -> Result<Self> {
        // A closed space's roster lists these keys after the authors'.
        let key = NodeKey::from_bytes(&secret(AUTHORS + number).to_bytes());
        let node = Osier::builder()
            .data_dir(folder.path())
            .key(key)
            .open()
            .await?;
        let space = match invitation {
            Invitation::Ticket(ticket) => {
                node.join_space_with(ticket, JoinOptions::of(Some(role), true))
                    .await?
            }
            Invitation::Link(link) => {
                node.join_link_with(link, JoinOptions::of(Some(role), true))
                    .await?
            }
        };
        let mut watch = space.watch().await?;
        let synced = async {
            while watch
                .next()
                .await
                .is_some_and(|event| !matches!(event, SpaceEvent::Synced { .. }))
            {}
        };
        if timeout(TIMEOUT, synced).await.is_err() {
            bail!(
                "the space does not sync: {:?}, {:?}",
                space.completion().await?,
                node.problems()
            );
        }
        let channel = space
            .topic("channel 0")
            .await?
            .context("the list has arrived")?;
        let (timeline, _) = screen(&channel).await?;
        let proof = Arc::<Proof>::default();
        let mut reader = JoinSet::new();
        reader.spawn(read(timeline, chat.clone(), Arc::clone(&proof)));
        Ok(Self {
            node,
            channel,
            proof,
            _reader: reader,
            folder,
        })
    }

    pub(super) async fn stop(self) -> TempDir {
        self.node.shutdown().await;
        self.folder
    }

    pub(super) fn is_proven(&self) -> bool {
        !self.proof.is_lost.load(Ordering::Relaxed)
    }

    pub(super) fn proofs_lost(&self) -> u64 {
        self.proof.losses.load(Ordering::Relaxed)
    }
}

async fn read(mut timeline: Timeline, chat: Chat, proof: Arc<Proof>) {
    let mut seen = BTreeSet::new();
    while let Some(Ok(update)) = timeline.next().await {
        let is_lost = !update.status.is_proven();
        if !proof.is_lost.swap(is_lost, Ordering::Relaxed) && is_lost {
            proof.losses.fetch_add(1, Ordering::Relaxed);
        }
        for message in update.messages.iter() {
            if seen.insert(message.hash())
                && let Some(text) = message.text()
            {
                chat.shown(text);
            }
        }
    }
}
