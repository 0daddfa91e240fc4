//! The client for other relays: pull, push, follow and count.
//!
//! A run finds the difference by negentropy (`compare`, `fetch`), or else reads by pages (`paging`,
//! `pager`, `progress`). It is complete only if every event is accounted for. An event that the
//! relay withholds or rejects is named and skipped. A refused request, a timeout or a lost
//! connection is an error (`NOS-72`).

mod compare;
mod count;
mod descriptions;
mod error;
mod fetch;
mod follow;
mod link;
mod pager;
mod paging;
mod progress;
mod push;
mod request;

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use osier_nostr::{EventId, EventKey, Filter, Reason, Seconds, nip::nip17::Viewer};
use osier_nostr_db::EventIndex;

use self::{compare::Difference, error::Result, link::RelayLink, progress::Progress};
pub use self::{
    count::{Answer, Counted, count},
    error::MirrorError,
};
use crate::{
    clock::Clock,
    ingest::{import::Importer, target::Target},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Pull,
    Push,
    Sync,
}

#[derive(Debug, Clone)]
pub struct TransferOptions {
    pub url: String,
    pub filter: Filter,
    pub direction: Direction,
    /// The key for NIP-42 authentication.
    pub key: Option<EventKey>,
    /// Ignore the coverage saved by earlier runs (`NOS-243`).
    pub again: bool,
    /// Also send what the key may read in groups, and not only what everybody may.
    pub private_groups: bool,
    /// How long the relay may stay silent, normally [`crate::limit::MIRROR_TIMEOUT`].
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
    /// All but those that it offers and does not serve, as strfry does with private messages.
    AllServed,
    /// Events may be missing. In the reason, "it" is the relay.
    Part(&'static str),
}

/// The report of a finished run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TransferReport {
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
    /// Received but invalid, outside the filter, expired or deleted here.
    pub refused: u64,
    /// Offered by the relay, but not served when asked for.
    pub withheld: u64,
    pub sent: u64,
    /// Sent and new to the relay.
    pub taken: u64,
    /// Sent and refused by the relay.
    pub rejected: u64,
    /// Those of them that the relay has, or has replaced or deleted.
    pub needless: u64,
    /// Not sent, because only their author may publish them (NIP-70).
    pub protected: u64,
    /// The first reasons for refusals on either side.
    pub reasons: Vec<String>,
    pub unhosted_groups: Option<crate::UnhostedGroups>,
    /// Addresses of received events that are deleted here.
    deleted: BTreeSet<String>,
}

const REASONS_MAX: usize = 20;

impl TransferReport {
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
    pub(crate) fn new(index: EventIndex, importer: Importer, clock: Clock) -> Self {
        Self {
            index,
            importer,
            clock,
        }
    }

    /// Transfers events once. After an error, what was already transferred stays.
    pub async fn run(&self, target: &Target, options: &TransferOptions) -> Result<TransferReport> {
        let transfer = Transfer::connect(self, target, options).await?;
        // Only once connected: a relay that is down must not cost ours its `finish` (`NOS-61`).
        let _guard = match options.direction {
            Direction::Pull | Direction::Sync => self.importer.guard(target),
            Direction::Push => None,
        };
        Box::pin(transfer.run()).await
    }
}

/// The state of one connection's transfer.
struct Transfer<'a> {
    mirror: &'a Mirror,
    target: &'a Target,
    options: &'a TransferOptions,
    link: RelayLink,
    /// Whether this connection follows live events.
    is_live: bool,
    /// Hides private messages that do not belong to our key, and private groups from a push.
    viewer: Viewer,
    /// Whether a push must leave out what may belong to a private group.
    guards_groups: bool,
    /// The groups whose descriptions the relay was asked for.
    asked_groups: BTreeSet<String>,
    /// The size of the smallest event that has cost the connection.
    too_large: usize,
    report: TransferReport,
}

impl<'a> Transfer<'a> {
    async fn connect(
        mirror: &'a Mirror,
        target: &'a Target,
        options: &'a TransferOptions,
    ) -> Result<Self> {
        let link = Self::open_link(mirror, options).await?;
        let gate = &mirror.index.db().settings().gate;
        let mut viewer = Viewer::new(gate.clone()).local();
        if let Some(key) = &options.key {
            viewer.authenticate(key.pubkey());
        }
        let guards_groups = options.direction != Direction::Pull && !options.private_groups;
        if guards_groups {
            viewer = viewer.outside_groups();
        }
        Ok(Self {
            guards_groups,
            asked_groups: BTreeSet::new(),
            too_large: usize::MAX,
            mirror,
            target,
            options,
            link,
            is_live: false,
            viewer,
            report: TransferReport::default(),
        })
    }

    async fn run(mut self) -> Result<TransferReport> {
        let is_partial = self.link.is_partial && self.options.direction != Direction::Push;
        let mut progress =
            Progress::open(&self.mirror.index, self.target, self.options, self.now())?;
        if is_partial {
            progress.stop_saving();
        }
        loop {
            let compared = match self.compare().await {
                // Some relays hang up on a message that they do not like.
                Err(error @ MirrorError::Lost { .. }) => {
                    self.reconnect().await?;
                    Err(error.to_string())
                }
                compared => compared?,
            };
            let difference = match compared {
                Ok(difference) => difference,
                Err(why) => {
                    self.report.paged_because = Some(why);
                    self.transfer_by_pages(&progress).await?;
                    break;
                }
            };
            let stored = self.report.stored;
            self.transfer_difference(&difference).await?;
            if !difference.more {
                if self.report.withheld > 0 {
                    self.report.extent = Extent::AllServed;
                } else if self.options.direction != Direction::Push {
                    progress.cover_all()?;
                    self.report.extent = Extent::Everything;
                }
                break;
            }
            if self.report.stored == stored {
                // Another round would find the same difference.
                self.report.extent =
                    Extent::Part("it offers too many events that this node refuses");
                break;
            }
        }
        if is_partial {
            self.report.extent =
                Extent::Part("it says that its history is not complete, so it may lack events");
        }
        self.link.close().await;
        Ok(self.report)
    }

    async fn reconnect(&mut self) -> Result<()> {
        self.link = Self::open_link(self.mirror, self.options).await?;
        Ok(())
    }

    async fn open_link(mirror: &Mirror, options: &TransferOptions) -> Result<RelayLink> {
        RelayLink::open(
            &options.url,
            options.key.clone(),
            options.patience,
            mirror.clock,
        )
        .await
    }

    async fn transfer_difference(&mut self, difference: &Difference) -> Result<()> {
        if self.options.direction != Direction::Push {
            self.fetch(&difference.need).await?;
        }
        if self.options.direction != Direction::Pull {
            self.push_deletions(&difference.need).await?;
            self.push(&difference.have).await?;
        }
        Ok(())
    }

    async fn transfer_by_pages(&mut self, progress: &Progress) -> Result<()> {
        // Listed first, to leave out what the pull is about to bring.
        let outgoing = match self.options.direction {
            Direction::Pull => Vec::new(),
            Direction::Push | Direction::Sync => self.local_ids(self.options.filter.clone())?,
        };
        if self.options.direction != Direction::Push {
            self.pull_pages(progress).await?;
        }
        self.push_missing(&outgoing).await
    }

    fn now(&self) -> Seconds {
        self.mirror.clock.now().wall
    }
}

fn reason_text(reason: &Reason) -> String {
    match reason.text() {
        "" => "no reason given".to_owned(),
        text => text.to_owned(),
    }
}
