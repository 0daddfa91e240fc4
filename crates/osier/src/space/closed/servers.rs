//! The archives of a closed space, and what its owner's recovery link signs.

use std::collections::BTreeSet;

use osier_core::{LinkKey, MemberId, NodeId, NodeSecret, RecordHash, ServerToken, SpaceLink};
use osier_roster::{Change, Handover, Refusal, Server, limit::LISTED_MAX};
use osier_session::HostRequest;
use osier_status::RosterError;
use osier_sync::{Replacement, ReplacementStep, RosterCommand, TermPlan, change_to_add_archive};
use osier_task::{Instant, sleep};

use super::refused;
use crate::{JoinOptions, Osier, Result, Space, light::JoinRole, topic::with_addresses};

const NO_ROSTER: &str = "no node in reach has given this one the space's roster; check that this is the owner's \
    present recovery link, and use the token of an archive that is left, or a device that is in the space";

impl Space {
    /// Has the node that issued a token keep a second copy of the space. Only the owner can.
    ///
    /// Members read from it while the server is away, and it can become the server. It can read every topic.
    ///
    /// # Errors
    /// If this member may not, that node refuses, or it or the server is out of reach.
    pub async fn add_archive(&self, token: &ServerToken) -> Result<()> {
        let log = self.log()?;
        // The token would be spent for nothing.
        if log.roster().live_member_of(self.node.id()) != Some(log.roster().owner()) {
            return Err(refused(RosterError::NotPermitted(
                "only the owner can do this".to_owned(),
            )));
        }
        self.ask_to_host(token).await?;
        if let Some(change) = change_to_add_archive(&log, server_of(token)) {
            self.change(change).await?;
        }
        Ok(())
    }

    /// Stops sending an archive anything. Only the owner can. It keeps what it has.
    ///
    /// # Errors
    /// If this member may not, that archive is the server, or the server is out of reach.
    pub async fn remove_archive(&self, node: NodeId) -> Result<()> {
        self.change(Change::RemoveArchive(node)).await.map(drop)
    }

    /// Moves the space to the node that issued a token, and loses nothing. Both servers must be running. The old one
    /// is no archive afterwards.
    ///
    /// It takes the owner's recovery link, unless this device still has that.
    ///
    /// # Errors
    /// As [`Space::add_archive`], if the link is not the owner's, if the old server has lost entries, or if the new one is
    /// still fetching the history. It is an archive then, so call again later.
    pub async fn move_to(&self, token: &ServerToken, recovery: Option<&SpaceLink>) -> Result<()> {
        let owner_key = self.owner_key(recovery)?;
        self.add_archive(token).await?;
        let term = RosterCommand::name_sequencer(owner_key, server_of(token), Handover::Drained);
        self.command(term).await.map(drop)
    }

    /// Makes another member the owner, for good. Its present recovery link then moves the space, so make sure that
    /// it has that. The former owner stays an admin.
    ///
    /// It takes the owner's recovery link, unless this device still has that. If the outcome is unknown, repeat
    /// the call before any other that takes the link.
    ///
    /// # Errors
    /// If the link is not the owner's, or the server is out of reach.
    pub async fn hand_over(&self, heir: MemberId, recovery: Option<&SpaceLink>) -> Result<()> {
        let owner_key = self.signer(recovery)?;
        let plan = TermPlan {
            heir: Some(heir),
            ..TermPlan::default()
        };
        let handover = Handover::Drained;
        self.command(RosterCommand::Term {
            owner_key,
            plan,
            handover,
        })
        .await
        .map(drop)
    }

    /// Gives a space of release 0.3.0 the rules under which no removal hides a delivered message. Only the owner can.
    /// Nodes of that release get nothing of the space afterwards, until they are upgraded too.
    ///
    /// With the owner's recovery link, given or still on this device, they also stop writing and serving each other. The call
    /// can be repeated with it.
    ///
    /// # Errors
    /// If this member may not, the link is not the owner's, or the server is out of reach or runs release 0.3.0.
    pub async fn upgrade(&self, recovery: Option<&SpaceLink>) -> Result<()> {
        let has_link = recovery.is_some() || self.recovery_link()?.is_some();
        let owner_key = has_link.then(|| self.owner_key(recovery)).transpose()?;
        self.command(RosterCommand::UPGRADE).await?;
        if !self.log()?.roster().is_upgraded() {
            let why =
                "the space's server runs an earlier release; have its operator upgrade it first";
            return Err(refused(RosterError::Invalid(why.to_owned())));
        }
        if let Some(owner_key) = owner_key {
            self.command(RosterCommand::Term {
                owner_key,
                plan: TermPlan::default(),
                handover: Handover::Drained,
            })
            .await?;
        }
        Ok(())
    }

    /// For a call whose first step does not need the key, and must not be taken with a wrong one.
    fn owner_key(&self, recovery: Option<&SpaceLink>) -> Result<NodeSecret> {
        let key = self.signer(recovery)?;
        if LinkKey::of(&key) != self.log()?.roster().owner_key() {
            return Err(refused(RosterError::NotPermitted(
                Refusal::NotOwnerKey.to_string(),
            )));
        }
        Ok(key)
    }

    /// Goes on without the changes in [`Roster::lost`](crate::Roster::lost). A device whose removal is among them
    /// gets the topics again, so repeat that first.
    ///
    /// With the owner's recovery link, all nodes that have lost the same changes go on, and each
    /// [suspension](crate::Roster::suspended) is lifted. Otherwise only this node goes on.
    ///
    /// # Errors
    /// If the space has forked, the server has yet to hear of a removed device that may have retracted since, or the store cannot be written.
    /// With a link, also if it is not the owner's, or the server is out of reach.
    pub async fn accept_losses(&self, recovery: Option<&SpaceLink>) -> Result<()> {
        if self.log()?.fork().is_some() {
            let why = "the space has forked, which no acceptance ends; the owner must name a server again";
            return Err(refused(RosterError::Halted(why.to_owned())));
        }
        let log = self.log()?;
        if log
            .roster()
            .topics()
            .keys()
            .any(|topic| log.holds_back(*topic))
        {
            let why = "this node knows of a lost removal, and may have the last copy of what the removed device has retracted since; let it reach the server, with a new link if it was removed itself";
            return Err(refused(RosterError::Halted(why.to_owned())));
        }
        if recovery.is_some() {
            let signer = Some(self.signer(recovery)?);
            let mut lost: BTreeSet<RecordHash> = log
                .lost_removals()
                .iter()
                .map(|record| record.hash())
                .collect();
            lost.extend(log.roster().suspensions().map(|(_, removal)| removal));
            lost.extend(
                log.roster()
                    .proposed_retractions()
                    .map(|(dropped, ..)| dropped),
            );
            let lost = Vec::from_iter(lost);
            for records in lost.chunks(LISTED_MAX) {
                let change = Change::AcceptLoss(records.iter().copied().collect());
                self.command(RosterCommand::Change {
                    change,
                    signer: signer.clone(),
                })
                .await?;
            }
        }
        self.command(RosterCommand::AcceptLosses).await.map(drop)
    }

    pub(super) async fn ask_to_host(&self, token: &ServerToken) -> Result<()> {
        let server = server_of(token);
        if server.node == self.node.id() {
            let role = Some(JoinRole::Replica(osier_core::Role::Archive));
            return self
                .node
                .join_space_with(&self.control.ticket, JoinOptions::of(role, false))
                .await
                .map(drop);
        }
        let node = self.node.inner.node().await?;
        let addresses: Vec<_> = server
            .addresses
            .iter()
            .map(|address| (server.node, address.clone()))
            .collect();
        let bare = self.control.ticket.clone().without_addresses();
        node.adopt_relays(&with_addresses(bare, &addresses), true)
            .await;
        let request = HostRequest {
            hosting: token.hosting().clone(),
            space: RecordHash::first_of(self.id()),
            secret: self.control.ticket.secret().clone(),
            name: self.name().to_owned(),
        };
        Ok(node.ask_to_host(server, request).await?)
    }

    async fn replace_server(&self, recovery: &SpaceLink, token: &ServerToken) -> Result<()> {
        // A refusal must come before the first term.
        self.require_harmless_return(recovery).await?;
        let began = Instant::now();
        let mut replacement = Replacement::new(recovery.secret(), server_of(token));
        while let Some(step) = replacement.next(began.elapsed()) {
            match step {
                ReplacementStep::Host => self.ask_to_host(token).await?,
                ReplacementStep::Command(command) => {
                    let result = self.command(*command).await;
                    if result.is_err() && self.log().is_err() {
                        return Err(refused(RosterError::Unavailable(NO_ROSTER.to_owned())));
                    }
                    result?;
                }
                ReplacementStep::Join => {
                    // The new server may have told this node of its removal.
                    self.require_harmless_return(recovery).await?;
                    self.admit(recovery).await?;
                    self.follow_roster().await?;
                }
                ReplacementStep::Wait(span) => {
                    sleep(span).await;
                    for topic in self.joined_topics()? {
                        if let Some(state) = topic.info().await?.state {
                            replacement.observe(&state);
                        }
                    }
                }
            }
        }
        Ok(())
    }
}

impl Osier {
    /// Makes the node that issued a token the server of a space whose server is gone, or must not be trusted.
    /// It takes the owner's recovery link, and joins the space with it if need be.
    ///
    /// The new server gets what the other archives and the members in reach have. All else is declared lost, and the members
    /// [are told](crate::RosterTopic::lost_before). Messages, joins and removals that turn up later are still taken, also from the old
    /// server. The call [upgrades](Space::upgrade) the space. If the old server runs, use [`Space::move_to`].
    ///
    /// With the same server, it ends the wait after a restore, or a fork, in favour of this node's version.
    ///
    /// # Errors
    /// If the link is not the owner's, the new server refuses or is out of reach, or no node in reach has the roster.
    pub async fn replace_server(&self, recovery: &SpaceLink, token: &ServerToken) -> Result<Space> {
        let server = server_of(token);
        // The new server may be the only node that is left of those that have the roster.
        let mut known: Vec<_> = server
            .addresses
            .iter()
            .map(|address| (server.node, address.clone()))
            .collect();
        known.retain(|(node, _)| *node != self.id());
        known.extend(
            recovery
                .ticket()
                .bootstrap()
                .map(|(node, address)| (node, address.to_owned())),
        );
        let ticket = with_addresses(recovery.ticket().clone().without_addresses(), &known);
        self.enter(&ticket, JoinOptions::new().use_relay(), async |space| {
            space.replace_server(recovery, token).await
        })
        .await
    }
}

pub(super) fn server_of(token: &ServerToken) -> Server {
    Server {
        node: token.server(),
        addresses: token.addresses().to_vec(),
    }
}
