//! Closed spaces: only the devices in the space's roster get its topics (`specs/23-closed-spaces.md`).
//!
//! | module | contents |
//! | --- | --- |
//! | this one | reading the roster, and what it means for a topic |
//! | `roster`, `lost` | what applications see of it |
//! | `entry` | founding a space, and joining by a link |
//! | `links` | invites, device links and recovery links |
//! | `manage` | members, devices and topics |
//! | `servers` | archives, and the owner's terms |
//! | `hosting` | this node as the server of other people's spaces |
//! | `retractions` | an admin's retractions in a space's stream |
//! | `follow` | joining the topics that a roster lists |

mod entry;
mod follow;
mod hosting;
mod links;
mod lost;
mod manage;
mod retractions;
mod roster;
mod servers;

use std::sync::Arc;

use osier_core::{Manifest, MemberId, NodeId, RecordHash, Ticket, Timestamp, TopicId, Writing};
use osier_roster::{Change, Log, Writers};
use osier_runtime::{stored_roster, topic_ticket};
use osier_status::{CommandError, RosterError};
use osier_store::TopicRecord;
use osier_sync::{Authors, RosterCommand};

pub(super) use self::retractions::AdminRetractions;
pub use self::{
    hosting::IssuedToken,
    roster::{
        Halt, Invite, LostChange, Member, MemberRole, Membership, Roster, RosterTopic, RosterWatch,
        SetAside,
    },
};
use crate::{Error, NodeError, Result, Space, Topic, node::JoinPlan};

/// What the roster of a closed space means for this node in one topic.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct RosterAccess {
    pub membership: Membership,
    pub halt: Option<Halt>,
    /// Whether the roster keeps the topic from this node.
    pub is_barred: bool,
    pub sequencer: NodeId,
    pub lost_before: Option<Timestamp>,
    /// The entries that wait for an admin.
    pub set_aside: u64,
}

impl Space {
    /// Whether only the members in a [`Roster`] get its topics. See [`Osier::create_closed_space`](crate::Osier::create_closed_space).
    pub fn is_closed(&self) -> bool {
        self.control.is_closed()
    }

    /// Every device that it has had, with its member. For the local API, which takes short ids.
    #[doc(hidden)]
    pub fn all_devices(&self) -> Result<Vec<(NodeId, MemberId)>> {
        Ok(self.log()?.roster().all_devices().collect())
    }

    fn log(&self) -> Result<Arc<Log>> {
        self.require_closed()?;
        if let Some(log) = self.control.roster_log()? {
            return Ok(log);
        }
        let why = if self.control.is_hosted_without_roster()? {
            "this node has no roster of the space yet; it comes once the owner's command succeeds"
        } else {
            "this node has no roster of the space yet; join it with a link"
        };
        Err(refused(RosterError::NotPermitted(why.to_owned())))
    }

    fn require_closed(&self) -> Result<()> {
        if self.is_closed() {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "the space {:?} is not closed, so it has no members to manage; create a closed one",
            self.name()
        )))
    }

    async fn command(&self, what: RosterCommand) -> Result<RecordHash> {
        self.require_closed()?;
        let node = self.node.inner.node().await?;
        Ok(node.change_roster(self.id(), what).await?)
    }

    async fn change(&self, change: Change) -> Result<RecordHash> {
        let signer = None;
        self.command(RosterCommand::Change { change, signer }).await
    }

    /// The topics that this node reads, or those that it has kept after its removal. The version counts the changes to the list.
    pub(super) fn manifest_of_roster(&self) -> Result<Option<Manifest>> {
        let Some(log) = self.control.roster_log()? else {
            return Ok(None);
        };
        let mut tickets = Vec::new();
        let is_removed = Membership::of(&log, self.node.id()) == Membership::Removed;
        for (id, topic) in log.roster().topics() {
            let is_kept = is_removed && self.node.topic(*id).is_ok();
            if is_kept || log.roster().lists_reader(*id, self.node.id()) {
                tickets.push(
                    self.control
                        .ticket
                        .sibling(*id, &topic.name)?
                        .without_addresses(),
                );
            }
        }
        let requests = log.records().iter().filter_map(|record| record.request());
        let changes = requests.filter(|request| {
            matches!(
                request.change(),
                Change::CreateTopic(_)
                    | Change::RenameTopic { .. }
                    | Change::RemoveTopic(_)
                    | Change::AddReader { .. }
                    | Change::RemoveReader { .. }
            )
        });
        Ok(Some(Manifest::new(changes.count() as u64 + 1, &tickets)?))
    }
}

impl Topic {
    /// Whether it belongs to a closed space.
    pub fn is_closed(&self) -> bool {
        self.ticket.closed_space().is_some()
    }

    /// Also for a topic that the space has removed. For the local API.
    #[doc(hidden)]
    pub fn closed_space_id(&self) -> Option<TopicId> {
        self.ticket.closed_space()
    }

    /// In a closed space: the member whose device an entry's author is.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn member_of(&self, author: NodeId) -> Result<Option<MemberId>> {
        Ok(self.authors()?.member_of(author))
    }

    /// `None` without a roster. For the local API's status.
    #[doc(hidden)]
    pub fn roster_access(&self) -> Result<Option<RosterAccess>> {
        let me = self.inner.id();
        Ok(self.roster_log()?.map(|log| {
            let halt = Halt::of(&log);
            RosterAccess {
                membership: Membership::of(&log, me),
                halt,
                is_barred: !log.may_receive(self.id(), me) || halt == Some(Halt::Superseded),
                sequencer: log.roster().sequencer(),
                set_aside: log
                    .roster()
                    .set_aside(self.id())
                    .filter(|(.., is_dismissed)| !is_dismissed)
                    .fold(0, |sum, (_, beyond, _)| beyond.entries.saturating_add(sum)),
                lost_before: self.lost_before(log.roster()),
            }
        }))
    }

    /// The control topic speaks for the whole space.
    fn lost_before(&self, roster: &osier_roster::Roster) -> Option<Timestamp> {
        if self.ticket.closed_space() == Some(self.id()) {
            return roster
                .topics()
                .values()
                .filter_map(|topic| topic.loss.before())
                .max();
        }
        roster.topics().get(&self.id())?.loss.before()
    }

    /// In a closed space, [`Writing::Open`] means that all its readers write.
    pub(crate) fn writing(&self) -> Result<Writing> {
        let log = self.roster_log()?;
        let listed = log
            .as_ref()
            .and_then(|log| log.roster().topics().get(&self.id()));
        Ok(listed.map_or(self.ticket.writing(), |topic| writing_of(topic.writers)))
    }

    pub(crate) fn closed_space(&self) -> Result<Option<Space>> {
        self.ticket
            .closed_space()
            .map(|id| self.osier().space(id))
            .transpose()
    }

    /// A running node shows a roster only once the engine guards the topics by it.
    pub(crate) fn roster_log(&self) -> Result<Option<Arc<Log>>> {
        let Some(space) = self.ticket.closed_space() else {
            return Ok(None);
        };
        let store = self.inner.store()?;
        match self.inner.running() {
            Some(node) => Ok(node.rosters().borrow().get(&space).cloned()),
            None => Ok(stored_roster(&store, space)?),
        }
    }

    /// For many entries, because an offline node reads the whole roster for each call.
    #[doc(hidden)]
    pub fn authors(&self) -> Result<Authors> {
        Ok(self
            .roster_log()?
            .map_or(Authors::Nodes(self.owner()), Authors::Members))
    }

    /// The addresses in the roster, the sequencer's first.
    pub(crate) fn listed_archives(&self) -> Result<Vec<(NodeId, String)>> {
        let mut listed = Vec::new();
        if let Some(log) = self.roster_log()? {
            for (node, addresses) in log.roster().archives() {
                listed.extend(addresses.iter().map(|address| (*node, address.clone())));
            }
            listed.sort_by_key(|(node, _)| *node != log.roster().sequencer());
        }
        Ok(listed)
    }
}

/// The ticket of a closed topic admits nobody. It can only give a known topic new addresses.
pub(crate) fn check_closed_ticket(
    ticket: &Ticket,
    known: Option<&TopicRecord>,
    options: JoinPlan,
) -> Result<()> {
    let Some(known) = known.map(topic_ticket).transpose()? else {
        if ticket.closed_space().is_some() && !options.may_be_closed {
            let why = "this ticket is of a closed space, and admits nobody; ask an admin for an invite link";
            return Err(refused(RosterError::NotPermitted(why.to_owned())));
        }
        return Ok(());
    };
    // Its id does not follow from its other fields, so anybody could make up a ticket with the id of another topic.
    if known.closed_space() != ticket.closed_space() || known.secret() != ticket.secret() {
        return Err(Error::invalid(format!(
            "this ticket or link has the id of {:?} and not its secret; ask for a new one",
            known.name()
        )));
    }
    Ok(())
}

const fn writing_of(writers: Writers) -> Writing {
    match writers {
        Writers::Readers => Writing::Open,
        Writers::Admins => Writing::Granted,
    }
}

fn refused(error: RosterError) -> Error {
    NodeError::Command(CommandError::Roster(error)).into()
}

const fn roster_error(error: &Error) -> Option<&RosterError> {
    match error {
        Error::Node(NodeError::Command(CommandError::Roster(error))) => Some(error),
        _ => None,
    }
}
