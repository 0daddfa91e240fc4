//! This node's own changes to a roster. One is under way at a time, and none outlives its caller's wait: a queued
//! removal would look finished (`CLO-13`).
//!
//! It owns the queue of those commands.

use std::{collections::VecDeque, sync::Arc};

use osier_core::{
    Duration, Instant, LinkKey, MemberId, NodeId, NodeSecret, RecordHash, SpaceLinkKind,
};
use osier_roster::{
    Change, Exchange, Handover, LinkKind, Log, Refusal, Request, Server, Submission, Term,
};
use osier_status::{CommandError, RosterError};

use crate::{
    context::Context,
    input::{CommandId, DiskError, SessionKey},
    limit,
    output::Reply,
    reason::roster_refusal,
    space::{
        base::SpaceBase,
        context::SpaceContext,
        inbox::{Item, Preparation, Submitter},
        streams::Opener,
    },
};

#[derive(Debug, Default)]
pub(crate) struct Commands {
    queue: VecDeque<Command>,
    /// When a command was last answered, or a part of the roster arrived.
    progress: Instant,
    last_id: u64,
}

#[derive(Debug, Clone)]
pub enum RosterCommand {
    /// Has the sequencer that the first term names sign it.
    Found(Term),
    Change {
        change: Change,
        /// A recovery link that signs in place of this device.
        signer: Option<NodeSecret>,
    },
    /// Keeps this member's other devices. It is signed for each roster anew, so a device that has just been added stays.
    RemoveDevice(NodeId),
    /// Makes this node a device, of a new member or of the link's.
    Join {
        link: NodeSecret,
        /// The record that the link names.
        record: RecordHash,
        /// What the link says of itself, which the roster must confirm.
        kind: Option<SpaceLinkKind>,
        /// The recovery link of a new member.
        recovery: LinkKey,
    },
    Term {
        owner_key: NodeSecret,
        plan: TermPlan,
        handover: Handover,
    },
    /// This node's user goes on without the records that a term has dropped.
    AcceptLosses,
}

/// How a term differs from the one before.
#[derive(Debug, Clone, Default)]
pub struct TermPlan {
    pub sequencer: Option<Server>,
    /// Another member as the owner, with its present recovery link.
    pub heir: Option<MemberId>,
    /// A new recovery link for the same owner.
    pub owner_key: Option<LinkKey>,
}

#[derive(Debug)]
pub(crate) struct Command {
    id: CommandId,
    what: RosterCommand,
    queued: Instant,
    has_begun: bool,
    /// It is sent again as it is until it is answered, so that it cannot apply twice.
    signed: Option<Submission>,
    /// The wait for an answer begins here, however long it took to reach the sequencer.
    first_sent: Option<Instant>,
    /// Where it has last been sent.
    sent: Option<Submitter>,
    /// Whether it may have reached the sequencer without an answer.
    is_in_doubt: bool,
    /// Whether it was in doubt already when it was last sent.
    is_repeated: bool,
    /// The node to which it has last been sent.
    recipient: Option<NodeId>,
    /// An earlier recipient that has not answered. It may record the change, whatever the next one says.
    silent_recipient: Option<NodeId>,
    attempts: u32,
    /// It is neither signed nor sent before this.
    not_before: Instant,
    /// Until this, it waits for the members that were asked for their records.
    witnesses_until: Instant,
    /// What to report if time runs out.
    obstacle: Option<CommandError>,
}

#[derive(Debug)]
pub(crate) struct Expired {
    /// The stream in which it got no answer.
    pub(super) silent: Option<SessionKey>,
    pub(super) is_in_doubt: bool,
}

impl RosterCommand {
    /// It succeeds without a record if the space is upgraded, or if its sequencer runs a release that cannot do that.
    pub const UPGRADE: Self = Self::Change {
        change: Change::Upgrade,
        signer: None,
    };

    /// A term that changes only the sequencer.
    pub fn name_sequencer(owner_key: NodeSecret, server: Server, handover: Handover) -> Self {
        let plan = TermPlan {
            sequencer: Some(server),
            ..TermPlan::default()
        };
        Self::Term {
            owner_key,
            plan,
            handover,
        }
    }

    /// The key that gets this node the roster, whether it is listed or not.
    pub(super) const fn link(&self) -> Option<&NodeSecret> {
        match self {
            Self::Join { link, .. }
            | Self::Term {
                owner_key: link, ..
            } => Some(link),
            Self::Change { signer, .. } => signer.as_ref(),
            Self::Found(_) | Self::RemoveDevice(_) | Self::AcceptLosses => None,
        }
    }

    pub(super) const fn server(&self) -> Option<&Server> {
        match self {
            Self::Found(term) => Some(&term.draft().sequencer),
            Self::Term { plan, .. } => plan.sequencer.as_ref(),
            Self::Change { .. }
            | Self::RemoveDevice(_)
            | Self::Join { .. }
            | Self::AcceptLosses => None,
        }
    }

    /// `None` while there is no roster to sign it for.
    fn sign(&self, log: Option<&Log>, cx: &Context<'_>) -> Result<Option<Submission>, RosterError> {
        let invalid = |error: osier_core::Malformed| RosterError::Invalid(error.to_string());
        let submission = match (self, log) {
            (Self::Found(term), _) => Submission::Term(term.clone(), Handover::Drained),
            (Self::AcceptLosses, _) | (_, None) => return Ok(None),
            (Self::Change { change, signer }, Some(log)) => {
                let secret = signer.as_ref().unwrap_or(cx.secret);
                Submission::Request(
                    Request::sign(secret, log.roster(), change.clone()).map_err(invalid)?,
                )
            }
            (Self::RemoveDevice(device), Some(log)) => {
                let roster = log.roster();
                let me = roster
                    .live_member_of(cx.me)
                    .and_then(|me| roster.member(me));
                let mut kept = me
                    .ok_or_else(|| roster_refusal(&Refusal::NotMember))?
                    .devices
                    .clone();
                if !kept.remove(device) {
                    return Err(roster_refusal(&Refusal::UnknownDevice(*device)));
                }
                let change = Change::KeepDevices(kept);
                Submission::Request(Request::sign(cx.secret, roster, change).map_err(invalid)?)
            }
            (
                Self::Join {
                    link,
                    kind,
                    recovery,
                    ..
                },
                Some(log),
            ) => {
                let roster = log.roster();
                let known = roster
                    .open_link(LinkKey::of(link))
                    .map_err(|refusal| roster_refusal(&refusal))?;
                if kind.is_some_and(|kind| !known.kind.is(kind)) {
                    let why = "the link would do something else than it says, so it was not used; ask for a new one";
                    return Err(RosterError::NotPermitted(why.to_owned()));
                }
                Submission::Request(match known.kind {
                    LinkKind::Invite { .. } => Request::join(cx.secret, roster, link, *recovery),
                    LinkKind::Device | LinkKind::Recovery => {
                        Request::add_device(cx.secret, roster, link)
                    }
                })
            }
            (
                Self::Term {
                    owner_key,
                    plan,
                    handover,
                },
                Some(log),
            ) => {
                let roster = log.roster();
                // Such a term would lose against one that this node has heard of.
                if log.latest_owner_key() != roster.owner_key()
                    && LinkKey::of(owner_key) == roster.owner_key()
                {
                    return Err(roster_refusal(&Refusal::NotOwnerKey));
                }
                let mut draft = roster.next_term(cx.wall.as_millis().saturating_mul(1_000));
                draft.sequencer = plan.sequencer.clone().unwrap_or(draft.sequencer);
                draft.owner_key = plan.owner_key.unwrap_or(draft.owner_key);
                if let Some(heir) = plan.heir {
                    let unknown = || roster_refusal(&Refusal::UnknownMember(heir));
                    draft.owner = heir;
                    draft.owner_key = roster.member(heir).ok_or_else(unknown)?.recovery;
                }
                Submission::Term(draft.sign(owner_key).map_err(invalid)?, *handover)
            }
        };
        Ok(Some(submission))
    }

    /// Such a term drops what it does not continue, and the members may have more than this node.
    pub(super) const fn needs_witnesses(&self) -> bool {
        matches!(
            self,
            Self::Term {
                handover: Handover::Skipped,
                ..
            }
        )
    }
}

impl Command {
    /// The record that has carried it out.
    fn record_in(&self, log: &Log) -> Option<RecordHash> {
        match (&self.what, &self.signed) {
            (RosterCommand::AcceptLosses, _) => {
                log.lost_records().is_empty().then(|| log.roster().head())
            }
            (_, Some(Submission::Request(request))) => Some(log.record_of(request)?.hash()),
            (_, Some(Submission::Term(term, _))) => {
                Some(term.record_hash()).filter(|hash| log.contains(*hash))
            }
            (_, None) => None,
        }
    }

    fn deadline(&self, progress: Instant) -> Instant {
        let at = self
            .first_sent
            .unwrap_or(self.queued)
            .max(progress)
            .max(self.witnesses_until)
            .after(limit::ROSTER_COMMAND_WAIT);
        match self.what {
            RosterCommand::Term { .. } if self.sent.is_some() => at.after(limit::TAKEOVER_WAIT),
            _ => at,
        }
    }
}

impl Commands {
    pub(super) fn is_waiting(&self) -> bool {
        !self.queue.is_empty()
    }

    pub(super) fn link(&self) -> Option<&NodeSecret> {
        self.queue.front()?.what.link()
    }

    /// The server that the present command is to make the sequencer.
    pub(super) fn named_server(&self) -> Option<NodeId> {
        Some(self.queue.front()?.what.server()?.node)
    }

    pub(super) const fn note_progress(&mut self, now: Instant) {
        self.progress = now;
    }

    pub(super) fn note_disk_error(&mut self, error: &DiskError) {
        if let Some(command) = self.queue.front_mut() {
            command.obstacle = Some(error.into());
        }
    }

    pub(super) fn finish(
        &mut self,
        result: Result<RecordHash, CommandError>,
        cx: &mut Context<'_>,
    ) {
        if let Some(command) = self.queue.pop_front() {
            let result = match result {
                Ok(record) => Ok(Reply::Recorded(record)),
                Err(_) if command.silent_recipient.is_some() => Err(RosterError::Unanswered.into()),
                Err(error) => Err(error),
            };
            cx.reply(command.id, result);
        }
    }

    /// Returns the first command, the first time that it is first.
    pub(super) fn begin_first(&mut self, now: Instant) -> Option<RosterCommand> {
        let command = self
            .queue
            .front_mut()
            .filter(|command| !command.has_begun)?;
        command.has_begun = true;
        if command.what.needs_witnesses() {
            command.witnesses_until = now.after(limit::ROSTER_WITNESS_WAIT);
        }
        Some(command.what.clone())
    }

    /// Fails the first command if its time is up. `dial_failure` says why its target is out of reach.
    pub(super) fn expire_first(
        &mut self,
        dial_failure: Option<&str>,
        cx: &mut Context<'_>,
    ) -> Option<Expired> {
        let command = self
            .queue
            .front()
            .filter(|command| command.deadline(self.progress) <= cx.now)?;
        let expired = Expired {
            silent: command.sent.and_then(|to| to.stream),
            is_in_doubt: command.is_in_doubt,
        };
        let error = match &command.obstacle {
            _ if command.is_in_doubt => RosterError::Unanswered.into(),
            Some(obstacle) => obstacle.clone(),
            None => {
                let cause = dial_failure.unwrap_or(match command.what {
                    // The named server may well answer, or be this node.
                    RosterCommand::Term { .. }
                        if command.signed.is_none() && command.attempts == 0 =>
                    {
                        "no node in reach has the space's roster"
                    }
                    _ => "it does not answer",
                });
                RosterError::SequencerUnreachable(cause.to_owned()).into()
            }
        };
        self.finish(Err(error), cx);
        Some(expired)
    }

    pub(super) fn queue(
        &mut self,
        base: &SpaceBase,
        id: CommandId,
        what: RosterCommand,
        sx: &mut SpaceContext<'_>,
    ) {
        let cx = &mut sx.cx;
        if base.is_stopping() {
            return cx.reply(id, Err(CommandError::UnknownTopic(cx.topic)));
        }
        if self.queue.len() >= limit::ROSTER_COMMANDS_MAX {
            return cx.reply(id, Err(CommandError::Overloaded));
        }
        self.queue.push_back(Command {
            id,
            what,
            queued: cx.now,
            has_begun: false,
            signed: None,
            first_sent: None,
            sent: None,
            is_in_doubt: false,
            is_repeated: false,
            recipient: None,
            silent_recipient: None,
            attempts: 0,
            not_before: cx.now,
            witnesses_until: cx.now,
            obstacle: None,
        });
    }

    /// Takes the first command as far as it goes. Returns its record once that is here.
    pub(super) fn try_first(
        &mut self,
        base: &mut SpaceBase,
        cx: &mut Context<'_>,
    ) -> Result<Option<RecordHash>, RosterError> {
        let target = self.target(base);
        let stream = target.and_then(|target| match self.link() {
            Some(link) => base.streams.level_stream_with(target, LinkKey::of(link)),
            None => base.streams.level_stream(target),
        });
        let awaits_witness = base
            .streams
            .values()
            .any(|stream| stream.opener() != Opener::Peer && !stream.is_level());
        let is_outdated = stream.is_some_and(|key| base.streams.is_outdated(key));
        let log = base.log().map(Arc::as_ref);
        let Some(command) = self.queue.front_mut() else {
            return Ok(None);
        };
        if let Some(record) = log.and_then(|log| command.record_in(log)) {
            return Ok(Some(record));
        }
        let is_sent = command
            .sent
            .is_some_and(|to| to.stream.is_none_or(|key| base.streams.contains(key)));
        let is_in_reach = stream.is_some() || target == Some(cx.me);
        let is_early =
            cx.now < command.not_before || awaits_witness && cx.now < command.witnesses_until;
        if is_sent || !is_in_reach || is_early {
            return Ok(None);
        }
        if let (RosterCommand::Join { record, .. }, Some(log), None) =
            (&command.what, log, &command.signed)
        {
            if log.roster().live_member_of(cx.me).is_some() {
                return Ok(Some(log.roster().head()));
            }
            if !log.contains(*record) {
                let why = "the space's server does not know the link, so it may have lost records; ask for a new link";
                return Err(RosterError::LinkClosed(why.to_owned()));
            }
        }
        if let Some(roster) = log.map(Log::roster) {
            if is_outdated && roster.is_upgraded() {
                let why = "that server runs a release that cannot read this space; have its operator upgrade it";
                return Err(RosterError::Invalid(why.to_owned()));
            }
            if matches!(
                command.what,
                RosterCommand::Change {
                    change: Change::Upgrade,
                    ..
                }
            ) && (is_outdated || roster.is_upgraded())
            {
                return Ok(Some(roster.head()));
            }
        }
        if command.signed.is_none() {
            command.signed = command.what.sign(log, cx)?;
        }
        let Some(submission) = command.signed.clone() else {
            return Ok(None);
        };
        self.last_id += 1;
        let id = self.last_id;
        let to = Submitter { stream, id };
        command.first_sent.get_or_insert(cx.now);
        command.sent = Some(to);
        command.is_repeated = command.is_in_doubt;
        if command.is_in_doubt && command.recipient != target {
            command.silent_recipient = command.recipient;
        }
        command.recipient = target;
        command.is_in_doubt = true;
        submit(base, to, submission, cx);
        Ok(None)
    }

    /// The node that is to sign the first command's record.
    pub(super) fn target(&self, base: &SpaceBase) -> Option<NodeId> {
        let sequencer = || Some(base.log()?.latest_sequencer().node);
        self.named_server().or_else(sequencer)
    }

    pub(super) fn on_refused(
        &mut self,
        base: &SpaceBase,
        from: Submitter,
        refusal: &Refusal,
        cx: &mut Context<'_>,
    ) {
        let Some(command) = self
            .queue
            .front_mut()
            .filter(|command| command.sent == Some(from))
        else {
            return;
        };
        // Its record may have come through another archive.
        if base
            .log()
            .is_some_and(|log| command.record_in(log).is_some())
        {
            return;
        }
        command.sent = None;
        let retry_at = cx.now.after(Duration::from_millis(limit::ROSTER_RETRY_MS));
        // These refusals are about the server, and say nothing of the earlier copy.
        if command.is_repeated {
            let is_request = matches!(command.signed, Some(Submission::Request(_)));
            match refusal {
                // A term is signed again for the roster that has come with this refusal.
                Refusal::NotSequencer(_) if !is_request => {}
                // It may be busy with that copy, or have a dropped record of it that its successor carries over.
                Refusal::Busy | Refusal::NotSequencer(_) => {
                    command.not_before = retry_at;
                    return;
                }
                // Its record may be among the lost ones, or on the other branch.
                Refusal::Incomplete | Refusal::Storage | Refusal::Forked => {
                    return self.finish(Err(RosterError::Unanswered.into()), cx);
                }
                _ => {}
            }
        }
        command.signed = None;
        command.is_in_doubt = false;
        command.attempts += 1;
        let error = CommandError::from(roster_refusal(refusal));
        match refusal {
            Refusal::Stale if command.attempts < limit::ROSTER_ATTEMPTS_MAX => {
                self.progress = cx.now;
            }
            // A sequencer that has just handed over sends the term first.
            Refusal::Busy | Refusal::NotSequencer(_) => {
                command.not_before = retry_at;
                command.obstacle = Some(error);
            }
            _ => self.finish(Err(error), cx),
        }
    }

    /// Any node knows that a closed link stays closed. Only the sequencer knows every link, and a former one may
    /// still take itself for that, so the others get their time to answer.
    pub(super) fn on_link_refused(
        &mut self,
        base: &SpaceBase,
        link: LinkKey,
        refusal: &Refusal,
        is_sequencer: bool,
        cx: &mut Context<'_>,
    ) {
        let is_listed = base.lists(cx.me);
        let Some(command) = self.queue.front_mut() else {
            return;
        };
        if command.what.link().map(LinkKey::of) != Some(link) || command.is_in_doubt || is_listed {
            return;
        }
        let error = roster_refusal(refusal).into();
        if matches!(refusal, Refusal::LinkClosed(_)) {
            self.finish(Err(error), cx);
        } else if is_sequencer {
            command.obstacle = Some(error);
        }
    }

    pub(super) fn abandon(&mut self, cx: &mut Context<'_>) {
        while let Some(command) = self.queue.front() {
            let error = if command.is_in_doubt {
                RosterError::Unanswered.into()
            } else {
                CommandError::UnknownTopic(cx.topic)
            };
            self.finish(Err(error), cx);
        }
    }

    pub(super) fn deadlines(&self) -> Vec<Instant> {
        let first = self.queue.front().into_iter();
        let times = |command: &Command| {
            [
                command.deadline(self.progress),
                command.not_before,
                command.witnesses_until,
            ]
        };
        first.flat_map(times).collect()
    }

    pub(super) fn refuse(
        &mut self,
        base: &SpaceBase,
        to: Submitter,
        refusal: Refusal,
        cx: &mut Context<'_>,
    ) {
        let id = to.id;
        match to.stream {
            // Of the refusals that it can read, this one also sends it to the owner.
            Some(key) if refusal == Refusal::NeedsUpgrade && base.streams.is_outdated(key) => {
                self.refuse(base, to, Refusal::Incomplete, cx);
            }
            Some(key) => base
                .streams
                .send(key, Exchange::Refused { id, refusal }, cx),
            None => self.on_refused(base, to, &refusal, cx),
        }
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.queue.len() <= limit::ROSTER_COMMANDS_MAX);
        for waiting in self.queue.iter().skip(1) {
            assert!(waiting.sent.is_none(), "one command is under way at a time");
        }
    }
}

fn submit(base: &mut SpaceBase, to: Submitter, submission: Submission, cx: &mut Context<'_>) {
    let id = to.id;
    match to.stream {
        Some(key) => {
            // The server may be on the other side of a fork. The term then ends the branch that it continues.
            if let (Submission::Term(_, Handover::Skipped), Some(log)) = (&submission, base.log())
                && log.fork().is_some()
            {
                let records = log.records().to_vec();
                let is_last = false;
                base.streams
                    .send(key, Exchange::Records { records, is_last }, cx);
            }
            base.streams
                .send(key, Exchange::Submit { id, submission }, cx);
        }
        None => base.inbox.push_back(Item::Submission(
            to,
            Box::new(submission),
            Preparation::None,
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, collections::BTreeMap};

    use super::*;
    use crate::{
        Output,
        fixture::{Fixture, OWNER, founded, node},
    };

    fn queued(fixture: &mut Fixture) -> (SpaceBase, Commands) {
        let base = SpaceBase::new(fixture.setup.ticket.clone(), None);
        let mut commands = Commands::default();
        commands.queue(
            &base,
            CommandId(1),
            RosterCommand::UPGRADE,
            &mut SpaceContext {
                cx: fixture.cx(),
                topics: &mut BTreeMap::new(),
            },
        );
        (base, commands)
    }

    /// `CLO-13`.
    #[test]
    fn a_refusal_that_is_about_the_server_leaves_a_repeated_request_in_doubt() {
        for refusal in [
            Refusal::Busy,
            Refusal::NotSequencer(node(OWNER)),
            Refusal::Incomplete,
            Refusal::Storage,
            Refusal::Forked,
        ] {
            let mut fixture = Fixture::closed();
            let (base, mut commands) = queued(&mut fixture);
            let to = Submitter {
                stream: None,
                id: 2,
            };
            let command = &mut commands.queue[0];
            command.signed = command.what.sign(Some(&founded()), &fixture.cx()).unwrap();
            command.sent = Some(to);
            command.is_in_doubt = true;
            command.is_repeated = true;

            commands.on_refused(&base, to, &refusal, &mut fixture.cx());
            fixture.now.at = fixture.now.at.after(limit::ROSTER_COMMAND_WAIT);
            commands.expire_first(None, &mut fixture.cx());
            assert_matches!(
                &fixture.take_outputs()[..],
                [Output::Reply {
                    result: Err(CommandError::Roster(RosterError::Unanswered)),
                    ..
                }],
                "{refusal:?}"
            );
        }
    }

    #[test]
    fn a_command_that_was_never_sent_expires_with_the_cause() {
        let mut fixture = Fixture::closed();
        let (_, mut commands) = queued(&mut fixture);
        assert!(commands.expire_first(None, &mut fixture.cx()).is_none());
        fixture.now.at = fixture.now.at.after(limit::ROSTER_COMMAND_WAIT);
        assert!(
            !commands
                .expire_first(Some("no route"), &mut fixture.cx())
                .unwrap()
                .is_in_doubt
        );
        assert_matches!(
            &fixture.take_outputs()[..],
            [Output::Reply { result: Err(error), .. }] if error.to_string().contains("no route")
        );
    }
}
