//! Whether a write is refused, held or committed, and how ephemeral items are sent (`GOS-10`).
//!
//! It has no state of its own. A write is answered once: when it is durable, or when it is refused.

use bytes::Bytes;
use osier_core::{Entry, EntryHash, Kind, Retraction, Verified};
use osier_session::{Gossip, Notice, limit::EPHEMERAL_BYTES_MAX};
use osier_status::{CommandError, NotGranted, NotGrantedBecause, PassedOn, TopicPhase};

use crate::{
    call::Overwrite,
    context::Context,
    input::CommandId,
    limit,
    output::Reply,
    own_chain::{Write, WriteDate},
    schedule::TopicTimer,
    topic::{
        authority::roster::RosterAuthority, base::Base, commits::Origin, completion::Completion,
        dating, gossip, history::History, links::redial, sessions::follow,
        subscribers::Subscribers,
    },
};

/// Lets held writes go on, or refuses them once waiting no longer helps.
pub(super) fn advance_writes(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    if !base.own.has_waiting() {
        return cx.cancel(TopicTimer::HeldWrites);
    }
    if !completion.history.holds_writes() {
        cx.cancel(TopicTimer::HeldWrites);
        return write_own(base, &mut completion.history, cx);
    }
    // After a failure no provider is left to end the recovery soon, so the caller is told at
    // once. Otherwise a timer that is already running stays, so that new writes do not prolong
    // the wait of older ones.
    if completion.history.is_recovering() && completion.phase() == TopicPhase::Failed {
        refuse_held_writes(base, &completion.history, cx);
    } else if !cx.schedule.is_set((cx.topic, TopicTimer::HeldWrites)) {
        cx.wake_at(TopicTimer::HeldWrites, cx.now.after(limit::WRITE_HELD_MAX));
    }
}

pub(super) fn refuse_held_writes(base: &mut Base, history: &History, cx: &mut Context<'_>) {
    if !history.holds_writes() {
        return;
    }
    for command in base.own.refuse_waiting() {
        cx.reply(command, Err(CommandError::Recovering));
    }
}

pub(super) fn publish(
    base: &mut Base,
    completion: &mut Completion,
    write: Write,
    cx: &mut Context<'_>,
) {
    let command = write.command;
    if let Some(refusal) = base.authority.write_refusal() {
        cx.reply(command, Err(refusal));
    } else if write.kind == Kind::NOSTR && base.authority.is_closed() {
        let cause = "a topic of a closed space takes no Nostr events, because a Nostr relay would serve them to anybody";
        cx.reply(command, Err(CommandError::Invalid(cause.to_owned())));
    } else if write.entries.is_empty() {
        cx.reply(command, Ok(Reply::Published(Vec::new())));
    } else if Retraction::is_retractable(write.kind) && completion.history.is_outbox_full(base) {
        // Records are not refused, so that a message which waits can still be retracted.
        cx.reply(command, Err(CommandError::OutboxFull));
    } else if let Err(error) = base.own.queue(write) {
        cx.reply(command, Err(error));
    } else {
        advance_writes(base, completion, cx);
    }
}

pub(super) fn set_value(
    base: &mut Base,
    completion: &mut Completion,
    command: CommandId,
    (items, overwrite): (Vec<Bytes>, &Overwrite),
    cx: &mut Context<'_>,
) {
    let Some(date) = overwrite.earliest_date(&base.authority.authors(), cx.me, cx.wall) else {
        let cause = "another of your devices has given this key a value with the last possible date, so no later one \
                     can replace it; retract that value first";
        return cx.reply(command, Err(CommandError::Invalid(cause.to_owned())));
    };
    let write = Write {
        command,
        kind: Kind::VALUE,
        entries: vec![items],
        key: None,
        date: WriteDate::NotBefore(date),
    };
    publish(base, completion, write, cx);
}

/// Signs and commits the queued writes, unless they are held, this device is frozen, or a local commit is in flight.
pub(super) fn write_own(base: &mut Base, history: &mut History, cx: &mut Context<'_>) {
    // A revocation may have arrived while the writes were queued.
    if let Some(refusal) = base.authority.write_refusal() {
        for command in base.own.refuse_waiting() {
            cx.reply(command, Err(refusal.clone()));
        }
        return;
    }
    if history.holds_writes() || base.authority.is_frozen(cx.me) {
        return;
    }
    let dates = dating::Dates::for_writing(base, cx);
    let written = base.own.next_commit(cx.secret, |kind| dates.of(kind));
    for (command, error) in written.refused {
        cx.reply(command, Err(error));
    }
    if !written.entries.is_empty() {
        let origin = Origin::Own(written.keyed, written.entries.clone());
        history.commit(base, written.entries, origin, cx);
    }
}

/// Runs once local entries are durable: replies, gossips them, and starts the next commit.
pub(super) fn on_own_committed(
    base: &mut Base,
    completion: &mut Completion,
    mut entries: Vec<Verified<Entry>>,
    withheld: &[EntryHash],
    dropped: &[EntryHash],
    cx: &mut Context<'_>,
) {
    let is_kept = |hash| !withheld.contains(&hash) && !dropped.contains(&hash);
    entries.retain(|entry| is_kept(entry.hash()));
    // The tip also advances past quarantined entries, or a later grant would reveal a fork.
    for (command, hashes) in base.own.durable() {
        let is_among = |of: &[EntryHash]| hashes.iter().any(|hash| of.contains(hash));
        let result = if is_among(withheld) {
            Err(CommandError::MayNotWrite(NotGranted::new(
                base.id(),
                base.ticket().owner(),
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
    if let Some(light) = base.mode.light_mut() {
        light.swarm.remember_written(&entries);
    }
    gossip::send_entries(base, completion, entries, cx);
    redial::redial_for_write(base, completion, cx);
    write_own(base, &mut completion.history, cx);
}

/// The nodes of a topic act as one relay, so ephemeral Nostr events must cross nodes without being
/// stored. One gossip message carries each item, since direct streams would add a second bulk path.
/// The message names a kind, which keeps all knowledge of Nostr out of the engine. Remote signers
/// need more than one message holds, so the relay splits larger events into parts (`NOS-115`),
/// although an event is then lost with any one of its parts.
///
/// Delivery is best effort. The send rate protects gossip's queues, and receivers allow twice that
/// rate, so that an honest sender is not cut off. An item over a limit is not gossiped, but the
/// relay still delivers it to its local clients, as a single relay would.
pub(super) fn send_ephemeral(
    base: &mut Base,
    subscribers: &Subscribers,
    command: CommandId,
    kind: Kind,
    item: Bytes,
    cx: &mut Context<'_>,
) {
    let listeners: Vec<_> = subscribers.listeners().collect();
    let home = base.home();
    if let Some(refusal) = base
        .authority
        .roster()
        .and_then(RosterAuthority::halt_or_removal)
    {
        return cx.reply(command, Err(refusal.into()));
    }
    let passed = if item.len() > EPHEMERAL_BYTES_MAX {
        PassedOn::TooLarge
    } else if base.peers.neighbors() == 0 && listeners.is_empty() && home.is_none() {
        PassedOn::Alone
    } else if !base.broadcaster.admit_ephemeral(cx.now) {
        PassedOn::TooMany
    } else {
        let notice = || Notice::Ephemeral {
            kind,
            item: item.clone(),
        };
        for key in listeners {
            cx.notify(key, notice());
        }
        if let Some(home) = home {
            follow::leave_standby(base, home, cx);
            base.subscriptions.notify(home, notice(), cx);
        }
        if base.peers.neighbors() > 0 {
            let fits = base.broadcaster.send(Gossip::Ephemeral { kind, item }, cx);
            assert!(fits, "an item of this size fits whatever its envelope");
        }
        PassedOn::Sent
    };
    cx.reply(command, Ok(Reply::PassedOn(passed)));
}

#[cfg(test)]
mod tests {
    use osier_core::{Seq, Writing};

    use super::*;
    use crate::{
        Output,
        fixture::{Fixture, MEMBER},
    };

    #[test]
    fn a_write_is_either_committed_or_refused_at_once() {
        for (writing, may_write) in [(Writing::Open, true), (Writing::Granted, false)] {
            let mut fixture = Fixture::new(MEMBER, writing);
            let (mut base, mut completion) = fixture.parts();
            let write = Write {
                command: CommandId(1),
                kind: Kind::APPLICATION,
                entries: vec![vec!["hello".into()]],
                key: None,
                date: WriteDate::Now,
            };
            publish(&mut base, &mut completion, write, &mut fixture.cx());
            match &fixture.take_outputs()[..] {
                [Output::Commit(_)] => assert!(may_write),
                [Output::Reply { result: Err(_), .. }] => assert!(!may_write),
                outputs => panic!("{outputs:?}"),
            }
        }
    }

    /// `CMP-219`: a refresh confirms the positions that a rolled-back cache lacks.
    #[test]
    fn a_write_is_pending_although_its_position_was_confirmed() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        completion.history.confirm(&base, Seq::FIRST..=Seq::FIRST);
        assert!(completion.history.archived(&base).contains(Seq::FIRST));
        let write = Write {
            command: CommandId(1),
            kind: Kind::APPLICATION,
            entries: vec![vec!["hello".into()]],
            key: None,
            date: WriteDate::Now,
        };
        publish(&mut base, &mut completion, write, &mut fixture.cx());
        assert!(!completion.history.archived(&base).contains(Seq::FIRST));
    }
}
