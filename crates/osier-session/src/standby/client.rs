//! The light node's side: verifies the marker, and then checks each cache against what its provider last said.

use std::collections::BTreeMap;

use osier_core::{Instant, KeyCache, RecordHash, SessionId, Signed, Timestamp};
use osier_view::Summary;

use super::{Place, Standby, StandbyMarker, StandbyOrder, Tag, TopicDigest, standby_session};
use crate::{
    channel::Channel,
    client::ClientConfig,
    fault::{Fault, Violation},
    liveness::Moved,
    message::{Hello, Message},
    output::{ClientEnd, SessionOutput},
    refresh::{Digest, rehearse},
    session::{Interruption, Session},
    version::RequestKind,
};

/// Reports [`SessionOutput::AtPlace`] for each topic: the outputs of a refresh, [`SessionOutput::Recalled`], or first the one and
/// then the other.
pub struct StandbyClient {
    config: ClientConfig,
    /// The topics of which nothing has been reported.
    unchecked: BTreeMap<Place, StandbyOrder>,
    places: usize,
    state: State,
    channel: Channel,
}

enum State {
    Asked,
    /// Nothing is due. The connection shows whether the archive is still there.
    Answered(SessionId, Timestamp),
    Over,
}

impl StandbyOrder {
    fn digest(&self) -> TopicDigest {
        let records = self.refresh.goal.map(|goal| goal.records);
        TopicDigest::of(&self.last.1, records.unwrap_or(Digest::of_hashes(&[])))
    }
}

impl StandbyClient {
    /// `config` is that of any of the topics, whose secret the `Hello` proves.
    pub fn new(
        config: ClientConfig,
        roster: Option<RecordHash>,
        orders: Vec<StandbyOrder>,
        now: Instant,
    ) -> Self {
        let hello = Hello {
            versions: vec![RequestKind::Standby.number()],
            ..config.request(Summary::empty())
        };
        let nodes = (config.me, config.provider);
        let tag =
            |order: &StandbyOrder| Tag::new(&order.keys, nodes, config.request, order.digest());
        let tags = orders.iter().map(tag).collect();
        let mut channel = Channel::new(now);
        channel.send(Message::Hello(hello), now);
        channel.send(Message::Standby(Standby { roster, tags }), now);
        Self {
            config,
            places: orders.len(),
            unchecked: (0..).zip(orders).collect(),
            state: State::Asked,
            channel,
        }
    }

    fn on_message(&mut self, message: Message) -> Result<(), Fault> {
        match (&self.state, message) {
            (State::Over, _) => Ok(()),
            (_, Message::Refuse(refuse)) if refuse.request == self.config.request => {
                self.end(ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                });
                Ok(())
            }
            (State::Asked, Message::StandbyMarker(signed)) => Ok(self.on_marker(signed)?),
            (State::Answered(..), Message::Recall(place)) => Ok(self.recall(place)?),
            (_, other) => Err(Fault::unexpected(other.name(), "keeping topics on standby")),
        }
    }

    fn on_marker(&mut self, signed: Signed<StandbyMarker>) -> Result<(), Violation> {
        let marker = self.config.open(signed, &mut KeyCache::new())?;
        self.config
            .check_request(marker.requester, marker.request)?;
        if !marker.recalled.is_sorted_by(|one, next| one < next) {
            return Err(Violation::StandbyForm);
        }
        for place in marker.recalled {
            self.recall(place)?;
        }
        let digests = self.unchecked.values().map(StandbyOrder::digest);
        if marker.digest != TopicDigest::of_all(digests) {
            return Err(Violation::MarkerSnapshot);
        }
        self.state = State::Answered(marker.session, marker.time);
        Ok(())
    }

    fn recall(&mut self, place: Place) -> Result<(), Violation> {
        if usize::from(place) >= self.places {
            return Err(Violation::StandbyForm);
        }
        self.unchecked.remove(&place);
        self.report(place, SessionOutput::Recalled);
        Ok(())
    }

    fn report(&mut self, place: Place, output: SessionOutput) {
        self.channel
            .push(SessionOutput::AtPlace(place, Box::new(output)));
    }

    fn end(&mut self, end: ClientEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

impl Session for StandbyClient {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message) {
            self.fault(fault, now);
        }
    }

    /// Checks one cache.
    fn work(&mut self, now: Instant) -> bool {
        let State::Answered(session, time) = self.state else {
            return false;
        };
        let Some((place, order)) = self.unchecked.pop_first() else {
            return false;
        };
        let session = standby_session(session, place);
        // The refresh that follows a recall reports a store that cannot be read.
        let outputs = rehearse(&self.config, order, (session, time), now).unwrap_or(None);
        for output in outputs.unwrap_or_else(|| vec![SessionOutput::Recalled]) {
            self.report(place, output);
        }
        true
    }

    fn has_work(&self) -> bool {
        matches!(self.state, State::Answered(..)) && !self.unchecked.is_empty()
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        self.end(why.into());
    }

    fn deadline(&self) -> Option<Instant> {
        matches!(self.state, State::Asked).then(|| self.channel.liveness.timeout_at(true))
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

impl std::fmt::Debug for StandbyClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StandbyClient({:?})", self.config)
    }
}
