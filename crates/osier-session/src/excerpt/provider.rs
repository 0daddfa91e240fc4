//! The provider side of an excerpt: selects the messages from one snapshot, and signs their range.

use std::collections::{BTreeSet, VecDeque};

use osier_core::{Instant, RequestId, Signed, WireEntry};
use osier_view::{Token, View, ViewError};

use super::{
    ExcerptMarker, MessageSet,
    answer::Answer,
    query::{Counts, Findings, MessageFindings, Query, QueryEnd, QueryMarker},
    select::stored_entry,
    values,
    verify::{gaps, sum_of},
};
use crate::{
    channel::Channel,
    fault::{Fault, Violation},
    limit::{BATCH_BYTES_TARGET, EXCERPT_HOLES_MAX},
    liveness::Moved,
    message::{Hello, Message, Refuse},
    output::{ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::{Interruption, Session},
    successors::{self, without_items},
    transfer::take_batch,
    value::Subjects,
    version::RequestKind,
};

/// Serves one excerpt. Ends with [`ProviderEnd::Answered`] once the client has closed its side.
pub struct ExcerptProvider {
    config: ProviderConfig,
    request: RequestId,
    kind: RequestKind,
    /// Stands for the messages that the client has.
    token: Option<Token>,
    state: State,
    has_sent_successors: bool,
    channel: Channel,
}

enum State {
    AwaitingQuery,
    Sending {
        entries: VecDeque<WireEntry>,
        counts: VecDeque<Counts>,
        end: Box<Message>,
    },
    Sent,
    Over,
}

impl ExcerptProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            config,
            request: hello.request,
            kind: hello.kind().unwrap_or(RequestKind::Excerpt),
            token: hello.token.clone(),
            state: State::AwaitingQuery,
            has_sent_successors: false,
            channel: Channel::new(now),
        })
    }

    /// The snapshot is taken after the checkpoint was signed, and so holds all of it (`SES-208`).
    fn answer(&self, query: &Query) -> Result<State, ViewError> {
        let view = &*self.config.source.view(self.config.topic)?;
        let client = self.config.client;
        let mut entries = VecDeque::new();
        if query.with_grants() {
            for hash in &self.config.records {
                entries.extend(view.entry(hash)?);
            }
        }
        let mut answer = match query.extent() {
            Some(extent) => Answer::select(view, query.message_set(), extent)?,
            None => Answer::default(),
        };
        let subjects = values::select(view, (query, self.kind), &mut answer, client)?;
        let mut findings = Findings {
            session: self.config.session,
            summary: view.summary(),
            completeness: self.config.completeness.clone(),
            messages: None,
            values: subjects.as_ref().map(values::findings),
            unread: None,
        };
        let subjects = subjects.unwrap_or_default();
        if query.extent().is_some() {
            let found = (query.message_set(), &answer);
            findings.messages = Some(self.add_messages(view, found, &subjects, &mut entries)?);
        }
        entries.extend(values::all(&subjects).map(|value| value.entry().to_wire()));
        if let Query::Unread { query, .. } = query {
            findings.unread = Some(query.count(view, Some(self.config.store), client)?);
        }
        let counts = values::counts(&subjects);
        let end = Box::new(self.sign(query, findings, &counts));
        Ok(State::Sending {
            entries,
            counts: counts.into(),
            end,
        })
    }

    /// Adds the messages, and what accounts for the gaps in their chains unless `subjects` does.
    fn add_messages(
        &self,
        view: &dyn View,
        (set, answer): (MessageSet, &Answer),
        subjects: &Subjects,
        entries: &mut VecDeque<WireEntry>,
    ) -> Result<MessageFindings, ViewError> {
        if self.token.is_none() || self.token != answer.token() {
            entries.extend(answer.messages.values().map(|entry| entry.to_wire()));
        }
        let values = values::all(subjects);
        let sent: BTreeSet<_> = values.map(|value| value.entry().hash()).collect();
        let mut holes = Vec::new();
        for hash in gaps(set, &answer.messages).difference(&sent) {
            match stored_entry(view, hash)? {
                // The header alone shows that an entry is no message of the range.
                Some(entry) => entries.push_back(without_items(&entry)),
                None => holes.push(*hash),
            }
        }
        holes.truncate(EXCERPT_HOLES_MAX);
        Ok(MessageFindings {
            range: answer.range,
            sum: sum_of(&answer.messages),
            holes,
        })
    }

    fn sign(&self, query: &Query, findings: Findings, counts: &[Counts]) -> Message {
        let binding = (self.config.topic, self.config.client, self.request);
        if let Query::Messages(_) = query {
            let marker = ExcerptMarker::new(binding, findings);
            return Message::ExcerptEnd(Signed::sign(&self.config.me, &marker));
        }
        let marker = QueryMarker::new(binding, query, &findings, counts);
        let marker = Signed::sign(&self.config.me, &marker);
        Message::QueryEnd(Box::new(QueryEnd { findings, marker }))
    }

    fn on_query(&mut self, query: &Query, now: Instant) {
        if !query.is_well_formed() {
            return self.fault(Violation::QueryForm.into(), now);
        }
        match self.answer(query) {
            Ok(state) => {
                self.state = state;
                let mut checkpoints = self.config.checkpoints.take();
                // A whole space is counted at once, and these would be most of its traffic.
                if let (Query::Unread { .. }, Some(checkpoints)) = (query, &mut checkpoints) {
                    checkpoints.passed_on.clear();
                }
                self.channel
                    .send_checkpoints(checkpoints, RequestKind::Excerpt.number(), now);
            }
            Err(error) => {
                let refuse = Refuse::store_error(self.request);
                self.channel.send(Message::Refuse(refuse), now);
                self.fault(error.into(), now);
            }
        }
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ProviderEnded(end));
        }
    }
}

/// As many as suit one frame.
fn take_counts(counts: &mut VecDeque<Counts>) -> Vec<Counts> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    while let Some(next) = counts.pop_front_if(|_| bytes < BATCH_BYTES_TARGET) {
        bytes += next.size();
        batch.push(next);
    }
    batch
}

impl Session for ExcerptProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        match (&self.state, message) {
            (State::AwaitingQuery, Message::Extent(extent)) => {
                self.on_query(&Query::Messages(extent), now);
            }
            (State::AwaitingQuery, Message::Query(query)) => self.on_query(&query, now),
            (State::Sent, Message::Want(want)) if !self.has_sent_successors => {
                self.has_sent_successors = true;
                let view = self.config.source.view(self.config.topic);
                match view.and_then(|view| successors::answer(&*view, &want)) {
                    Ok(headers) => self.channel.send(headers, now),
                    Err(error) => self.fault(error.into(), now),
                }
            }
            (_, other) => self.fault(Fault::unexpected(other.name(), "serving an excerpt"), now),
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, now: Instant) {
        if let Some(refuse) = Refuse::if_displaced(self.request, &why).filter(|_| !self.is_over()) {
            self.channel.send(Message::Refuse(refuse), now);
        }
        match (why, &self.state) {
            // The last bytes may still be on their way over a slow link. A normal end lets them arrive.
            (Interruption::Closed | Interruption::Silent, State::Sent) => {
                self.end(ProviderEnd::Answered);
            }
            (why, _) => self.end(why.into()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        // The client says nothing while the answer arrives, and a slow link can hold up the next batch for long.
        let expects_message = !matches!(self.state, State::Sending { .. });
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(expects_message))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        let State::Sending {
            entries,
            counts,
            end,
        } = &mut self.state
        else {
            return None;
        };
        if self.channel.has_sends() {
            return None;
        }
        self.channel.liveness.on_message(false, now);
        if let Some(batch) = take_batch(entries) {
            return Some(Message::Entries(batch));
        }
        if !counts.is_empty() {
            return Some(Message::Counts(take_counts(counts)));
        }
        let end = Message::clone(end);
        self.state = State::Sent;
        Some(end)
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for ExcerptProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ExcerptProvider({:?})", self.config)
    }
}
