//! The archive's side. It keeps only the subscriber's position, and reads the log when the stream
//! has room. A subscriber that reads slowly therefore costs neither a queue nor a snapshot.

use std::{collections::VecDeque, sync::Arc};

use osier_core::{Instant, SubjectId, Thread, TopicId, WireEntry};
use osier_view::{Lsn, Source, ViewError};

use super::{Advance, Interest, Listing, Notice, Update, notice::Notices};
use crate::{
    fault::Fault,
    limit::{PEER_SILENT, UNSHOWN_UPDATE_BYTES_MAX, UPDATE_BYTES_MAX, UPDATE_ENTRIES_MAX},
    liveness::Moved,
    message::{Hello, Message, Refuse},
    output::{ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::{Interruption, Session},
    thread::Threads,
    transfer::take_batch,
    value::has_values_by,
};

/// Serves one subscription, until either side closes it.
pub struct SubscriptionProvider {
    topic: TopicId,
    source: Arc<dyn Source>,
    state: State,
    interest: Interest,
    /// The latest end of the log.
    latest: Option<Arc<Advance>>,
    due: Due,
    notices: Notices,
    /// The subscriber's last notice, until it is reported.
    heard: Option<Notice>,
    /// The entries of the update that is being sent.
    unsent: VecDeque<WireEntry>,
    /// When the stream last took anything, or the subscription began.
    last_progress: Instant,
}

/// What the subscriber has yet to be told of the latest end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    Nothing,
    /// The entries, or their hashes if it gets them elsewhere.
    News,
    /// The entries, which it has asked for.
    Entries,
}

enum State {
    AwaitingPosition,
    At(Lsn),
    /// With the end, until it is reported.
    Over(Option<ProviderEnd>),
}

impl SubscriptionProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            topic: config.topic,
            source: config.source,
            state: State::AwaitingPosition,
            interest: Interest {
                is_home: true,
                is_shown: true,
            },
            latest: None,
            due: Due::Nothing,
            notices: Notices::default(),
            heard: None,
            unsent: VecDeque::new(),
            last_progress: now,
        })
    }

    /// The entries between two positions. If they are no plain append or too many, there are none,
    /// which the subscriber notices.
    fn entries(&self, after: Lsn, upto: Lsn) -> Result<Vec<WireEntry>, ViewError> {
        let count = u32::try_from(upto.get().saturating_sub(after.get())).unwrap_or(u32::MAX);
        if count == 0 || count > UPDATE_ENTRIES_MAX {
            return Ok(Vec::new());
        }
        let view = self.source.view(self.topic)?;
        let mut entries = view.log(after, count as usize, UPDATE_BYTES_MAX)?.entries;
        entries.retain(|(position, _)| *position <= upto);
        let bytes: usize = entries.iter().map(|(_, entry)| entry.size()).sum();
        if entries.len() < count as usize || bytes > UPDATE_BYTES_MAX {
            return Ok(Vec::new());
        }
        // A subscriber keeps only the values and the replies of the messages that it has. So it lacks those that have
        // arrived before their message (`VAL-10`).
        let threads = Threads::new(&*view)?;
        for (_, entry) in &entries {
            let hash = entry.hash();
            if has_values_by(&*view, SubjectId::of_message(hash), after)?
                || threads.has_begun_by(Thread(hash), after)?
            {
                return Ok(Vec::new());
            }
        }
        Ok(entries.into_iter().map(|(_, entry)| entry).collect())
    }

    fn update(&mut self, after: Lsn, to: &Advance, due: Due) -> Result<Message, ViewError> {
        let mut entries = if let Some(entries) = to.read_after(after) {
            entries.to_vec()
        } else {
            let entries = self.entries(after, to.position)?;
            to.read.get_or_init(|| (after, entries.clone()));
            entries
        };
        self.state = State::At(to.position);
        let end = to.end.clone();
        if due == Due::News && !self.interest.is_home {
            let hashes = entries.iter().map(WireEntry::hash).collect();
            return Ok(Message::Listing(Listing { end, hashes }));
        }
        let bytes: usize = entries.iter().map(WireEntry::size).sum();
        if !self.interest.is_shown && bytes > UNSHOWN_UPDATE_BYTES_MAX {
            entries.clear();
        }
        self.unsent = entries.into();
        let entries = u32::try_from(self.unsent.len()).expect("an update has few entries");
        Ok(Message::Update(Update { end, entries }))
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        match message {
            Message::Subscribe(after) => {
                self.state = State::At(after);
                self.due = Due::Entries;
            }
            Message::Notice(notice @ (Notice::Interest(_) | Notice::Ephemeral { .. })) => {
                notice.check()?;
                if let Notice::Interest(interest) = notice {
                    self.interest = interest;
                }
                self.heard = Some(notice);
            }
            other => return Err(Fault::unexpected(other.name(), "serving a log")),
        }
        Ok(())
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over(Some(end));
        }
    }
}

impl Session for SubscriptionProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        if !self.is_over()
            && let Err(fault) = self.on_message(message)
        {
            self.fault(fault, now);
        }
    }

    fn advance(&mut self, to: Arc<Advance>) {
        // Listings are delayed, so the subscriber may be further already.
        if self
            .latest
            .as_ref()
            .is_none_or(|latest| latest.position <= to.position)
        {
            self.latest = Some(to);
            self.due = self.due.max(Due::News);
        }
    }

    fn notify(&mut self, notice: Notice) {
        self.notices.push(notice);
    }

    fn may_block(&self) -> bool {
        match (&self.state, &self.latest) {
            (State::At(after), Some(to)) => *after < to.position && to.read_after(*after).is_none(),
            _ => false,
        }
    }

    fn stream_moved(&mut self, _bytes: Moved, now: Instant) {
        self.last_progress = now;
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        match why {
            Interruption::Closed => self.end(ProviderEnd::Answered),
            why => self.end(why.into()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let is_waiting = match self.state {
            State::AwaitingPosition => true,
            State::At(_) => !self.unsent.is_empty(),
            State::Over(_) => false,
        };
        is_waiting.then(|| self.last_progress.after(PEER_SILENT))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        if let Some(notice) = self.heard.take() {
            return Some(SessionOutput::Notice(notice));
        }
        let State::Over(end) = &mut self.state else {
            return None;
        };
        end.take().map(SessionOutput::ProviderEnded)
    }

    fn has_output(&self) -> bool {
        self.heard.is_some() || matches!(self.state, State::Over(Some(_)))
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        let State::At(after) = self.state else {
            return None;
        };
        self.last_progress = now;
        if let Some(batch) = take_batch(&mut self.unsent) {
            return Some(Message::Entries(batch));
        }
        let to = self.latest.clone()?;
        let due = std::mem::replace(&mut self.due, Due::Nothing);
        if due == Due::Nothing {
            return self.notices.pop().map(Message::Notice);
        }
        match self.update(after, &to, due) {
            Ok(message) => Some(message),
            Err(error) => {
                self.fault(error.into(), now);
                None
            }
        }
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over(_))
    }
}

impl std::fmt::Debug for SubscriptionProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SubscriptionProvider({:?})", self.topic)
    }
}
