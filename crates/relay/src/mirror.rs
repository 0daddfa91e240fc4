//! The client for other relays: pull, push, follow and count.
//!
//! A run finds the difference by negentropy (`compare`, `fetch`), or else reads by pages (`paging`,
//! `pager`, `checkpoint`). It is complete only if every event is accounted for. A refusal, a
//! timeout or a lost connection is an error (`NOS-72`).

mod compare;
mod count;
mod error;
mod fetch;
mod follow;
mod link;
mod page;
mod pages;
mod push;
mod reading;
mod request;

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use osier_eventdb::EventIndex;
use osier_nostr::{EventId, EventKey, Filter, Reason, nip::nip17::Viewer};

use self::{compare::Difference, link::Link, reading::Reading};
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
        link.introduce().await?;
        let viewer = self.viewer(order);
        let reading = Reading::open(&self.index, target, order, self.clock.now().wall)?;
        let mut done = Mirrored::default();
        loop {
            let asked = (&order.filter, order.direction);
            let difference = match self.compare(&mut link, asked, &viewer).await? {
                Ok(difference) => difference,
                Err(why) => {
                    done.paged_because = Some(why);
                    let what = (order, &reading, &viewer);
                    self.move_all(&mut link, target, what, &mut done).await?;
                    break;
                }
            };
            let (stored, what) = (done.stored, (order, &difference, &viewer));
            self.even_out(&mut link, target, what, &mut done).await?;
            if !difference.more {
                if order.direction != Direction::Push {
                    reading.cover_all()?;
                    done.extent = Extent::Everything;
                }
                break;
            }
            if done.stored == stored {
                // Another round would find the same difference.
                done.extent = Extent::Part("it offers too many events that are not taken here");
                break;
            }
        }
        link.close().await;
        Ok(done)
    }

    async fn even_out(
        &self,
        link: &mut Link,
        target: &Target,
        (order, difference, viewer): (&Order, &Difference, &Viewer),
        done: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        let Difference { have, need, .. } = difference;
        if order.direction != Direction::Push {
            self.fetch(link, target, need, done).await?;
        }
        if order.direction == Direction::Sync {
            let gone = self.deletions_at(&done.deleted, viewer)?;
            self.push(link, &gone, viewer, done).await?;
        }
        if order.direction != Direction::Pull {
            let gone = self.deletions_of(need, viewer)?;
            self.push(link, &gone, viewer, done).await?;
            self.push(link, have, viewer, done).await?;
        }
        Ok(())
    }

    /// The fallback without negentropy.
    async fn move_all(
        &self,
        link: &mut Link,
        target: &Target,
        (order, reading, viewer): (&Order, &Reading, &Viewer),
        done: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        if order.direction != Direction::Push {
            let what = (&order.filter, reading);
            self.pages(link, target, what, done).await?;
        }
        if order.direction != Direction::Pull {
            self.push_all(link, &order.filter, viewer, done).await?;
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

fn words(reason: &Reason) -> String {
    match reason.text() {
        "" => "no reason given".to_owned(),
        text => text.to_owned(),
    }
}
