//! NIP-67, hints at `EOSE`: <https://github.com/nostr-protocol/nips/blob/master/67.md>.
//!
//! The hints are `finish`, `more` and `auth`.

use std::collections::BTreeSet;

use super::nip17::Viewer;
use crate::{escape, filter::Filter, key::EventId};

/// A relay's statement about stored events that it has not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Hints {
    /// Every visible match has been sent.
    pub finish: bool,
    /// There are more matches.
    pub more: bool,
    /// Authenticating might reveal more.
    pub auth: bool,
}

/// The inputs to [`Hints::decide`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "five facts that do not depend on each other"
)]
pub struct ScanSummary {
    /// Every filter was read to its end.
    pub drained: bool,
    /// The look-ahead found more than was sent.
    pub more: bool,
    /// Gated matches may have been withheld from this viewer.
    pub withheld: bool,
    /// A challenge was sent, so the client can authenticate.
    pub challenged: bool,
    /// Every served topic is complete, or the settings don't require it.
    pub synced: bool,
    pub gaps: Gaps,
}

/// Reasons why the relay knows that it cannot show all matches, even if its topics are complete
/// (`NOS-61`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Gaps {
    /// An import is filling a served topic.
    pub is_importing: bool,
    /// A filter can match events of a group that was recorded under another relay key, or
    /// events that are held back.
    pub hides_group_events: bool,
    /// A filter names an ephemeral kind of which an event was dropped before its time.
    pub has_lost_ephemeral: bool,
}

impl Gaps {
    const fn is_any(self) -> bool {
        self.is_importing || self.hides_group_events || self.has_lost_ephemeral
    }
}

/// What authenticating could add to a result. Depends only on the request and on the events sent,
/// so it reveals nothing about gated ones (`NOS-60`).
#[derive(Debug)]
pub(crate) enum Withheld {
    Anything,
    Only(BTreeSet<EventId>),
}

impl Withheld {
    pub(crate) fn new<'a>(viewer: &Viewer, filters: impl Iterator<Item = &'a Filter>) -> Self {
        let mut unsent = BTreeSet::new();
        // An authenticated client that followed the hint would only get it again.
        for filter in filters.filter(|filter| viewer.is_anonymous() && viewer.may_miss(filter)) {
            match filter.ids() {
                Some(ids) => unsent.extend(ids),
                None => return Self::Anything,
            }
        }
        Self::Only(unsent)
    }

    pub(crate) fn sent(&mut self, id: &EventId) {
        if let Self::Only(unsent) = self {
            unsent.remove(id);
        }
    }

    pub(crate) fn is_possible(&self) -> bool {
        !matches!(self, Self::Only(unsent) if unsent.is_empty())
    }
}

impl Hints {
    /// Sets only the hints that are certain (`NOS-60`).
    pub const fn decide(scan: ScanSummary) -> Self {
        let auth = scan.withheld && scan.challenged;
        // `finish` needs two things: all stored matches were sent, and the store has all matches.
        // Withheld events are allowed only together with `auth`, which tells the client of them.
        let has_sent_all = scan.drained && !scan.more && (!scan.withheld || auth);
        let holds_all = scan.synced && !scan.gaps.is_any();
        Self {
            finish: has_sent_all && holds_all,
            more: scan.more,
            auth,
        }
    }

    /// The third element of `EOSE`, or `None` without hints (`NOS-60`).
    pub fn to_json(self) -> Option<String> {
        let hints = [
            ("finish", self.finish),
            ("more", self.more),
            ("auth", self.auth),
        ];
        let set: Vec<&str> = hints
            .iter()
            .filter(|(_, set)| *set)
            .map(|(name, _)| *name)
            .collect();
        let mut out = String::new();
        escape::push_list(&mut out, set.iter().copied(), escape::push_string);
        (!set.is_empty()).then_some(out)
    }

    /// Sets a hint by name, ignoring unknown ones (`NOS-72`).
    pub fn read(&mut self, hint: &str) {
        match hint {
            "finish" => self.finish = true,
            "more" => self.more = true,
            "auth" => self.auth = true,
            _ => {}
        }
    }

    /// Whether the client has everything: `finish`, and no hint that contradicts it (`NOS-72`).
    pub const fn is_complete(self) -> bool {
        self.finish && !self.more && !self.auth
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-60, NOS-61: the whole table.
    #[test]
    fn finish_requires_every_condition() {
        for bits in 0..=u8::MAX {
            let bit = |n: u8| bits & (1 << n) != 0;
            let scan = ScanSummary {
                drained: bit(0),
                more: bit(1),
                withheld: bit(2),
                challenged: bit(3),
                synced: bit(4),
                gaps: Gaps {
                    is_importing: bit(5),
                    hides_group_events: bit(6),
                    has_lost_ephemeral: bit(7),
                },
            };
            let hints = Hints::decide(scan);
            let silent = scan.withheld && !scan.challenged;
            assert_eq!(
                hints.finish,
                bit(0) && !bit(1) && bit(4) && !silent && !bit(5) && !bit(6) && !bit(7),
                "{scan:?}"
            );
            assert_eq!(hints.more, scan.more);
            assert_eq!(hints.auth, scan.withheld && scan.challenged);
            assert!(!scan.withheld || !hints.is_complete(), "{scan:?}");
        }
    }

    #[test]
    fn an_empty_list_is_never_written() {
        assert_eq!(Hints::default().to_json(), None);
        let both = Hints {
            finish: true,
            auth: true,
            more: false,
        };
        assert_eq!(both.to_json().as_deref(), Some(r#"["finish","auth"]"#));
    }
}
