//! The subscriber's side: collects the entries of each update, and checks that they add up.

use osier_core::{Instant, KeyCache, SignedEntry, authenticate};

use super::{Appended, LogEnd, LogPrefix, Update};
use crate::{
    channel::Channel,
    client::ClientConfig,
    fault::{Fault, Violation},
    intake::Intake,
    limit::{UPDATE_BYTES_MAX, UPDATE_ENTRIES_MAX},
    liveness::{Liveness, Moved},
    marker::FailureReason,
    message::{Entries, Hello, Message, Summary},
    output::{ClientEnd, SessionOutput},
    session::Session,
    version::WIRE_VERSION_SUBSCRIPTION,
    view::Lsn,
};

/// Reports [`SessionOutput::Progress`] when entries are announced, and
/// [`SessionOutput::Appended`] once they are all here.
pub struct SubscriptionClient {
    config: ClientConfig,
    prefix: LogPrefix,
    state: State,
    keys: KeyCache,
    channel: Channel,
}

enum State {
    /// The first update is due at once.
    Asked,
    /// Nothing is due. The connection shows whether the archive is still there.
    Idle,
    Receiving(Box<Incoming>),
    Over,
}

struct Incoming {
    end: LogEnd,
    expected: usize,
    entries: Vec<SignedEntry>,
    bytes: usize,
}

impl SubscriptionClient {
    pub fn new(config: ClientConfig, prefix: LogPrefix, now: Instant) -> Self {
        let hello = Hello {
            versions: vec![WIRE_VERSION_SUBSCRIPTION],
            ..config.request(Summary::empty())
        };
        let mut channel = Channel::new(now);
        channel.send(Message::Hello(hello), now);
        channel.send(Message::Subscribe(Lsn::new(prefix.position)), now);
        Self {
            config,
            prefix,
            state: State::Asked,
            keys: KeyCache::new(),
            channel,
        }
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        match (std::mem::replace(&mut self.state, State::Idle), message) {
            (State::Asked | State::Idle, Message::Update(update)) => self.on_update(update),
            (State::Receiving(incoming), Message::Entries(batch)) => {
                self.on_entries(incoming, batch)
            }
            (State::Asked, Message::Refuse(refuse)) if refuse.request == self.config.request => {
                self.end(ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                });
                Ok(())
            }
            (_, other) => Err(Fault::unexpected(other.name(), "following a log")),
        }
    }

    fn on_update(&mut self, update: Update) -> Result<(), Fault> {
        let end = update.end.verify(&mut self.keys);
        let end = end.map_err(|_| Violation::MarkerSignature)?;
        if end.signer() != self.config.provider || end.point.run.node != self.config.provider {
            return Err(Violation::MarkerSigner.into());
        }
        if end.topic != self.config.topic {
            return Err(Violation::MarkerTopic.into());
        }
        if update.entries > UPDATE_ENTRIES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        self.channel.push(SessionOutput::Progress {
            received: 0,
            expected: Some(update.entries.into()),
        });
        self.receive(Box::new(Incoming {
            end: end.into_inner(),
            expected: update.entries as usize,
            entries: Vec::new(),
            bytes: 0,
        }));
        Ok(())
    }

    fn on_entries(&mut self, mut incoming: Box<Incoming>, batch: Entries) -> Result<(), Fault> {
        incoming.bytes += batch
            .entries
            .iter()
            .map(osier_core::WireEntry::size)
            .sum::<usize>();
        let parsed = Intake::new(self.config.topic, None).parse(batch.entries)?;
        incoming.entries.extend(parsed);
        if incoming.entries.len() > incoming.expected || incoming.bytes > UPDATE_BYTES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        self.receive(incoming);
        Ok(())
    }

    /// Waits for the rest of an update, or verifies it.
    fn receive(&mut self, incoming: Box<Incoming>) {
        if incoming.entries.len() < incoming.expected {
            self.state = State::Receiving(incoming);
            return;
        }
        let Incoming { end, entries, .. } = *incoming;
        // An entry that is not authentic is left out, so that the sums differ.
        let entries = authenticate(entries, &mut self.keys, &|_, _| false).verified;
        for entry in &entries {
            self.prefix.set.insert(&entry.hash());
            self.prefix.position = self.prefix.position.saturating_add(1);
        }
        if self.prefix == LogPrefix::from(&end) {
            let appended = Box::new(Appended { entries, end });
            self.channel.push(SessionOutput::Appended(appended));
        } else {
            self.end(ClientEnd::LogChanged);
        }
    }

    fn end(&mut self, end: ClientEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

impl Session for SubscriptionClient {
    fn handle(&mut self, message: Message, now: Instant) {
        if self.is_over() {
            return;
        }
        // A subscription holds no snapshot, so unlike a session it may grow old.
        self.channel.liveness = Liveness::new(now);
        if let Err(fault) = self.on_message(message) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn durable(&mut self, _batch: u64, _ok: bool, _now: Instant) {}

    fn stream_closed(&mut self, _now: Instant) {
        self.end(ClientEnd::Lost);
    }

    fn fault(&mut self, fault: Fault, _now: Instant) {
        self.end(ClientEnd::Fault(fault));
    }

    fn cancel(&mut self, reason: FailureReason, _now: Instant) {
        self.end(ClientEnd::Failed(reason));
    }

    fn on_time(&mut self, now: Instant) {
        if self.deadline().is_some_and(|deadline| now >= deadline) {
            self.end(ClientEnd::Silent);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match self.state {
            State::Asked | State::Receiving(_) => Some(self.channel.liveness.timeout_at(true)),
            State::Idle | State::Over => None,
        }
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn wants_input(&self) -> bool {
        !self.is_over()
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for SubscriptionClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "SubscriptionClient({:?}, {:?})",
            self.config, self.prefix
        )
    }
}
