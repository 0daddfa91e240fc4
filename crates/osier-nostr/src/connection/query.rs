//! `REQ` and `CLOSE`: stored events, then live ones, without gaps or duplicates.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{Duration, Instant};

use super::{Commit, Connection, Frame, Now, Output, Page, ScanEnd, send};
use crate::{
    event::Event,
    filter::{Filter, FilterInvalid},
    groups,
    kind::EventKind,
    limit,
    message::{Refusal, RelayMessage, Target},
    nip::{
        nip17::Access,
        nip40,
        nip67::{Hints, ScanSummary, Withheld},
    },
    reason::{Prefix, Reason},
    subscription::{Generation, SubscriptionId},
};

#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) generation: Generation,
    pub(super) id: SubscriptionId,
    // `["EVENT","id",`
    head: Arc<str>,
    pub(super) weight: usize,
    /// All filters, if only some are scanned. The snapshot is newer than the request, so an event
    /// committed in between still has to be sent if it only matches a `limit: 0` filter.
    mixed: Option<Arc<[Filter]>>,
    /// All filters, if each names a group. A change to those groups can forbid them.
    of_groups: Option<Arc<[Filter]>>,
    state: SubscriptionState,
}

#[derive(Debug)]
enum SubscriptionState {
    Scanning(Box<Scanning>),
    /// `EOSE` has been sent, for a snapshot that ends with this commit.
    Live {
        after: Commit,
    },
}

#[derive(Debug)]
struct Scanning {
    started_at: Instant,
    /// Live events that wait for `EOSE`, in arrival order.
    buffered: Vec<(Event, Option<Commit>)>,
    buffered_bytes: usize,
    /// A filter has `limit: 0`, so its stored events are not read.
    unread: bool,
    withheld: Withheld,
}

/// A gated request sent before `AUTH`. Some clients, such as Damus, never repeat a refused one.
#[derive(Debug)]
pub(super) struct Deferred {
    filters: Vec<Filter>,
    pub(super) weight: usize,
}

impl Connection {
    /// Opens a subscription, replacing one with the same id (`NOS-217`).
    pub(super) fn req(
        &mut self,
        now: Now,
        id: SubscriptionId,
        filters: Vec<Filter>,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        self.close(&id, out);
        let refuse = |reason| Target::Request(id.clone()).refuse(reason);
        if self.open_subscriptions() >= self.settings.subscriptions_max {
            let sentence = "too many subscriptions are open";
            return Err(refuse(Reason::new(Prefix::RateLimited, sentence)));
        }
        let filters = self.skip_disabled_searches(filters).map_err(refuse)?;
        let weight = self.weigh(&filters).map_err(refuse)?;
        let access = Access::of_any(filters.iter().map(|filter| self.viewer.access(filter)));
        match (access.refusal(), &mut self.deferred) {
            (None, _) => self.subscribe(now, id, filters, weight, out),
            (Some(_), Some(deferred)) => {
                deferred.insert(id, Deferred { filters, weight });
                out.push(Output::StartAuthGrace);
            }
            (Some(reason), None) => return Err(refuse(reason)),
        }
        Ok(())
    }

    /// While search is off, a request is refused only if all its filters search (`NOS-50`).
    fn skip_disabled_searches(&self, mut filters: Vec<Filter>) -> Result<Vec<Filter>, Reason> {
        let is_disabled = |filter: &Filter| !self.settings.search && filter.search().is_some();
        if filters.iter().all(is_disabled) {
            return Err(FilterInvalid::Search.reason());
        }
        for filter in filters.iter_mut().filter(|filter| is_disabled(filter)) {
            // Matches nothing and counts as unread, which rules out `finish`.
            *filter = Filter::default().with_ids([]).with_limit(Some(0));
        }
        Ok(filters)
    }

    /// Serves or refuses the deferred requests. Later ones are decided at once (`NOS-222`).
    pub(super) fn end_auth_grace(&mut self, now: Now, out: &mut Vec<Output>) {
        for (id, request) in self.deferred.take().unwrap_or_default() {
            if let Err(refusal) = self.req(now, id, request.filters, out) {
                self.refuse(refusal, out);
            }
        }
    }

    pub(super) fn open_subscriptions(&self) -> usize {
        self.subscriptions.len() + self.deferred.as_ref().map_or(0, BTreeMap::len)
    }

    fn subscribe(
        &mut self,
        now: Now,
        id: SubscriptionId,
        filters: Vec<Filter>,
        weight: usize,
        out: &mut Vec<Output>,
    ) {
        let withheld = Withheld::new(
            &self.viewer,
            filters.iter().filter(|filter| is_scanned(filter)),
        );
        // Subscribe to forbidden filters too: the client may authenticate later, and each live
        // event is checked for visibility (`NOS-209`).
        let live: Arc<[Filter]> = filters.iter().cloned().collect();
        let filters: Arc<[Filter]> = filters
            .into_iter()
            .filter(|filter| self.viewer.access(filter) != Access::AuthRequired)
            .collect();
        let generation = self.next_generation();
        let unread = !filters.iter().all(is_scanned);
        let pages: Vec<Page> = filters
            .iter()
            .filter(|filter| is_scanned(filter) && !filter.matches_nothing())
            .map(|filter| self.page(filter))
            .collect();
        let subscription = Subscription {
            generation,
            head: format!("[\"EVENT\",{},", id.to_json()).into(),
            id,
            weight,
            mixed: (unread && !pages.is_empty()).then_some(filters),
            of_groups: (self.settings.groups && live.iter().all(groups::names_groups))
                .then(|| Arc::clone(&live)),
            state: SubscriptionState::Scanning(Box::new(Scanning {
                started_at: now.instant,
                buffered: Vec::new(),
                buffered_bytes: 0,
                unread,
                withheld,
            })),
        };
        self.subscriptions.push(subscription);
        // Subscribing comes before the snapshot, so no event falls between the two. One that is in
        // both is recognised by its commit, in `live`.
        out.push(Output::Subscribe {
            generation,
            filters: live,
        });
        // Skip the scan if no filter asks for stored events (`NOS-203`).
        let viewer = self.viewer.clone();
        out.push(if pages.is_empty() {
            Output::Mark { generation }
        } else {
            Output::Scan {
                generation,
                pages,
                viewer,
            }
        });
    }

    /// The page of stored events that answers a filter (`NOS-202`).
    fn page(&self, filter: &Filter) -> Page {
        // A client that lists ids after a reconciliation has no time by which it could page.
        let listed = filter.ids().map_or(0, <[_]>::len) as u64;
        let cap = listed.clamp(
            self.settings.page_events_max,
            self.settings.extended_page_events_max,
        );
        // A client that pages at our advertised maximum could otherwise never get past a second
        // with more events than that: `more` would lead it to the same page forever.
        let limit = filter
            .limit()
            .filter(|limit| *limit < cap || filter.until().is_none());
        let asked = limit.unwrap_or(u64::MAX);
        // The scan itself knows only the hard bound on finishing a second.
        let extended = self.settings.extended_page_events_max;
        let limit = if extended < limit::PAGE_EVENTS_HARD_MAX {
            Some(asked.min(extended))
        } else {
            limit
        };
        Page {
            filter: filter.clone().with_limit(limit),
            events_max: cap.min(asked),
            whole_second: cap < asked,
        }
    }

    /// Ends a subscription without a reply. Unknown ids are ignored.
    pub(super) fn close(&mut self, id: &SubscriptionId, out: &mut Vec<Output>) {
        if let Some(deferred) = &mut self.deferred {
            deferred.remove(id);
        }
        if let Some(at) = self.subscriptions.iter().position(|open| open.id == *id) {
            let generation = self.subscriptions.remove(at).generation;
            out.push(Output::Stop { generation });
        }
    }

    /// Sends a stored event. Visibility is checked again as a last defence against leaks.
    pub(super) fn stored(&mut self, generation: Generation, event: &Event, out: &mut Vec<Output>) {
        let Some(subscription) = find(&mut self.subscriptions, generation) else {
            return;
        };
        if let SubscriptionState::Scanning(scan) = &mut subscription.state
            && self.viewer.sees(event)
        {
            scan.withheld.sent(&event.id());
            out.push(Output::Send(subscription.frame(event)));
        }
    }

    /// Sends `EOSE`, then the live events buffered during the scan (`NOS-40`).
    pub(super) fn scan_ended(
        &mut self,
        now: Now,
        generation: Generation,
        end: ScanEnd,
        out: &mut Vec<Output>,
    ) {
        let (drained, more, synced, gaps, after) = match end {
            ScanEnd::Done {
                drained,
                more,
                synced,
                gaps,
                commit,
            } => (drained, more, synced, gaps, commit),
            ScanEnd::Failed(reason) => return self.end(generation, reason, out),
        };
        let Some(subscription) = find(&mut self.subscriptions, generation) else {
            return;
        };
        let SubscriptionState::Scanning(scan) = &mut subscription.state else {
            return;
        };
        let mut hints = Hints::default();
        if self.settings.hints {
            hints = Hints::decide(ScanSummary {
                // A `limit: 0` filter was not read, so stored matches of it may exist.
                drained: drained && !scan.unread,
                more,
                withheld: scan.withheld.is_possible(),
                challenged: self.is_challenged,
                synced: synced || !self.settings.finish_needs_sync,
                gaps,
            });
        }
        let buffered = std::mem::take(&mut scan.buffered);
        subscription.state = SubscriptionState::Live { after };
        let id = subscription.id.clone();
        send(&RelayMessage::Eose { id, hints }, out);
        // These go through `live` again, because only now is the snapshot's commit known.
        for (event, commit) in buffered {
            self.live(now, generation, &event, commit, out);
        }
    }

    /// Sends a live event, or buffers it until `EOSE`.
    pub(super) fn live(
        &mut self,
        now: Now,
        generation: Generation,
        event: &Event,
        commit: Option<Commit>,
        out: &mut Vec<Output>,
    ) {
        let Some(subscription) = find(&mut self.subscriptions, generation) else {
            return;
        };
        // Checked at the time of sending: the event may have expired in a queue, and the client may
        // have lost access since the event was matched.
        let shown = event.kind() != EventKind::AUTH && !nip40::is_expired(event, now.wall);
        if !shown || !self.viewer.sees(event) {
            return;
        }
        let mixed = subscription.mixed.as_ref();
        match &mut subscription.state {
            // A late notification of an event that the scan has covered.
            SubscriptionState::Live { after }
                if commit.is_some_and(|commit| commit <= *after)
                    && mixed.is_none_or(|filters| matches_scanned(filters, event)) => {}
            SubscriptionState::Live { .. } => out.push(Output::Send(subscription.frame(event))),
            SubscriptionState::Scanning(scan)
                if scan.buffered.len() < limit::BUFFERED_EVENTS_MAX
                    && scan.buffered_bytes < limit::BUFFERED_BYTES_MAX =>
            {
                scan.buffered_bytes += event.json().len();
                scan.buffered.push((event.clone(), commit));
            }
            // The buffer is full. Ending the subscription is better than a silent gap.
            SubscriptionState::Scanning(_) => self.lagged(generation, out),
        }
    }

    /// Ends a subscription that lost events, so that the client can resubscribe (`NOS-40`).
    pub(super) fn lagged(&mut self, generation: Generation, out: &mut Vec<Output>) {
        let sentence = "events came faster than they could be sent; subscribe again";
        self.end(generation, Reason::new(Prefix::Error, sentence), out);
    }

    /// Ends the subscriptions that would now be refused, such as a removed member's (`GRP-209`).
    pub(super) fn close_forbidden(&mut self, out: &mut Vec<Output>) {
        let mut forbidden = Vec::new();
        for subscription in &self.subscriptions {
            let filters = subscription.of_groups.iter().flat_map(|all| all.iter());
            let access = Access::of_any(filters.map(|filter| self.viewer.access(filter)));
            forbidden.extend(
                access
                    .refusal()
                    .map(|reason| (subscription.generation, reason)),
            );
        }
        for (generation, reason) in forbidden {
            self.end(generation, reason, out);
        }
    }

    /// Ends scans that have held their snapshot for too long (`NOS-47`).
    pub(super) fn expire_scans(&mut self, now: Now, out: &mut Vec<Output>) {
        let max_age = Duration::from_millis(limit::SNAPSHOT_MS);
        let is_old = |subscription: &Subscription| match &subscription.state {
            SubscriptionState::Scanning(scan) => now.instant.since(scan.started_at) >= max_age,
            SubscriptionState::Live { .. } => false,
        };
        let old = self
            .subscriptions
            .iter()
            .filter(|subscription| is_old(subscription));
        for generation in old
            .map(|subscription| subscription.generation)
            .collect::<Vec<_>>()
        {
            let sentence = "the stored events were not read in time; ask for fewer at once";
            self.end(generation, Reason::new(Prefix::Error, sentence), out);
        }
    }

    /// Ends a subscription with `CLOSED`.
    fn end(&mut self, generation: Generation, reason: Reason, out: &mut Vec<Output>) {
        if let Some(subscription) = find(&mut self.subscriptions, generation) {
            let request = Target::Request(subscription.id.clone());
            self.refuse(request.refuse(reason), out);
        }
    }
}

fn find(subscriptions: &mut [Subscription], generation: Generation) -> Option<&mut Subscription> {
    let at = subscriptions
        .binary_search_by_key(&generation, |subscription| subscription.generation)
        .ok()?;
    subscriptions.get_mut(at)
}

/// Whether the filter asks for stored events (`NOS-203`).
fn is_scanned(filter: &Filter) -> bool {
    filter.limit() != Some(0)
}

/// Whether the event matches a filter that is scanned.
fn matches_scanned(filters: &[Filter], event: &Event) -> bool {
    let mut read = filters.iter().filter(|filter| is_scanned(filter));
    read.any(|filter| filter.matches(event))
}

impl Subscription {
    fn frame(&self, event: &Event) -> Frame {
        Frame::Event {
            head: Arc::clone(&self.head),
            json: event.shared_json(),
        }
    }
}
