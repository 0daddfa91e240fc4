//! Plays a refresh through without its provider, which has said that nothing has changed (`LGT-23`).
//!
//! That says nothing of the cache, which may have missed entries, outgrown its share or lost text. So the client works out the
//! marker that it would get, and verifies it like any other.

use osier_core::{Completeness, Coverage, Instant, Role, SessionId, Timestamp};
use osier_view::{Summary, ViewError};

use super::{Incoming, RefreshClient, State};
use crate::{
    channel::Channel,
    client::{ClientConfig, TextRequest},
    fault::Fault,
    limit::STANDBY_GROWTH_MAX,
    output::SessionOutput,
    refresh::{RefreshMarker, Refreshed, inventory::Inventory, provider::compare},
    session::Session,
    standby::StandbyOrder,
};

/// Returns the outputs of the refresh, or `None` if that would send or store anything. `standby` is the configuration of the stream.
pub(crate) fn rehearse(
    standby: &ClientConfig,
    mut order: StandbyOrder,
    (session, time): (SessionId, Timestamp),
    now: Instant,
) -> Result<Option<Vec<SessionOutput>>, Fault> {
    let (signed, last) = order.last;
    if let Some(goal) = &mut order.refresh.goal {
        // The cache cannot say what lies below its floor.
        goal.may_deepen = false;
        // A few messages since the last trim are worth no refresh.
        goal.newest.entries = goal
            .whole
            .entries
            .min(STANDBY_GROWTH_MAX * goal.newest.entries);
        goal.newest.bytes = goal.whole.bytes.min(STANDBY_GROWTH_MAX * goal.newest.bytes);
    }
    let config = ClientConfig {
        topic: order.keys.topic(),
        keys: order.keys,
        token: None,
        source: standby.source.clone(),
        peers: Vec::new(),
        checkpoints: order.checkpoints,
        text: TextRequest::default(),
        ..*standby
    };
    let mut client = RefreshClient::new(config, order.refresh, now)?;
    let State::Asked(inventory) = std::mem::replace(&mut client.state, State::Changing) else {
        return Ok(None);
    };
    let summary = Summary {
        set: last.set,
        state: last.state,
        coverage: Coverage::Complete,
        ..client.view.summary()
    };
    let Some(marker) = client.expected_marker(&inventory, session, summary)? else {
        return Ok(None);
    };

    client.channel = Channel::new(now);
    client.report_start(&marker);
    client
        .channel
        .push(SessionOutput::Reaffirmed(signed.clone(), time));
    let incoming = Incoming {
        inventory: *inventory,
        marker,
        takes_audits: true,
        providers_time: Some(time),
        omits_store: client.omits_known_store(&signed),
        entries: Vec::new(),
        bytes: 0,
    };
    client.verify(Box::new(incoming), None, now)?;
    if !matches!(client.state, State::Storing(..)) {
        return Ok(None);
    }
    client.durable(0, true, now);
    let outputs: Vec<SessionOutput> = std::iter::from_fn(|| client.poll()).collect();
    let is_idle = |output: &SessionOutput| match output {
        SessionOutput::Send(_) => false,
        SessionOutput::Refreshed(refreshed) => refreshed.changes_nothing(),
        _ => true,
    };
    Ok(outputs.iter().all(is_idle).then_some(outputs))
}

impl RefreshClient {
    /// The marker of a provider whose set is `summary`, if it has just the cached entries from the floor on. Verifying the marker
    /// shows whether that can be so.
    fn expected_marker(
        &self,
        inventory: &Inventory,
        session: SessionId,
        summary: Summary,
    ) -> Result<Option<RefreshMarker>, ViewError> {
        let request = &inventory.request;
        let mut marker = RefreshMarker {
            topic: self.config.topic,
            session,
            requester: self.config.me,
            request: self.config.request,
            role: Role::Archive,
            summary,
            completeness: Completeness::Complete { away: Vec::new() },
            floor: request.floor,
            cached: None,
            differing: 0,
            entries: 0,
            own_last: inventory.own_last,
        };
        compare(&*self.view, request, &mut marker)?;
        // A provider may have erased an own entry below the floor without a change of its log.
        let may_miss_erasure = request.floor.is_some() && inventory.has_erasers();
        let is_unchanged = marker.differing == 0 && marker.floor == request.floor;
        Ok((is_unchanged && request.wanted.is_empty() && !may_miss_erasure).then_some(marker))
    }
}

impl Refreshed {
    fn changes_nothing(&self) -> bool {
        self.evicted.is_empty()
            && self.erased.is_empty()
            && self.own_evicted.is_empty()
            && self.uncached.is_none()
            && self.screen.is_none()
            && self.page.is_none()
            && !self.quarantine.changes_quarantine()
    }
}
