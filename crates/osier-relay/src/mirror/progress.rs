//! Remembers which time ranges of a relay have been read (`NOS-243`).

use osier_nostr::{Coverage, EventKind, Filter, Seconds, Span, nip::nip42::RelayUrl};
use osier_nostr_db::{CoverageKey, EventDbError, EventIndex};

use super::{Target, TransferOptions};
use crate::limit;

/// Part of every key. Coverage saved without it is ignored, because it may include unread events:
/// backdated gift wraps, or the history of a relay that ignores `until`.
const VERSION: u32 = 2;

/// Coverage for one relay, filter and target. It includes only complete, durable ranges.
#[derive(Debug)]
pub(super) struct Progress {
    index: EventIndex,
    /// One key per kind, so that filters with overlapping kinds share coverage.
    keys: Vec<CoverageKey>,
    covered: Coverage,
    within: Span,
    /// Events dated after this may still reach the relay.
    settled: Seconds,
    /// How much earlier than that a new matching event may be dated on purpose.
    backdating_s: u64,
}

impl Progress {
    pub(super) fn open(
        index: &EventIndex,
        target: &Target,
        options: &TransferOptions,
        now: Seconds,
    ) -> Result<Self, EventDbError> {
        let who = options.key.as_ref().map(osier_nostr::EventKey::pubkey);
        let url = RelayUrl::parse(&options.url);
        let url = url.as_ref().map_or(&*options.url, RelayUrl::as_str);
        let topics: Vec<_> = target.topics().map(osier::Topic::id).collect();
        let logs = index.logs(&topics)?;
        // A run that skipped events held in other topics has not filled this one.
        let source = format!("{VERSION} {} {url}", target.filled.is_some());
        let key = |filter: &Filter| CoverageKey::new(&source, &logs, filter, who);
        let keys: Vec<CoverageKey> = each_kind(&options.filter).iter().map(key).collect();
        let mut covered = Coverage::none();
        if !options.again && options.filter.limit().is_none() {
            let mut of_kinds = Coverage::none();
            of_kinds.add(Span::ALL);
            for key in &keys {
                of_kinds = of_kinds.both(&index.coverage(*key)?);
            }
            let of_all = key(&options.filter.clone().of_any_kind());
            covered = index.coverage(of_all)?.either(&of_kinds);
        }
        let since = options.filter.since();
        let until = options.filter.until();
        let since = since.unwrap_or(Seconds::ZERO);
        let until = until.unwrap_or(Seconds::MAX);
        Ok(Self {
            index: index.clone(),
            keys: match options.filter.limit() {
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
            backdating_s: if options.filter.reaches(EventKind::GIFT_WRAP) {
                limit::GIFT_WRAP_BACKDATING_S
            } else {
                0
            },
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
    pub(super) fn cover(&self, span: Option<Span>) -> Result<(), EventDbError> {
        let latest = self.settled.before(self.backdating_s);
        match span.and_then(|span| Span::between(span.since, span.until.min(latest))) {
            Some(span) if !self.keys.is_empty() => {
                tokio::task::block_in_place(|| self.index.cover(&self.keys, span))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn stop_saving(&mut self) {
        self.keys.clear();
    }

    pub(super) fn cover_all(&self) -> Result<(), EventDbError> {
        self.cover(Some(self.within))
    }
}

fn each_kind(filter: &Filter) -> Vec<Filter> {
    match filter.kinds() {
        Some(kinds) if kinds.len() <= limit::MIRROR_KINDS_MAX => {
            let one = |kind: &EventKind| filter.clone().with_kinds([*kind]);
            kinds.iter().map(one).collect()
        }
        _ => vec![filter.clone()],
    }
}
