//! What a peer's message in a roster stream sets off: which records are staged, and when the stream is closed.

use osier_roster::{
    Bringer, Exchange, Log, Position, Record, Refusal, Rejection, Staged, Submission,
};

use crate::{
    context::Context,
    input::SessionKey,
    output::Output,
    space::{
        base::SpaceBase,
        chores::Chores,
        commands::Commands,
        context::CAN_SEQUENCE,
        dials::Dials,
        handover,
        inbox::{Effects, Preparation, Sequel, Submitter},
        streams::{Opener, is_rival},
    },
};

/// The parts that a message can change, lent for that message.
pub(super) struct Intake<'a> {
    pub(super) base: &'a mut SpaceBase,
    pub(super) commands: &'a mut Commands,
    pub(super) chores: &'a mut Chores,
    pub(super) dials: &'a mut Dials,
}

impl Intake<'_> {
    /// Returns the message if it is a submission.
    pub(super) fn take_message(
        &mut self,
        key: SessionKey,
        message: Exchange,
        staged: &mut Staged<'_>,
        effects: &mut Effects,
        cx: &mut Context<'_>,
    ) -> Option<(u64, Submission, Preparation)> {
        let stream = self.base.streams.get_mut(key)?;
        cx.push(Output::SessionDurable {
            key,
            batch: 0,
            ok: true,
            withheld: Vec::new(),
        });
        let sequel = match message {
            Exchange::Submit { id, submission } if stream.may_submit(&submission) => {
                let branch = stream.take_branch();
                let preparation = if branch.is_empty() {
                    Preparation::None
                } else {
                    Preparation::Branch(branch)
                };
                return Some((id, submission, preparation));
            }
            Exchange::Submit { id, .. } => {
                let stream = Some(key);
                Sequel::Answer(Submitter { stream, id }, Err(Refusal::NotOwnerKey))
            }
            Exchange::Link(proof) => {
                // Both ends have the same binding, so this may be this node's own proof.
                if !cx
                    .routes
                    .proved_links
                    .contains(&(proof.link(), stream.peer()))
                {
                    stream.set_proved_link(Some(proof.link()));
                }
                return None;
            }
            Exchange::Records { records, is_last } => {
                Sequel::Received(key, self.take_records(key, (records, is_last), staged, cx)?)
            }
            Exchange::Position { position, link } => {
                if let Some(log) = staged.log().filter(|_| CAN_SEQUENCE)
                    && let Some(term) = handover::own_term_at(&position, log, cx.me)
                {
                    // If the roster refuses it, it counts like any other term that was heard of.
                    _ = staged.offer(std::slice::from_ref(term));
                }
                staged.hear_of(position.terms());
                Sequel::Position(key, position, link)
            }
            Exchange::Refused { id, refusal } => {
                let stream = Some(key);
                Sequel::Refused(Submitter { stream, id }, refusal)
            }
            Exchange::Resign(term) => Sequel::Resign(key, term),
            Exchange::Resigned(result) => Sequel::Resigned(key, result),
        };
        effects.sequels.push(sequel);
        None
    }

    /// Returns the last record that was offered to the log.
    fn take_records(
        &mut self,
        key: SessionKey,
        (page, is_last): (Vec<Record>, bool),
        staged: &mut Staged<'_>,
        cx: &mut Context<'_>,
    ) -> Option<Record> {
        let mut records = self.base.streams.get_mut(key)?.take_branch();
        records.extend(page);
        if !is_last && staged.log().is_some_and(|log| is_rival(log, &records)) {
            if !self.base.streams.hold_branch(key, records) {
                self.dials.close_stream(self.base, self.commands, key, cx);
            }
            return None;
        }
        let head = staged.log().map(|log| log.roster().head());
        match staged.offer(&records) {
            // No honest node has an invalid record, and each try costs a copy of the log.
            Err(Rejection::Invalid { .. }) => {
                self.dials.close_stream(self.base, self.commands, key, cx);
            }
            // The peer takes the records that have passed in this stream to be here, which those of a fork are not.
            Err(Rejection::Unconnected) => self.base.streams.get_mut(key)?.repeat_position(),
            Err(Rejection::Superseded) if CAN_SEQUENCE => {
                self.take_dropped(key, &records, staged.log()?, cx);
            }
            // A peer on a branch that loses is sent this one.
            Ok(()) | Err(Rejection::Superseded | Rejection::RivalTransfer | Rejection::Forked) => {}
        }
        if staged.log().map(|log| log.roster().head()) != head && !is_last {
            self.commands.note_progress(cx.now);
        }
        records.pop()
    }

    fn take_dropped(
        &mut self,
        key: SessionKey,
        records: &[Record],
        log: &Log,
        cx: &mut Context<'_>,
    ) {
        let roster = log.roster();
        let bringer = self
            .base
            .streams
            .get(key)
            .map_or(Bringer::Stranger, |stream| log.bringer(stream.peer()));
        if roster.sequencer() == cx.me
            && roster.is_upgraded()
            && self.chores.refuses_branch(log, records, bringer)
        {
            self.dials.close_stream(self.base, self.commands, key, cx);
        }
    }

    pub(super) fn on_position(
        &mut self,
        key: SessionKey,
        position: Position,
        link: Option<Refusal>,
        cx: &mut Context<'_>,
    ) {
        let first = self.base.first_record();
        let Some(stream) = self.base.streams.get_mut(key) else {
            return;
        };
        let sequencer = position.sequencer(first).cloned();
        let (peer, opener, is_outdated) = (stream.peer(), stream.opener(), position.is_outdated);
        stream.set_position(position);
        if let Some(log) = self
            .base
            .log()
            .filter(|log| CAN_SEQUENCE && log.roster().sequencer() == cx.me)
        {
            self.chores.note_release(log, peer, is_outdated);
            if opener != Opener::Peer {
                self.chores.note_compared(log, peer);
            }
        }

        if let Opener::Own(proved) = opener {
            self.dials.on_dial_answered(peer, cx.now);
            let is_sequencer = sequencer.as_ref().is_some_and(|server| server.node == peer);
            if is_sequencer {
                self.dials.on_sequencer_answered(cx.now);
            }
            if let (Some(proved), Some(refusal)) = (proved, link) {
                self.commands
                    .on_link_refused(self.base, proved, &refusal, is_sequencer, cx);
            }
        }
        // An old link names only nodes that may since have been replaced.
        if let Some(server) =
            sequencer.filter(|server| self.base.log().is_none() && server.node != cx.me)
        {
            self.dials.visit_at(&server, cx.now);
        }
    }
}
