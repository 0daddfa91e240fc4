//! The subscriber's side: collects the entries of each update, and checks that they add up.

use osier_core::{Entry, Instant, KeyCache, Label, Signed, SignedEntry, Verified, authenticate};
use osier_view::{Lsn, Summary};

use super::{Appended, Interest, Listing, LogEnd, LogPrefix, Notice, Update, notice::Notices};
use crate::{
    channel::Channel,
    client::ClientConfig,
    excerpt::stored_entry,
    fault::{Fault, Violation},
    intake::Intake,
    limit::{UPDATE_BYTES_MAX, UPDATE_ENTRIES_MAX},
    liveness::{Liveness, Moved},
    message::{Entries, Hello, Message},
    output::{ClientEnd, SessionOutput},
    session::{Interruption, Session},
    version::RequestKind,
};

/// Reports [`SessionOutput::Progress`] when entries are announced, and
/// [`SessionOutput::Appended`] once they are all here.
pub struct SubscriptionClient {
    config: ClientConfig,
    prefix: LogPrefix,
    is_light: bool,
    state: State,
    keys: KeyCache,
    notices: Notices,
    channel: Channel,
}

enum State {
    /// An update with its entries is due at once.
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
    /// Only a light node has an `interest`.
    pub fn new(
        config: ClientConfig,
        prefix: LogPrefix,
        interest: Option<Interest>,
        now: Instant,
    ) -> Self {
        let hello = Hello {
            versions: vec![RequestKind::Subscription.number()],
            ..config.request(Summary::empty())
        };
        let mut channel = Channel::new(now);
        channel.send(Message::Hello(hello), now);
        if let Some(interest) = interest {
            channel.send(Message::Notice(Notice::Interest(interest)), now);
        }
        channel.send(Message::Subscribe(Lsn::new(prefix.position)), now);
        Self {
            config,
            prefix,
            is_light: interest.is_some(),
            state: State::Asked,
            keys: KeyCache::new(),
            notices: Notices::default(),
            channel,
        }
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        match (std::mem::replace(&mut self.state, State::Idle), message) {
            (State::Asked | State::Idle, Message::Update(update)) => self.on_update(update),
            (State::Idle, Message::Listing(listing)) => self.on_listing(listing),
            // The entries that were asked for will include these.
            (State::Asked, Message::Listing(_)) => {
                self.state = State::Asked;
                Ok(())
            }
            (state @ (State::Asked | State::Idle), Message::Notice(notice)) => {
                notice.check()?;
                self.state = state;
                self.channel.push(SessionOutput::Notice(notice));
                Ok(())
            }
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

    fn open(&mut self, end: Signed<LogEnd>) -> Result<LogEnd, Fault> {
        let end = self.config.open(end, &mut self.keys)?;
        self.config.check_signer(end.point.run.node)?;
        self.config.check_topic(end.topic)?;
        Ok(end)
    }

    /// Takes the listed entries from the cache, or asks for them if one is not there.
    fn on_listing(&mut self, listing: Listing) -> Result<(), Fault> {
        let end = self.open(listing.end)?;
        if listing.hashes.len() > UPDATE_ENTRIES_MAX as usize {
            return Err(Violation::TooManyEntries.into());
        }
        let view = self.config.source.view(self.config.topic)?;
        let mut entries = Vec::new();
        let mut bytes = 0;
        for hash in &listing.hashes {
            let entry = stored_entry(&*view, hash)?;
            let Some(entry) =
                entry.filter(|entry| entry.has_all_text() && bytes <= UPDATE_BYTES_MAX)
            else {
                let again = Message::Subscribe(Lsn::new(self.prefix.position));
                self.channel.push(SessionOutput::Send(again));
                self.channel.push(SessionOutput::Progress {
                    received: 0,
                    expected: None,
                });
                self.state = State::Asked;
                return Ok(());
            };
            bytes += entry.size();
            entries.push(entry);
        }
        self.append(Appended {
            entries,
            end,
            is_cached: true,
        });
        Ok(())
    }

    fn on_update(&mut self, update: Update) -> Result<(), Fault> {
        let end = self.open(update.end)?;
        if update.entries > UPDATE_ENTRIES_MAX {
            return Err(Violation::TooManyEntries.into());
        }
        self.channel.push(SessionOutput::Progress {
            received: 0,
            expected: Some(update.entries.into()),
        });
        self.receive(Box::new(Incoming {
            end,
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
        if self.is_light && self.has_erased_content(&entries) {
            return self.end(ClientEnd::LogChanged);
        }
        self.append(Appended {
            entries,
            end,
            is_cached: false,
        });
    }

    /// Whether the cache has the content of a value that the archive has stored without. The retraction of its
    /// message may lie outside the cache, where only a refresh finds it (`VAL-5`).
    fn has_erased_content(&self, entries: &[Verified<Entry>]) -> bool {
        let is_cached = |entry: &Verified<Entry>| {
            let view = self.config.source.view(self.config.topic);
            let stored = view.and_then(|view| stored_entry(&*view, &entry.hash()));
            // A refresh reports a store that cannot be read.
            stored.map_or(true, |stored| {
                stored.is_some_and(|stored| stored.has_all_text())
            })
        };
        entries
            .iter()
            .any(|entry| !entry.has_all_text() && Label::of(entry).is_some() && is_cached(entry))
    }

    fn append(&mut self, appended: Appended) {
        for entry in &appended.entries {
            self.prefix.set.insert(&entry.hash());
            self.prefix.position = self.prefix.position.saturating_add(1);
        }
        if self.prefix == LogPrefix::from(&appended.end) {
            let appended = Box::new(appended);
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

    fn notify(&mut self, notice: Notice) {
        self.notices.push(notice);
    }

    fn may_block(&self) -> bool {
        matches!(self.state, State::Receiving(_))
    }

    fn poll_bulk(&mut self, _now: Instant) -> Option<Message> {
        if self.channel.has_sends() || self.is_over() {
            return None;
        }
        self.notices.pop().map(Message::Notice)
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        self.end(why.into());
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
