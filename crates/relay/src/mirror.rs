//! This node as a client of other relays: events are pulled from them, pushed to them, counted.
//!
//! Nothing here ends well by itself: a pull is complete only if the comparison came to its end and
//! everything that was offered is accounted for, or if paging was told so. A refusal, a silence and
//! a lost connection are errors that say so (`NOS-72`).
//!
//! | module | what it holds |
//! | --- | --- |
//! | `link`, `request` | a connection; one request on it, from its message to its end |
//! | `compare`, `fetch` | the difference by NIP-77, and what of it is fetched |
//! | `page`, `pages` | reading page by page, and what a page says of what has not come |
//! | `reading` | what need not be read again |
//! | `push`, `follow`, `count` | sending events; live events; numbers |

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

/// Which way events go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the relay to this node.
    Pull,
    /// From this node to the relay.
    Push,
    /// Both.
    Sync,
}

/// What is mirrored.
#[derive(Debug, Clone)]
pub struct Order {
    /// The relay.
    pub url: String,
    /// Which events.
    pub filter: Filter,
    /// Which way.
    pub direction: Direction,
    /// Who we are to the relay, where it asks.
    pub key: Option<EventKey>,
    /// Whether what was read to its end before is read again (`NOS-72`).
    pub again: bool,
    /// How long the relay may say nothing; [`crate::limit::MIRROR_PATIENCE`] unless there is a
    /// reason.
    pub patience: Duration,
}

/// How much of what matches was read of a relay, now or before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Extent {
    /// Nothing was to be read.
    #[default]
    Nothing,
    /// All of it. By pages of a relay that gives no hints this is as far as it shows.
    Everything,
    /// There may be more, for this reason, which is said of the relay. Running it again does not
    /// help.
    Part(&'static str),
}

/// What a mirroring did. It has done all that it was to, or is an error.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Mirrored {
    /// Why the two were not compared by negentropy, if they were not.
    pub paged_because: Option<String>,
    /// How much of the relay has been read.
    pub extent: Extent,
    /// Whether something of it was read before and was not asked for again.
    pub resumed: bool,
    /// Events that came.
    pub received: u64,
    /// Of them, new here.
    pub stored: u64,
    /// Of them, held here already.
    pub held: u64,
    /// Of them, not taken: forged, expired, deleted here.
    pub refused: u64,
    /// Events that were sent.
    pub sent: u64,
    /// Of them, new there.
    pub taken: u64,
    /// Of them, not taken there.
    pub rejected: u64,
    /// The first reasons for what was not taken, here or there.
    pub reasons: Vec<String>,
    /// Addresses of events that came and are deleted here.
    deleted: BTreeSet<String>,
}

/// Reasons that are kept.
const REASONS_MAX: usize = 20;

impl Mirrored {
    fn reason(&mut self, id: impl Display, why: &str) {
        if self.reasons.len() < REASONS_MAX {
            self.reasons.push(format!("{id}: {why}"));
        }
    }

    /// Events that came and cannot be read here.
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

/// Mirrors other relays into, and out of, an index.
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

    /// Carries an order out; what comes is written where it belongs.
    ///
    /// # Errors
    /// If the relay cannot be reached, refuses, falls silent, or offers what it does not serve; or
    /// if this node cannot read or write. What was transferred before stays.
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
                // It would be the same again.
                done.extent = Extent::Part("it offers too many events that are not taken here");
                break;
            }
        }
        link.close().await;
        Ok(done)
    }

    /// Moves what a comparison has found.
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

    /// Reads by pages, and sends everything: what is left where the two cannot be compared.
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

    /// What of this node's own store goes to others: what is gated only if it is our key's.
    fn viewer(&self, order: &Order) -> Viewer {
        let mut viewer = Viewer::new(self.index.db().settings().gate.clone());
        if let Some(key) = &order.key {
            viewer.authenticate(key.pubkey());
        }
        viewer
    }
}

/// A relay's reason in words.
fn words(reason: &Reason) -> String {
    match reason.text() {
        "" => "no reason given".to_owned(),
        text => text.to_owned(),
    }
}
