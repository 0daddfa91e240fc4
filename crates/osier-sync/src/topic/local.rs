//! Publishing: local entries, and ephemeral items, which are only gossiped (`GOS-10`).
//!
//! The nodes of a topic act as one relay, so ephemeral Nostr events must cross nodes without being
//! stored. One gossip message carries each item, since direct streams would add a second bulk path.
//! The message names a kind, which keeps all knowledge of Nostr out of the engine. Remote signers
//! need more than one message holds, so the relay splits larger events into parts (`NOS-115`),
//! although an event is then lost with any one of its parts.
//!
//! Delivery is best effort. The send rate protects gossip's queues, and receivers allow twice that
//! rate, so that an honest sender is not cut off. An item over a limit is not gossiped, but the
//! relay still delivers it to its local clients, as a single relay would.

use bytes::Bytes;
use osier_core::{Entry, EntryHash, Kind, Retraction, Verified};
use osier_session::{Gossip, Notice, limit::EPHEMERAL_BYTES_MAX};
use osier_status::{CommandError, NotGranted, NotGrantedBecause, PassedOn};

use super::{Topic, ingest::Origin, message_clock::is_dated_in_order};
use crate::{
    context::Context, input::CommandId, limit::EPHEMERAL_SENT, output::Reply, own_chain::Write,
};

impl Topic {
    pub(super) fn publish(&mut self, write: Write, cx: &mut Context<'_>) {
        let command = write.command;
        if let Some(refusal) = self.write_refusal(cx.me) {
            cx.reply(command, Err(refusal));
        } else if write.kind == Kind::NOSTR && self.closed.is_some() {
            let cause = "a topic of a closed space takes no Nostr events, because a Nostr relay would serve them to anybody";
            cx.reply(command, Err(CommandError::Invalid(cause.to_owned())));
        } else if write.entries.is_empty() {
            cx.reply(command, Ok(Reply::Published(Vec::new())));
        } else if Retraction::is_retractable(write.kind) && self.is_outbox_full() {
            // Records are not refused, so that a message which waits can still be retracted.
            cx.reply(command, Err(CommandError::OutboxFull));
        } else if let Err(error) = self.own.queue(write) {
            cx.reply(command, Err(error));
        } else {
            self.release_writes(cx);
        }
    }

    /// Signs and commits the queued writes, unless a local commit is in flight.
    pub(super) fn write_own(&mut self, cx: &mut Context<'_>) {
        // A revocation may have arrived while the writes were queued.
        if let Some(refusal) = self.write_refusal(cx.me) {
            for command in self.own.refuse_waiting() {
                cx.reply(command, Err(refusal.clone()));
            }
            return;
        }
        if self.holds_writes() || self.is_frozen(cx.me) {
            return;
        }
        let of_records = self.stamp(cx.wall);
        let of_messages = self.stamp(self.message_time(cx));
        let date = |kind| {
            if is_dated_in_order(kind) {
                of_messages
            } else {
                of_records
            }
        };
        let written = self.own.next_commit(cx.secret, date);
        for (command, error) in written.refused {
            cx.reply(command, Err(error));
        }
        if !written.entries.is_empty() {
            self.own_in_flight.clone_from(&written.entries);
            self.commit(written.entries, Origin::Own(written.keyed), cx);
        }
    }

    /// Runs once local entries are durable: replies, gossips them, and starts the next commit.
    pub(super) fn on_own_committed(
        &mut self,
        withheld: &[EntryHash],
        dropped: &[EntryHash],
        cx: &mut Context<'_>,
    ) {
        let mut entries: Vec<Verified<Entry>> = std::mem::take(&mut self.own_in_flight);
        let is_kept = |hash| !withheld.contains(&hash) && !dropped.contains(&hash);
        entries.retain(|entry| is_kept(entry.hash()));
        // The tip also advances past quarantined entries, or a later grant would reveal a fork.
        for (command, hashes) in self.own.durable() {
            let is_among = |of: &[EntryHash]| hashes.iter().any(|hash| of.contains(hash));
            let result = if is_among(withheld) {
                Err(CommandError::MayNotWrite(NotGranted::new(
                    self.id(),
                    self.ticket.owner(),
                    cx.me,
                    NotGrantedBecause::RevokedMeanwhile,
                )))
            } else if is_among(dropped) {
                let cause = "the entry is older than the history that this node keeps; publish \
                             it again, and check the system clock if that fails too";
                Err(CommandError::Invalid(cause.to_owned()))
            } else {
                Ok(Reply::Published(hashes))
            };
            cx.reply(command, result);
        }
        self.remember_written(&entries);
        self.gossip_own(entries, cx);
        self.redial_for_write(cx);
        self.write_own(cx);
    }

    pub(super) fn send_ephemeral(
        &mut self,
        command: CommandId,
        kind: Kind,
        item: Bytes,
        cx: &mut Context<'_>,
    ) {
        let mut subscriptions: Vec<_> = self.subscribers.listeners().collect();
        subscriptions.extend(
            self.home(cx.me)
                .and_then(|home| self.timelines.subscription_key(home)),
        );
        if let Some(refusal) = self
            .closed
            .as_ref()
            .and_then(|closed| closed.halt_or_removal())
        {
            return cx.reply(command, Err(refusal.into()));
        }
        let passed = if item.len() > EPHEMERAL_BYTES_MAX {
            PassedOn::TooLarge
        } else if self.neighbors() == 0 && subscriptions.is_empty() {
            PassedOn::Alone
        } else if !self.ephemeral.take(EPHEMERAL_SENT, cx.now) {
            PassedOn::TooMany
        } else {
            for key in subscriptions {
                cx.notify(
                    key,
                    Notice::Ephemeral {
                        kind,
                        item: item.clone(),
                    },
                );
            }
            if self.neighbors() > 0 {
                let fits = self.broadcast(Gossip::Ephemeral { kind, item }, cx);
                assert!(fits, "an item of this size fits whatever its envelope");
            }
            PassedOn::Sent
        };
        cx.reply(command, Ok(Reply::PassedOn(passed)));
    }
}
