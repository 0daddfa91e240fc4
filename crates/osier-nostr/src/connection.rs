//! The state machine of one client connection: frames and results in, frames and work out.
//!
//! ```text
//!  EVENT  -> Verify -> Append (or Broadcast) -> OK          OK only once it is durable
//!  AUTH   -> Verify -> OK                                   several keys add up
//!  REQ    -> Subscribe, Scan -> EVENT ... EOSE, EVENT ...   live ones wait for EOSE
//!  COUNT  -> Count -> COUNT
//!  NEG-*  -> NegOpen, NegFrame -> NEG-MSG ...               ends by NEG-CLOSE, fault or idleness
//! ```
//!
//! Each request gets a [`Generation`] that its results carry, so late results of a closed or
//! replaced request can be dropped (`NOS-217`).

mod access;
mod count;
mod input;
mod negentropy;
mod output;
mod publish;
mod query;
mod settings;

use std::{collections::BTreeMap, mem::take, sync::Arc};

pub use input::{Commit, Forwarding, Input, Now, Published, Purpose, ScanEnd};
use osier_core::{Instant, TokenBucket};
pub use output::{AnswerKind, Frame, Output, Page};
pub use settings::{Quotas, Settings};

use self::{
    count::PendingCount,
    query::{Deferred, Subscription},
};
use crate::{
    audience::Audience,
    filter::Filter,
    key::EventId,
    limit,
    message::{ClientMessage, Refusal, RelayMessage, Target},
    moderation::Lists,
    nip::nip17::Viewer,
    reason::{Prefix, Reason},
    subscription::{ConnectionId, Generation, RequestKey, SubscriptionId},
};

#[derive(Debug)]
pub struct Connection {
    id: ConnectionId,
    settings: Arc<Settings>,
    challenge: Box<str>,
    is_challenged: bool,
    viewer: Viewer,
    audience: Audience,
    may_read: bool,
    // `REQ`s that the read policy refuses unless an `AUTH` arrives within the grace period.
    held: BTreeMap<SubscriptionId, Vec<Filter>>,
    // The same for `NEG-OPEN`, also where the gate refuses it.
    held_sessions: BTreeMap<SubscriptionId, (Filter, Vec<u8>)>,
    last_generation: Generation,
    // Open `REQ`s, by rising generation. Most connections have few, and the smallest B-tree has room for eleven.
    subscriptions: Vec<Subscription>,
    // Gated `REQ`s that wait for `AUTH`. `None` once the grace period is over.
    deferred: Option<BTreeMap<SubscriptionId, Deferred>>,
    counts: BTreeMap<Generation, PendingCount>,
    sessions: BTreeMap<Generation, Session>,
    // Events that have no OK yet.
    unanswered: usize,
    // The `AUTH` events among them. Later input waits for these.
    authenticating: Vec<EventId>,
    // The per-minute request quota.
    requests: TokenBucket,
}

/// A negentropy session. Session ids and subscription ids are separate namespaces.
#[derive(Debug)]
struct Session {
    id: SubscriptionId,
    // See `Filter::weight`.
    weight: usize,
    opened_at: Instant,
    progress_at: Instant,
    // A client frame is waiting for our reply.
    is_busy: bool,
}

impl Connection {
    /// Opens a connection. `challenge` must be random and unique to it (`NOS-220`).
    pub fn open(
        id: ConnectionId,
        settings: Arc<Settings>,
        challenge: &str,
        out: &mut Vec<Output>,
    ) -> Self {
        let challenge: Box<str> = challenge.chars().take(limit::CHALLENGE_CHARS_MAX).collect();
        let mut connection = Self {
            id,
            viewer: Viewer::new(settings.gate.clone()),
            audience: Audience::Everyone,
            may_read: settings.read == Audience::Everyone,
            held: BTreeMap::new(),
            settings,
            challenge,
            is_challenged: false,
            held_sessions: BTreeMap::new(),
            last_generation: Generation(0),
            subscriptions: Vec::with_capacity(1),
            deferred: Some(BTreeMap::new()),
            counts: BTreeMap::new(),
            sessions: BTreeMap::new(),
            unanswered: 0,
            authenticating: Vec::new(),
            requests: TokenBucket::default(),
        };
        if connection.settings.challenge_delay() == Some(0) {
            connection.send_challenge(out);
        }
        connection
    }

    fn send_challenge(&mut self, out: &mut Vec<Output>) {
        if std::mem::replace(&mut self.is_challenged, true) {
            return;
        }
        let challenge = self.challenge.clone();
        send(&RelayMessage::Auth { challenge }, out);
    }

    /// Replaces all settings but the gate. [`Input::Audience`] applies them to open requests.
    pub fn override_settings(&mut self, settings: Arc<Settings>) {
        self.settings = settings;
    }

    /// Replaces the bans. [`Input::Audience`] applies them to open requests.
    pub fn set_lists(&mut self, lists: Arc<Lists>) {
        self.viewer.set_lists(lists);
    }

    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    pub fn id(&self) -> ConnectionId {
        self.id
    }

    pub fn viewer(&self) -> &Viewer {
        &self.viewer
    }

    /// Identifies a request across all connections.
    pub fn key(&self, generation: Generation) -> RequestKey {
        RequestKey {
            connection: self.id,
            generation,
        }
    }

    /// Whether the driver should read more frames (`NOS-47`). Reading pauses while too many events
    /// await their `OK`, and during an `AUTH` check, on which the next request may depend.
    pub fn wants_input(&self) -> bool {
        self.authenticating.is_empty() && self.unanswered < limit::UNANSWERED_EVENTS_MAX / 2
    }

    /// How many subscriptions, counts and sessions are open.
    pub fn open_requests(&self) -> usize {
        self.open_subscriptions() + self.held.len() + self.counts.len() + self.open_sessions()
    }

    pub fn handle(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let earlier = out.len();
        self.dispatch(now, input, out);
        if !self.is_challenged && out.iter().skip(earlier).any(Output::needs_auth) {
            // The challenge has to precede the refusal.
            let mut answers = out.split_off(earlier);
            self.send_challenge(out);
            out.append(&mut answers);
        }
    }

    fn dispatch(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Text(text) => {
                let result =
                    ClientMessage::parse(text).and_then(|message| self.message(now, message, out));
                if let Err(refusal) = result {
                    self.refuse(refusal, out);
                }
            }
            Input::Binary => {
                let sentence = "expected a text message, not a binary one";
                self.refuse(Refusal::new(Target::Frame, Prefix::Invalid, sentence), out);
            }
            Input::Verified {
                purpose,
                id,
                outcome,
            } => self.verified(now, purpose, id, outcome, out),
            Input::Published { id, outcome } => self.published(id, outcome, out),
            Input::Stored { generation, event } => self.stored(generation, event, out),
            Input::ScanEnded { generation, end } => self.scan_ended(now, generation, end, out),
            Input::Live {
                generation,
                event,
                commit,
            } => self.live(now, generation, event, commit, out),
            Input::Lagged { generation } => self.lagged(generation, out),
            Input::Counted {
                generation,
                outcome,
            } => self.counted(generation, outcome, out),
            Input::NegAnswered {
                generation,
                outcome,
            } => self.neg_answered(now, generation, outcome, out),
            Input::Silent => self.send_challenge(out),
            Input::AuthGraceEnded => {
                self.end_auth_grace(now, out);
                self.release_held(now, out);
            }
            Input::Audience(audience) => self.set_audience(now, audience, out),
            Input::GroupsChanged => self.close_forbidden(out),
            Input::Tick => {
                self.expire_scans(now, out);
                self.expire_counts(now, out);
                self.expire_sessions(now, out);
            }
            Input::Gone => self.stop_all(out),
        }
    }

    fn message(
        &mut self,
        now: Now,
        message: ClientMessage,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        if let Some(target) = message.read_request() {
            if !self.take_request_token(now) {
                let sentence = "too many requests in a minute; see NIP-11";
                return Err(Refusal::new(target, Prefix::RateLimited, sentence));
            }
            let max = self.settings.subscription_id_chars_max;
            if let Target::Request(id) | Target::Negentropy(id) = &target
                && id.as_str().chars().count() > max
            {
                let sentence = format!("a subscription id has 1 to {max} characters");
                return Err(Refusal::new(target, Prefix::Invalid, &sentence));
            }
            if matches!(message, ClientMessage::Count { .. }) {
                self.check_read().map_err(|reason| target.refuse(reason))?;
            }
        }
        if self.settings.challenges_at_once && !self.is_challenged && self.seeks_gated(&message) {
            self.send_challenge(out);
        }
        match message {
            ClientMessage::Event(event) => self.verify(Purpose::Publish, event, out),
            ClientMessage::Auth(event) => self.verify(Purpose::Authenticate, event, out),
            ClientMessage::Req { id, filters } => self.req_if_allowed(now, id, filters, out)?,
            ClientMessage::Close { id } => self.end_all(&id, out),
            ClientMessage::Count { id, filters } => self.count(now, id, filters, out)?,
            ClientMessage::NegOpen { id, filter, frame } => {
                self.neg_open(now, id, filter, frame, out)?;
            }
            ClientMessage::NegMsg { id, frame } => self.neg_msg(id, frame, out)?,
            ClientMessage::NegClose { id } => self.neg_close(&id, out),
        }
        Ok(())
    }

    fn seeks_gated(&self, message: &ClientMessage) -> bool {
        match message {
            ClientMessage::Req { filters, .. } | ClientMessage::Count { filters, .. } => {
                filters.iter().any(|filter| self.viewer.seeks_gated(filter))
            }
            ClientMessage::NegOpen { filter, .. } => self.viewer.seeks_gated(filter),
            _ => false,
        }
    }

    /// Sends a refusal and ends everything open under its id, because clients treat `CLOSED` and
    /// `NEG-ERR` as final (`NOS-217`).
    fn refuse(&mut self, refusal: Refusal, out: &mut Vec<Output>) {
        match &refusal.target {
            Target::Request(id) => self.end_all(id, out),
            Target::Negentropy(id) => self.neg_close(id, out),
            Target::Event(_) | Target::BadId(_) | Target::Frame => {}
        }
        send(&refusal.into_message(), out);
    }

    /// Ends the subscription and the counts under an id.
    fn end_all(&mut self, id: &SubscriptionId, out: &mut Vec<Output>) {
        self.held.remove(id);
        self.close(id, out);
        self.stop_counts(id, out);
    }

    /// Returns the weight of new filters, unless there are too many or they would exceed the
    /// connection's budget (`NOS-47`).
    fn weigh(&self, filters: &[Filter]) -> Result<usize, Reason> {
        if filters.len() > self.settings.filters_max {
            let sentence = format!("more than {} filters", self.settings.filters_max);
            return Err(Reason::new(Prefix::Invalid, &sentence));
        }
        let max = self.settings.filter_values_max;
        if filters.iter().any(|filter| value_count(filter) > max) {
            let sentence = format!("a filter has more than {max} values");
            return Err(Reason::new(Prefix::Invalid, &sentence));
        }
        let deferred = self
            .deferred
            .iter()
            .flatten()
            .map(|(_, request)| request.weight);
        let subscriptions = self
            .subscriptions
            .iter()
            .map(|subscription| subscription.weight);
        let counts = self.counts.values().map(|count| count.weight);
        let sessions = self.sessions.values().map(|session| session.weight);
        let open: usize = subscriptions
            .chain(deferred)
            .chain(self.held.values().flatten().map(Filter::weight))
            .chain(
                self.held_sessions
                    .values()
                    .map(|(filter, _)| filter.weight()),
            )
            .chain(counts)
            .chain(sessions)
            .sum();
        let weight = filters.iter().map(Filter::weight).sum();
        if open + weight > self.settings.open_values_max {
            let sentence = "the filters of your open requests have too many values; close some";
            return Err(Reason::new(Prefix::RateLimited, sentence));
        }
        Ok(weight)
    }

    /// Charges one request to the quota (`NOS-47`). Returns false if it is exhausted.
    fn take_request_token(&mut self, now: Now) -> bool {
        let rate = self.settings.quotas.requests.map(Quotas::rate);
        rate.is_none_or(|rate| self.requests.take(rate, now.instant))
    }

    fn next_generation(&mut self) -> Generation {
        self.last_generation.0 += 1;
        self.last_generation
    }

    fn stop_all(&mut self, out: &mut Vec<Output>) {
        let open = take(&mut self.subscriptions)
            .into_iter()
            .map(|subscription| subscription.generation)
            .chain(take(&mut self.counts).into_keys())
            .chain(take(&mut self.sessions).into_keys());
        out.extend(open.map(|generation| Output::Stop { generation }));
        self.held.clear();
        self.held_sessions.clear();
        self.deferred = None;
    }
}

fn value_count(filter: &Filter) -> usize {
    let tags: usize = filter.tags().iter().map(|tag| tag.values().len()).sum();
    tags + filter.ids().unwrap_or_default().len()
        + filter.authors().unwrap_or_default().len()
        + filter.kinds().unwrap_or_default().len()
}

fn send(message: &RelayMessage, out: &mut Vec<Output>) {
    let text = message.to_json();
    let kind = AnswerKind::of(message);
    out.push(Output::Send(match kind {
        Some(kind) => Frame::Answer { text, kind },
        None => Frame::Text(text),
    }));
}

#[cfg(test)]
mod tests {
    use osier_core::Duration;

    use super::*;
    use crate::{connection::AnswerKind, time::Seconds};

    fn at(ms: u64) -> Now {
        Now {
            wall: Seconds::ZERO,
            instant: Instant::START.after(Duration::from_millis(ms)),
        }
    }

    /// The refusals among what a connection says to a frame.
    fn refusals(connection: &mut Connection, now: Now, text: &str) -> Vec<(String, AnswerKind)> {
        let mut out = Vec::new();
        connection.handle(now, Input::Text(text), &mut out);
        let said = out.into_iter().filter_map(|output| match output {
            Output::Send(Frame::Answer { text, kind }) => Some((text, kind)),
            _ => None,
        });
        said.collect()
    }

    /// NOS-47: requests of all three kinds share one bound; what is refused carries its id, and
    /// closing and publishing cost nothing.
    #[test]
    fn requests_of_a_connection_are_bounded_in_a_minute() {
        let settings = Settings {
            quotas: Quotas {
                requests: Some(3),
                ..Quotas::default()
            },
            ..Settings::default()
        };
        let mut out = Vec::new();
        let mut connection =
            Connection::open(ConnectionId(1), Arc::new(settings), "challenge", &mut out);
        let asks = [
            (r#"["REQ","a",{"kinds":[1]}]"#, r#"["CLOSED","a","#),
            (r#"["COUNT","b",{"kinds":[1]}]"#, r#"["CLOSED","b","#),
            (r#"["NEG-OPEN","c",{},"6100000200"]"#, r#"["NEG-ERR","c","#),
        ];
        for (ask, _) in asks {
            assert_eq!(refusals(&mut connection, at(5), ask), []);
        }
        assert_eq!(connection.open_requests(), 3);
        for (ask, refused) in asks {
            let [(text, kind)] = &refusals(&mut connection, at(6), ask)[..] else {
                panic!("one answer to {ask}");
            };
            assert!(text.starts_with(refused), "{text}");
            assert_eq!(*kind, AnswerKind::RequestRefused(Prefix::RateLimited));
        }
        // What is refused ends what was open under its id (NOS-217).
        assert_eq!(connection.open_requests(), 0);
        assert_eq!(refusals(&mut connection, at(7), r#"["CLOSE","a"]"#), []);
        let next = at(20_006);
        assert_eq!(refusals(&mut connection, next, asks[0].0), []);
        assert_eq!(refusals(&mut connection, next, asks[0].0).len(), 1);
    }
}
