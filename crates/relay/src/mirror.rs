//! The client for other relays: pull, push, follow and count.
//!
//! A run finds the difference by negentropy (`compare`, `fetch`), or else reads by pages (`paging`,
//! `pager`, `checkpoint`). It is complete only if every event is accounted for. A refusal, a
//! timeout or a lost connection is an error (`NOS-72`).

mod checkpoint;
mod compare;
mod count;
mod error;
mod fetch;
mod follow;
mod link;
mod pager;
mod paging;
mod push;
mod request;

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use osier_eventdb::EventIndex;
use osier_nostr::{EventId, EventKey, Filter, Reason, nip::nip17::Viewer};

use self::{checkpoint::Checkpoint, compare::Difference, link::Link};
pub use self::{
    count::{Answer, Counted, count},
    error::MirrorError,
};
use crate::{clock::Clock, import::Importer, target::Target};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Pull,
    Push,
    Sync,
}

#[derive(Debug, Clone)]
pub struct Order {
    pub url: String,
    pub filter: Filter,
    pub direction: Direction,
    /// The key for NIP-42 authentication.
    pub key: Option<EventKey>,
    /// Ignore the coverage saved by earlier runs (`NOS-72`).
    pub again: bool,
    /// How long the relay may stay silent, normally [`crate::limit::MIRROR_PATIENCE`].
    pub patience: Duration,
}

/// How much of the relay's matching events this and earlier runs have read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Extent {
    /// The run did not pull.
    #[default]
    Nothing,
    /// All of them, as far as the relay's answers show.
    Everything,
    /// Events may be missing, and a retry will not help. In the reason, "it" is the relay.
    Part(&'static str),
}

/// The report of a finished run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Mirrored {
    /// Why negentropy was not used.
    pub paged_because: Option<String>,
    pub extent: Extent,
    /// Whether time ranges read by an earlier run were skipped.
    pub resumed: bool,
    pub received: u64,
    /// Received and new.
    pub stored: u64,
    /// Received duplicates.
    pub held: u64,
    /// Received but forged, expired or deleted here.
    pub refused: u64,
    pub sent: u64,
    /// Sent and new to the relay.
    pub taken: u64,
    /// Sent and refused by the relay.
    pub rejected: u64,
    /// The first reasons for refusals on either side.
    pub reasons: Vec<String>,
    /// Addresses of received events that are deleted here.
    deleted: BTreeSet<String>,
}

const REASONS_MAX: usize = 20;

impl Mirrored {
    fn reason(&mut self, id: impl Display, why: &str) {
        if self.reasons.len() < REASONS_MAX {
            self.reasons.push(format!("{id}: {why}"));
        }
    }

    fn refuse(&mut self, unreadable: &[(Option<EventId>, String)]) {
        self.received += unreadable.len() as u64;
        self.refused += unreadable.len() as u64;
        for (id, why) in unreadable {
            match id {
                Some(id) => self.reason(*id, why),
                None => self.reason("an event without an id", why),
            }
        }
    }
}

#[derive(Debug, Clone)]
pub struct Mirror {
    index: EventIndex,
    importer: Importer,
    clock: Clock,
}

impl Mirror {
    pub(crate) fn new(index: EventIndex, clock: Clock) -> Self {
        Self {
            importer: Importer::new(index.clone(), clock),
            index,
            clock,
        }
    }

    /// Transfers events once. After an error, what was already transferred stays.
    pub async fn run(&self, target: &Target, order: &Order) -> Result<Mirrored, MirrorError> {
        let link = Link::open(&order.url, order.key.clone(), order.patience, self.clock);
        let mut link = link.await?;
        link.authenticate_early().await?;
        let viewer = self.viewer(order);
        let checkpoint = Checkpoint::open(&self.index, target, order, self.clock.now().wall)?;
        let mut report = Mirrored::default();
        loop {
            let asked = (&order.filter, order.direction);
            let difference = match self.compare(&mut link, asked, &viewer).await? {
                Ok(difference) => difference,
                Err(why) => {
                    report.paged_because = Some(why);
                    let what = (order, &checkpoint, &viewer);
                    self.transfer_by_pages(&mut link, target, what, &mut report)
                        .await?;
                    break;
                }
            };
            let (stored, what) = (report.stored, (order, &difference, &viewer));
            self.transfer_difference(&mut link, target, what, &mut report)
                .await?;
            if !difference.more {
                if order.direction != Direction::Push {
                    checkpoint.cover_all()?;
                    report.extent = Extent::Everything;
                }
                break;
            }
            if report.stored == stored {
                // Another round would find the same difference.
                report.extent = Extent::Part("it offers too many events that are not taken here");
                break;
            }
        }
        link.close().await;
        Ok(report)
    }

    async fn transfer_difference(
        &self,
        link: &mut Link,
        target: &Target,
        (order, difference, viewer): (&Order, &Difference, &Viewer),
        report: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        let Difference { have, need, .. } = difference;
        if order.direction != Direction::Push {
            self.fetch(link, target, need, report).await?;
        }
        if order.direction == Direction::Sync {
            let deletions = self.deletions_at(&report.deleted, viewer)?;
            self.push(link, &deletions, viewer, report).await?;
        }
        if order.direction != Direction::Pull {
            let deletions = self.deletions_of(need, viewer)?;
            self.push(link, &deletions, viewer, report).await?;
            self.push(link, have, viewer, report).await?;
        }
        Ok(())
    }

    /// The fallback without negentropy.
    async fn transfer_by_pages(
        &self,
        link: &mut Link,
        target: &Target,
        (order, checkpoint, viewer): (&Order, &Checkpoint, &Viewer),
        report: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        if order.direction != Direction::Push {
            let what = (&order.filter, checkpoint);
            self.pull_pages(link, target, what, report).await?;
        }
        if order.direction != Direction::Pull {
            self.push_all(link, &order.filter, viewer, report).await?;
        }
        Ok(())
    }

    /// Private messages are sent only if they belong to our key.
    fn viewer(&self, order: &Order) -> Viewer {
        let mut viewer = Viewer::new(self.index.db().settings().gate.clone());
        if let Some(key) = &order.key {
            viewer.authenticate(key.pubkey());
        }
        viewer
    }
}

fn reason_text(reason: &Reason) -> String {
    match reason.text() {
        "" => "no reason given".to_owned(),
        text => text.to_owned(),
    }
}
