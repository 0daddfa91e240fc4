//! Founding a closed space, and joining one by a link.

use std::time::Duration;

use osier_core::{
    EntryHash, LinkKey, MemberId, Role, ServerToken, SpaceLink, SpaceLinkKind, Ticket, TopicSecret,
};
use osier_roster::{Change, Log, Record, Server, TermDraft};
use osier_runtime::{random_bytes, wall_clock};
use osier_status::RosterError;
use osier_sync::{RosterCommand, has_joined, retracted_beyond_cut};
use osier_task::{Instant, sleep};

use super::{refused, roster_error, servers::server_of};
use crate::{
    Error, JoinOptions, Membership, Osier, Result, Space, light::JoinRole, node::JoinPlan,
};

/// Enough for a node that has just started to get the roster.
const REMOVAL_WAIT_MAX: Duration = Duration::from_secs(10);

/// The entries that a refusal names, so that it stays readable.
const NAMED_MAX: usize = 10;

impl Osier {
    /// Creates a *closed space*, whose topics go only to the devices of its members. This node's person is its owner.
    ///
    /// One archive, the space's *server*, puts all changes of members and topics in order. Messages do not need it.
    /// With a token, that is the node which has issued the token, and this node needs no role of its own. Without,
    /// it is this node. **Archives can read every topic**: nothing is encrypted for them.
    ///
    /// Have the owner save [`Space::recovery_link`] at once. Only it can move the space.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let laptop = osier::Osier::builder().data_dir(dir.path().join("laptop")).open().await?;
    /// let club = node.create_closed_space("club", None).await?;
    /// club.create_topic(osier::Writing::Open, "general").await?;
    /// let invite = club.invite(10, None).await?;
    ///
    /// let joined = laptop.join_link(&invite).await?;
    /// let general = joined.topic("general").await?.expect("the roster lists it");
    /// general.publish("hello").await?;
    ///
    /// let member = joined.roster()?.me.expect("it has joined");
    /// club.remove_member(member).await?;
    /// # node.shutdown().await;
    /// # laptop.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes, the server refuses or is out of reach, or a browser has no token.
    pub async fn create_closed_space(
        &self,
        name: &str,
        server: Option<&ServerToken>,
    ) -> Result<Space> {
        let server = server.filter(|token| token.server() != self.id());
        if server.is_none() && self.inner.is_evictable() {
            return Err(Error::invalid(
                "a browser cannot be the server of a closed space, because its store may be deleted; ask a server's operator for a token",
            ));
        }
        let node = self.inner.node().await?;
        let own = || Server {
            node: self.id(),
            addresses: ServerToken::trim_addresses(node.addresses()),
        };
        let sequencer = server.map_or_else(own, server_of);
        let seed = random_bytes()?;
        let owner_key = SpaceLink::secret_of(&seed);
        let draft = TermDraft {
            number: wall_clock().as_millis().saturating_mul(1_000),
            continues: None,
            sequencer: sequencer.clone(),
            owner: MemberId::from_bytes(*self.id().as_bytes()),
            owner_key: LinkKey::of(&owner_key),
        };
        let term = draft
            .sign(&owner_key)
            .map_err(|error| Error::invalid(error.to_string()))?;
        let mut ticket = Ticket::closed(
            term.record_hash(),
            TopicSecret::from_bytes(random_bytes()?),
            name,
        )?;
        for address in sequencer.addresses.iter().filter(|_| server.is_some()) {
            ticket = ticket.with_address(sequencer.node, address);
        }
        let role = server.is_none().then_some(JoinRole::Replica(Role::Archive));
        // The server's token is the operator's word on how to reach it.
        self.enter(
            &ticket,
            JoinOptions::of(role, server.is_some()),
            async |space| {
                space.keep_seed(seed).await?;
                if let Some(token) = server {
                    space.ask_to_host(token).await?;
                }
                space.command(RosterCommand::Found(term)).await?;
                space.command(RosterCommand::UPGRADE).await.map(drop)
            },
        )
        .await
    }

    /// Joins a closed space with an invite, a device link or a recovery link. No admin needs to be online, but the
    /// space's server does. The node then has the roster, and joins every topic that it reads, also later ones.
    ///
    /// An invite makes a new member, who should save [`Space::recovery_link`]. The other links make this node one
    /// more device of their member. A node that is a device already returns at once, and uses up nothing.
    ///
    /// # Errors
    /// If the link is closed, the server is out of reach, or this node is a device of another member than the link's.
    /// [`RosterError`] tells the causes apart.
    pub async fn join_link(&self, link: &SpaceLink) -> Result<Space> {
        self.join_link_with(link, JoinOptions::new()).await
    }

    /// Like [`Osier::join_link`], with options.
    ///
    /// # Errors
    /// As [`Osier::join_link`].
    pub async fn join_link_with(&self, link: &SpaceLink, options: JoinOptions) -> Result<Space> {
        self.enter(link.ticket(), options, async |space| {
            if !options.keeps_retractions {
                space.require_harmless_return(link).await?;
            }
            space.admit(link).await?;
            space.require_own(link)
        })
        .await
    }

    /// Opens the control topic for `work`. If that fails for certain, a space that was new here is gone again.
    pub(super) async fn enter(
        &self,
        ticket: &Ticket,
        options: JoinOptions,
        work: impl AsyncFnOnce(&Space) -> Result<()>,
    ) -> Result<Space> {
        // An offline node starts here, so that it opens the topic.
        self.inner.node().await?;
        let locks = &self.inner.spaces.entering;
        let _guard = locks[usize::from(ticket.topic().as_bytes()[0]) % locks.len()]
            .lock()
            .await;
        let is_new = self.topic(ticket.topic()).is_err();
        // The topics are joined in the background, so a first screen waits only for its own.
        self.inner.spaces.followed.lock().remove(&ticket.topic());
        let plan = JoinPlan {
            may_be_closed: true,
            ..options.into()
        };
        let space = self.join_space_planned(ticket, plan).await?;
        if let Err(error) = work(&space).await {
            let is_listed = space
                .log()
                .is_ok_and(|log| log.may_receive(space.id(), self.id()));
            if is_new && !is_listed && roster_error(&error) != Some(&RosterError::Unanswered) {
                let _ = space.leave().await;
            }
            return Err(error);
        }
        Ok(space)
    }
}

impl Space {
    pub(super) async fn admit(&self, link: &SpaceLink) -> Result<()> {
        let is_device = || {
            self.log()
                .is_ok_and(|log| has_joined(&log, self.node.id(), link.record()))
        };
        if is_device() {
            return Ok(());
        }
        let seed = random_bytes()?;
        self.keep_seed(seed).await?;
        let join = RosterCommand::Join {
            link: link.secret(),
            record: link.record(),
            kind: link.kind(),
            recovery: LinkKey::of(&SpaceLink::secret_of(&seed)),
        };
        let Err(error) = self.command(join).await else {
            return Ok(());
        };
        // Another member may have brought the roster meanwhile, and a device needs no server to return.
        let is_unreachable = matches!(
            roster_error(&error),
            Some(RosterError::SequencerUnreachable(_))
        );
        if is_unreachable && is_device() {
            return Ok(());
        }
        Err(error)
    }

    /// A thief may have written on a removed device, and all of that would count (`CLO-17`).
    pub(super) async fn require_harmless_return(&self, link: &SpaceLink) -> Result<()> {
        let erased = self.erased_by_leftovers()?;
        if !erased.is_empty() {
            return Err(refused(RosterError::NotPermitted(format!(
                "this device has kept retractions when it left, and {}",
                effect_of_return(&erased)
            ))));
        }

        let is_removed = |log: &Log| Membership::of(log, self.node.id()) == Membership::Removed;
        // A link that is newer than the roster may follow a removal.
        let doubtful_log = || {
            self.log().ok().filter(|log| {
                log.roster().is_upgraded() && (is_removed(log) || !log.contains(link.record()))
            })
        };
        if doubtful_log().is_none() || self.retracted_for_others().await?.is_empty() {
            return Ok(());
        }
        let deadline = Instant::now() + REMOVAL_WAIT_MAX;
        while doubtful_log().is_some_and(|log| !is_removed(&log)) && Instant::now() < deadline {
            sleep(REMOVAL_WAIT_MAX / 20).await;
        }

        // The cut has arrived with the removal, and may keep them all.
        let erased = self.retracted_for_others().await?;
        let Some(log) = doubtful_log().filter(|_| !erased.is_empty()) else {
            return Ok(());
        };
        let effect = effect_of_return(&erased);
        Err(refused(if is_removed(&log) {
            RosterError::NotPermitted(format!("this device was removed, and {effect}"))
        } else {
            RosterError::Unavailable(format!(
                "this device cannot find out whether it was removed, in which case {effect}"
            ))
        }))
    }

    async fn retracted_for_others(&self) -> Result<Vec<EntryHash>> {
        let me = self.node.id();
        let mut targets = Vec::new();
        for topic in self.joined_topics()? {
            targets.extend(
                topic
                    .read(move |view| retracted_beyond_cut(view, me).map_err(Error::read))
                    .await?,
            );
        }
        Ok(targets)
    }

    /// A node stays the device of its member, so another member's link has not done what its holder expects.
    fn require_own(&self, link: &SpaceLink) -> Result<()> {
        let log = self.log()?;
        let me = log.roster().live_member_of(self.node.id());
        if member_behind(&log, link).is_some_and(|member| Some(member) != me) {
            let why = "this node is a device of another member, and stays that; use the link on a new node: another data folder, or a browser without this site's data";
            return Err(refused(RosterError::NotPermitted(why.to_owned())));
        }
        Ok(())
    }
}

/// The member to which a link adds a device, also if it is a device link that has ended.
fn member_behind(log: &Log, link: &SpaceLink) -> Option<MemberId> {
    let roster = log.roster();
    if let Some(open) = roster.links().get(&link.key()) {
        return (!open.kind.is(SpaceLinkKind::Invite)).then_some(open.maker);
    }
    let opening = Change::OpenDeviceLink(link.key());
    let mut requests = log.records().iter().rev().filter_map(Record::request);
    roster.member_of(
        requests
            .find(|request| *request.change() == opening)?
            .signer(),
    )
}

fn effect_of_return(erased: &[EntryHash]) -> String {
    let named: Vec<String> = erased
        .iter()
        .take(NAMED_MAX)
        .map(EntryHash::short)
        .collect();
    format!(
        "its return would erase {} of the messages and values that other devices wrote, among them {}; if no thief has had it, join with the option to keep its retractions (`osier space join --keep-retractions`), and otherwise use the link on a new node",
        erased.len(),
        named.join(", ")
    )
}
