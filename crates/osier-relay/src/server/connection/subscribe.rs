//! Starts a subscription with the events that no scan finds: invites and kept ephemeral events.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use osier_nostr::{Event, Filter, Generation, Input, Reason, ScanEnd, nip::nip43};
use osier_nostr_db::{Admission, EventDbError};
use tokio::task::block_in_place;

use super::Connection;
use crate::{limit, query::scan::index_failure};

/// Why a request did not get all kept events that match (`NOS-60`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortfall {
    Unread,
    More,
    /// Events that may have matched are no longer kept, although their time is not up.
    Lost,
}

impl Shortfall {
    pub(super) fn add_to(self, end: &mut ScanEnd) {
        let ScanEnd::Done {
            drained,
            more,
            gaps,
            ..
        } = end
        else {
            return;
        };
        match self {
            Self::Unread => *drained = false,
            Self::More => {
                *drained = false;
                *more = true;
            }
            Self::Lost => gaps.has_lost_ephemeral = true,
        }
    }
}

impl Connection {
    pub(super) fn subscribe(&mut self, generation: Generation, filters: &[Filter]) {
        self.live.push(generation);
        let key = self.machine.key(generation);
        let sent = if self.machine.settings().has_members() && nip43::asks_for_invite(filters) {
            self.send_invite(generation)
        } else if filters.iter().any(asks_for_kept) {
            let kept = self.relay.ephemeral.subscribe(key, filters);
            let mut asking = filters.iter().filter(|filter| asks_for_kept(filter));
            if asking.any(|filter| self.relay.ephemeral.has_lost(filter)) {
                self.shortfalls.insert(generation, Shortfall::Lost);
            }
            let sent = block_in_place(|| self.send_kept(generation, filters, &kept));
            sent.map_err(|error| index_failure(&error))
        } else {
            return self.relay.hub.subscribe(key, filters);
        };
        if let Err(reason) = sent {
            let end = ScanEnd::Failed(reason);
            self.handle_input(Input::ScanEnded { generation, end });
        }
    }

    fn send_invite(&mut self, generation: Generation) -> Result<(), Reason> {
        let keys = self.machine.viewer().keys().iter().copied();
        let sponsor = keys.max_by_key(|key| self.relay.audience(key));
        let event = &self
            .relay
            .new_invite(sponsor)?
            .event(self.relay.signer.key()?);
        self.handle_input(Input::Stored { generation, event });
        Ok(())
    }

    /// A filter that also names stored kinds gets its ephemeral events after `EOSE`, which keeps
    /// the order and the limit of its page (`ACC-5`).
    fn send_kept(
        &mut self,
        generation: Generation,
        filters: &[Filter],
        kept: &[Arc<Event>],
    ) -> Result<(), EventDbError> {
        let mut filters: Vec<_> = filters
            .iter()
            .filter(|filter| asks_for_kept(filter))
            .collect();
        if filters.len() > limit::EPHEMERAL_FILTERS_MAX && !kept.is_empty() {
            filters.truncate(limit::EPHEMERAL_FILTERS_MAX);
            self.shortfalls.insert(generation, Shortfall::Unread);
        }
        let view = self.relay.index.view()?;
        let now = self.relay.clock.now().wall;
        let order = |event: &Event| (Reverse(event.created_at()), event.id());
        let mut chosen = BTreeMap::new();
        for filter in filters {
            let is_page = filter
                .kinds()
                .unwrap_or_default()
                .iter()
                .all(|kind| kind.is_ephemeral());
            let mut room = filter
                .limit()
                .unwrap_or(u64::MAX)
                .min(self.machine.settings().page_events_max);
            let viewer = self.machine.viewer();
            let mut matches: Vec<_> = kept
                .iter()
                .filter(|event| filter.matches(event) && viewer.sees(event))
                .collect();
            matches.sort_unstable_by_key(|event| order(event));
            for event in matches {
                // It may have been deleted or banned, or have expired, since it arrived.
                if view.admit(event, now)? != Admission::New
                    || self.relay.index.lists().refusal(event).is_some()
                {
                    continue;
                }
                if room == 0 {
                    self.shortfalls.insert(
                        generation,
                        if is_page {
                            Shortfall::More
                        } else {
                            Shortfall::Unread
                        },
                    );
                    break;
                }
                room -= 1;
                let (_, is_in_page) = chosen.entry(order(event)).or_insert((event, false));
                *is_in_page |= is_page;
            }
        }
        for (event, is_page) in chosen.into_values() {
            self.handle_input(if is_page {
                Input::Stored { generation, event }
            } else {
                Input::Live {
                    generation,
                    event,
                    commit: None,
                }
            });
        }
        Ok(())
    }
}

/// Broad filters do not: a client that reads history has no use for stale typing indicators.
fn asks_for_kept(filter: &Filter) -> bool {
    let kinds = filter.kinds().unwrap_or_default();
    filter.limit() != Some(0) && kinds.iter().any(|kind| kind.is_ephemeral())
}
