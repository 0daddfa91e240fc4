//! Sends events to a relay and collects its answers (`NOS-241`).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use osier_nostr::{
    ClientMessage, Event, EventId, EventKind, Filter, Hidden, Letter, Page, Prefix, Reason,
    RelayMessage, UnverifiedEvent, groups, nip::nip70,
};
use osier_nostr_db::{Budget, Hit};

use super::{MirrorError, Result, Transfer, TransferReport, reason_text, request};
use crate::limit;

const ACTION: &str = "to accept events";

impl Transfer<'_> {
    pub(super) async fn push(&mut self, ids: &[EventId]) -> Result<()> {
        for ids in ids.chunks(limit::MIRROR_IN_FLIGHT_MAX) {
            let mut events = self.events(ids)?;
            let gate = &self.mirror.index.db().settings().gate;
            if self.guards_groups && gate.hosted_elsewhere().is_possible() {
                for event in events.extract_if(.., |event| groups::is_group_event(event)) {
                    self.report.reason(
                        event.id(),
                        "left out: relay.groups is off, so its group may be private",
                    );
                }
            }
            let loaded = events.len();
            events.retain(|event| nip70::check(event, self.viewer.keys()).is_ok());
            self.report.protected += (loaded - events.len()) as u64;
            self.report.sent += events.len() as u64;
            let is_large =
                |event: &mut Event| event.json().len() > limit::MIRROR_SHARED_EVENT_BYTES_MAX;
            let large: Vec<Event> = events.extract_if(.., is_large).collect();
            self.send(events).await?;
            for event in large {
                self.send_large(event).await?;
            }
        }
        Ok(())
    }

    /// strfry hangs up on a message over its limit (`NOS-240`). That is told from an accident by a
    /// second try.
    async fn send_large(&mut self, event: Event) -> Result<()> {
        let size = event.json().len();
        if size < self.too_large {
            for _ in 0..2 {
                match self.send(vec![event.clone()]).await {
                    Err(MirrorError::Lost { .. }) => self.reconnect().await?,
                    sent => return sent,
                }
            }
            self.too_large = size;
        }
        self.report.rejected += 1;
        let why = format!(
            "it has {size} bytes, and the relay closes the connection on an event of that size"
        );
        self.report.reason(event.id(), &why);
        Ok(())
    }

    /// Without negentropy: looks each batch up before sending it, so that an interrupted push
    /// resumes. Unlike paging, the cost does not grow with the size of the relay.
    pub(super) async fn push_missing(&mut self, mut ids: &[EventId]) -> Result<()> {
        while !ids.is_empty() {
            let (batch, rest) = ids.split_at(ids.len().min(limit::MIRROR_IDS));
            match self.not_served(batch).await {
                Ok(missing) => self.push(&missing).await?,
                // A relay may accept events that it does not let us read.
                Err(error @ (MirrorError::Refused { .. } | MirrorError::Silent { .. })) => {
                    self.report
                        .reason("sending without a check for duplicates", &error.to_string());
                    return self.push(ids).await;
                }
                Err(error) => return Err(error),
            }
            ids = rest;
        }
        Ok(())
    }

    async fn not_served(&mut self, ids: &[EventId]) -> Result<Vec<EventId>> {
        let mut missing = ids.to_vec();
        // A relay may cap its answer, so ask again for the rest.
        while !missing.is_empty() {
            let filter = Filter::default().with_ids(missing.iter().copied());
            let mut page = request::Page::default();
            self.link
                .read("to look up events", &filter, &mut page)
                .await?;
            if page.events.is_empty() {
                break;
            }
            let served: BTreeSet<_> = page
                .events
                .iter()
                .map(UnverifiedEvent::claimed_id)
                .collect();
            missing.retain(|id| !served.contains(id));
        }
        Ok(missing)
    }

    /// Loads the events that are still visible, releasing the snapshot before any network wait.
    fn events(&self, ids: &[EventId]) -> Result<Vec<Event>> {
        tokio::task::block_in_place(|| {
            let view = self.mirror.index.view()?;
            let now = self.now();
            let mut events = Vec::new();
            for id in ids {
                events.extend(view.get(id, &self.viewer, now)?);
            }
            Ok(events)
        })
    }

    /// Sends our deletion requests for events that the relay still has. Without them the two sides
    /// would differ forever (`NG-05`).
    pub(super) async fn push_deletions(&mut self, remote: &[EventId]) -> Result<()> {
        let deletions = || Filter::default().with_kinds([EventKind::DELETION]);
        let mut found = BTreeSet::new();
        for ids in remote.chunks(limit::MIRROR_IDS) {
            let ids = ids.iter().map(EventId::to_string);
            found.extend(self.local_ids(deletions().with_tag(Letter::E, ids))?);
        }
        let addresses: Vec<_> = self.report.deleted.iter().cloned().collect();
        for addresses in addresses.chunks(limit::MIRROR_IDS) {
            found.extend(self.local_ids(deletions().with_tag(Letter::A, addresses.to_vec()))?);
        }
        self.push(&Vec::from_iter(found)).await
    }

    /// Matching ids, newest first. Only ids, so that a slow relay pins no snapshot or bodies.
    pub(super) fn local_ids(&self, filter: Filter) -> Result<Vec<EventId>> {
        let page = Page {
            events_max: filter.limit().unwrap_or(u64::MAX),
            filter,
            whole_second: false,
        };
        tokio::task::block_in_place(|| {
            let view = self.mirror.index.view()?;
            let mut scan = view.scan(vec![page], &self.viewer, self.now());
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
    async fn send(&mut self, events: Vec<Event>) -> Result<()> {
        let mut left = events;
        let mut wait = limit::MIRROR_BACKOFF;
        let mut tries = 0;
        loop {
            let before = left.len();
            let rate_limited = self.send_once(left).await?;
            if rate_limited.len() < before {
                wait = limit::MIRROR_BACKOFF;
                tries = 0;
            }
            if rate_limited.is_empty() || tries == limit::MIRROR_RETRIES_MAX {
                for (event, reason) in rate_limited {
                    record_answer(event.id(), false, &reason, &mut self.report);
                }
                return Ok(());
            }
            self.link.sleep(ACTION, wait).await?;
            wait *= 2;
            tries += 1;
            left = rate_limited.into_iter().map(|(event, _)| event).collect();
        }
    }

    /// Returns the rate-limited events.
    async fn send_once(&mut self, events: Vec<Event>) -> Result<Vec<(Event, Reason)>> {
        let mut waiting: BTreeMap<EventId, Event> = BTreeMap::new();
        for event in events {
            self.link
                .send(ACTION, &ClientMessage::Event(event.clone().into()))
                .await?;
            waiting.insert(event.id(), event);
        }
        let mut rate_limited = Vec::new();
        let mut asked_again = BTreeSet::new();
        let mut notice = String::new();
        let mut until = Instant::now() + self.link.patience;
        while !waiting.is_empty() {
            // Unrelated messages do not extend the deadline (`NOS-72`).
            let left = until.saturating_duration_since(Instant::now());
            let (id, accepted, reason) = match self.link.next(ACTION, left).await? {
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
                None => return Err(self.link.silent(ACTION, &notice)),
            };
            let Some(event) = waiting.remove(&id) else {
                continue;
            };
            until = Instant::now() + self.link.patience;
            let refused = if accepted { None } else { reason.prefix() };
            let needs_auth = refused == Some(Prefix::AuthRequired) && asked_again.insert(id);
            if needs_auth && let Some(challenge) = self.link.usable_challenge() {
                self.link.authenticate(ACTION, &challenge).await?;
                until = Instant::now() + self.link.patience;
                self.link
                    .send(ACTION, &ClientMessage::Event(event.clone().into()))
                    .await?;
                waiting.insert(id, event);
            } else if refused == Some(Prefix::RateLimited) {
                rate_limited.push((event, reason));
            } else {
                record_answer(id, accepted, &reason, &mut self.report);
            }
        }
        Ok(rate_limited)
    }
}

fn record_answer(id: EventId, accepted: bool, reason: &Reason, report: &mut TransferReport) {
    match (accepted, reason.prefix()) {
        (true, Some(Prefix::Duplicate)) => {}
        (true, _) => report.taken += 1,
        (false, _) => {
            report.needless += u64::from(is_needless(reason));
            report.rejected += 1;
            report.reason(id, &reason_text(reason));
        }
    }
}

/// Whether the relay would not show the event anyway. The two prefixes are strfry's.
fn is_needless(reason: &Reason) -> bool {
    reason.prefix() == Some(Prefix::Duplicate)
        || ["replaced:", "deleted:"]
            .iter()
            .any(|prefix| reason.text().starts_with(prefix))
        || [Hidden::Deleted, Hidden::Replaced]
            .iter()
            .any(|hidden| hidden.reason() == *reason)
}
