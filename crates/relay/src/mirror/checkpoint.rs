//! Remembers which time ranges of a relay have been read (`NOS-72`).

use osier_eventdb::{CoveredKey, EventDbError, EventIndex};
use osier_nostr::{Coverage, Filter, Seconds, Span, nip::nip42::RelayUrl};

use super::{Order, Target};
use crate::limit;

/// Coverage for one relay, filter and target. It includes only complete, durable ranges.
#[derive(Debug)]
pub(super) struct Checkpoint {
    index: EventIndex,
    /// One key per kind, so that filters with overlapping kinds share coverage.
    keys: Vec<CoveredKey>,
    covered: Coverage,
    within: Span,
    /// Events dated after this may still reach the relay.
    settled: Seconds,
}

impl Checkpoint {
    pub(super) fn open(
        index: &EventIndex,
        target: &Target,
        order: &Order,
        now: Seconds,
    ) -> Result<Self, EventDbError> {
        let who = order.key.as_ref().map(osier_nostr::EventKey::pubkey);
        let url = RelayUrl::parse(&order.url);
        let url = url.as_ref().map_or(&*order.url, RelayUrl::as_str);
        let topics: Vec<_> = target.topics().map(osier::Topic::id).collect();
        let logs = index.logs(&topics)?;
        let key = |filter: &Filter| CoveredKey::new(url, &logs, filter, who);
        let keys: Vec<CoveredKey> = each_kind(&order.filter).iter().map(key).collect();
        let mut covered = Coverage::none();
        if !order.again && order.filter.limit().is_none() {
            let mut of_kinds = Coverage::none();
            of_kinds.add(Span::ALL);
            for key in &keys {
                of_kinds = of_kinds.both(&index.coverage(*key)?);
            }
            let of_all = key(&order.filter.clone().of_any_kind());
            covered = index.coverage(of_all)?.either(&of_kinds);
        }
        let (since, until) = (order.filter.since(), order.filter.until());
        let (since, until) = (
            since.unwrap_or(Seconds::ZERO),
            until.unwrap_or(Seconds::MAX),
        );
        Ok(Self {
            index: index.clone(),
            keys: match order.filter.limit() {
                // A limited read covers nothing.
                Some(_) => Vec::new(),
                None => keys,
            },
            covered,
            // An empty range becomes one second.
            within: Span::between(since, until).unwrap_or(Span {
                since,
                until: since,
            }),
            settled: now.before(limit::MIRROR_OVERLAP_S),
        })
    }

    /// The ranges still to read, latest first.
    pub(super) fn gaps(&self) -> Vec<Span> {
        self.covered.gaps(self.within)
    }

    pub(super) fn settled(&self) -> Seconds {
        self.settled
    }

    pub(super) fn is_resumed(&self) -> bool {
        self.gaps() != [self.within]
    }

    /// Records that all matching events in `span` are durable here. Blocks on the disk.
    pub(super) fn cover(&self, span: Span) -> Result<(), EventDbError> {
        match Span::between(span.since, span.until.min(self.settled)) {
            Some(span) if !self.keys.is_empty() => {
                tokio::task::block_in_place(|| self.index.cover(&self.keys, span))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn cover_all(&self) -> Result<(), EventDbError> {
        self.cover(self.within)
    }
}

fn each_kind(filter: &Filter) -> Vec<Filter> {
    match filter.kinds() {
        Some(kinds) if kinds.len() <= limit::MIRROR_KINDS_MAX => {
            let one = |kind: &osier_nostr::EventKind| filter.clone().with_kinds([*kind]);
            kinds.iter().map(one).collect()
        }
        _ => vec![filter.clone()],
    }
}
