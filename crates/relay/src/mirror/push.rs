//! Sends events to a relay and collects its answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use osier_eventdb::{Budget, Hit};
use osier_nostr::{
    ClientMessage, Event, EventId, EventKind, Filter, Letter, Page, Prefix, Reason, RelayMessage,
    nip::nip17::Viewer,
};

use super::{Link, Mirror, MirrorError, Mirrored, reason_text};
use crate::limit;

const ACTION: &str = "to take events";

impl Mirror {
    pub(super) async fn push(
        &self,
        link: &mut Link,
        ids: &[EventId],
        viewer: &Viewer,
        report: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        for ids in ids.chunks(limit::MIRROR_IN_FLIGHT_MAX) {
            let events = self.events(ids, viewer)?;
            self.send(link, events, report).await?;
        }
        Ok(())
    }

    /// Loads the events that are still visible, releasing the snapshot before any network wait.
    fn events(&self, ids: &[EventId], viewer: &Viewer) -> Result<Vec<Event>, MirrorError> {
        tokio::task::block_in_place(|| {
            let (view, now) = (self.index.view()?, self.clock.now().wall);
            let mut events = Vec::new();
            for id in ids {
                events.extend(view.get(id, viewer, now)?);
            }
            Ok(events)
        })
    }

    /// Our deletion requests for events that the relay still has. Without them the two sides would
    /// differ forever (`NG-05`).
    pub(super) fn deletions_of(
        &self,
        there: &[EventId],
        viewer: &Viewer,
    ) -> Result<Vec<EventId>, MirrorError> {
        let mut ids = there.iter().map(EventId::to_string);
        self.deletions_naming(Letter::E, &mut ids, viewer)
    }

    /// The same for requests that name the address of an event which the relay still has.
    pub(super) fn deletions_at(
        &self,
        addresses: &BTreeSet<String>,
        viewer: &Viewer,
    ) -> Result<Vec<EventId>, MirrorError> {
        self.deletions_naming(Letter::A, &mut addresses.iter().cloned(), viewer)
    }

    fn deletions_naming(
        &self,
        letter: Letter,
        values: &mut dyn Iterator<Item = String>,
        viewer: &Viewer,
    ) -> Result<Vec<EventId>, MirrorError> {
        let mut found = BTreeSet::new();
        loop {
            let some: Vec<String> = (&mut *values).take(limit::MIRROR_IDS).collect();
            if some.is_empty() {
                return Ok(found.into_iter().collect());
            }
            let filter = Filter::default().with_kinds([EventKind::DELETION]);
            found.extend(self.ids(filter.with_tag(letter, some), viewer)?);
        }
    }

    pub(super) async fn push_all(
        &self,
        link: &mut Link,
        filter: &Filter,
        viewer: &Viewer,
        report: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        let ids = self.ids(filter.clone(), viewer)?;
        self.push(link, &ids, viewer, report).await
    }

    /// Matching ids, newest first. Only ids, so that a slow relay pins no snapshot or bodies.
    fn ids(&self, filter: Filter, viewer: &Viewer) -> Result<Vec<EventId>, MirrorError> {
        let page = Page {
            events_max: filter.limit().unwrap_or(u64::MAX),
            filter,
            whole_second: false,
        };
        tokio::task::block_in_place(|| {
            let view = self.index.view()?;
            let mut scan = view.scan(vec![page], viewer, self.clock.now().wall);
            let mut ids = Vec::new();
            loop {
                let chunk = scan.next(Budget::default())?;
                ids.extend(chunk.events.iter().map(Hit::id));
                if chunk.end.is_some() {
                    return Ok(ids);
                }
            }
        })
    }

    /// Sends events, retrying rate-limited ones with backoff.
    async fn send(
        &self,
        link: &mut Link,
        events: Vec<Event>,
        report: &mut Mirrored,
    ) -> Result<(), MirrorError> {
        report.sent += events.len() as u64;
        let (mut left, mut wait, mut tries) = (events, limit::MIRROR_BACKOFF, 0);
        loop {
            let before = left.len();
            let rate_limited = self.send_once(link, left, report).await?;
            if rate_limited.len() < before {
                (wait, tries) = (limit::MIRROR_BACKOFF, 0);
            }
            if rate_limited.is_empty() || tries == limit::MIRROR_RETRIES_MAX {
                for (event, reason) in rate_limited {
                    record_answer(event.id(), false, &reason, report);
                }
                return Ok(());
            }
            link.sleep(ACTION, wait).await?;
            (wait, tries) = (wait * 2, tries + 1);
            left = rate_limited.into_iter().map(|(event, _)| event).collect();
        }
    }

    /// Returns the rate-limited events.
    async fn send_once(
        &self,
        link: &mut Link,
        events: Vec<Event>,
        report: &mut Mirrored,
    ) -> Result<Vec<(Event, Reason)>, MirrorError> {
        let mut waiting: BTreeMap<EventId, Event> = BTreeMap::new();
        for event in events {
            link.send(ACTION, &ClientMessage::Event(event.clone().into()))
                .await?;
            waiting.insert(event.id(), event);
        }
        let mut rate_limited = Vec::new();
        let mut asked_again = BTreeSet::new();
        let mut notice = String::new();
        let mut until = Instant::now() + link.patience();
        while !waiting.is_empty() {
            // Unrelated messages do not extend the deadline (`NOS-72`).
            let left = until.saturating_duration_since(Instant::now());
            let (id, accepted, reason) = match link.next(ACTION, left).await? {
                Some(RelayMessage::Ok {
                    id,
                    accepted,
                    reason,
                }) => (id, accepted, reason),
                Some(RelayMessage::Notice(reason)) => {
                    notice = reason_text(&reason);
                    continue;
                }
                Some(_) => continue,
                None => return Err(link.silent(ACTION, &notice)),
            };
            let Some(event) = waiting.remove(&id) else {
                continue;
            };
            until = Instant::now() + link.patience();
            let refused = reason.prefix().filter(|_| !accepted);
            let needs_auth = refused == Some(Prefix::AuthRequired) && asked_again.insert(id);
            if let Some(challenge) = link.usable_challenge().filter(|_| needs_auth) {
                link.authenticate(ACTION, &challenge).await?;
                until = Instant::now() + link.patience();
                link.send(ACTION, &ClientMessage::Event(event.clone().into()))
                    .await?;
                waiting.insert(id, event);
            } else if refused == Some(Prefix::RateLimited) {
                rate_limited.push((event, reason));
            } else {
                record_answer(id, accepted, &reason, report);
            }
        }
        Ok(rate_limited)
    }
}

fn record_answer(id: EventId, accepted: bool, reason: &Reason, report: &mut Mirrored) {
    match (accepted, reason.prefix()) {
        (true, Some(Prefix::Duplicate)) => {}
        (true, _) => report.taken += 1,
        (false, _) => {
            report.rejected += 1;
            report.reason(id, &reason_text(reason));
        }
    }
}
