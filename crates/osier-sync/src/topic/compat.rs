//! What this node does differently for a peer of an earlier release.
//!
//! A provider shows its release by the requests that it refuses. That is forgotten when it goes out of reach, because it
//! may come back upgraded.

use osier_core::{Completeness, Currency, NodeId, Timestamp, TopicId};
use osier_policy::Heard;
use osier_session::{
    Evidence, Hello, Members, Query, RequestKind, ValueQuery, WIRE_VERSION_1, WIRE_VERSION_2,
    limit::QUERY_MEMBERS_MAX,
};

use crate::timeline::Scope;

/// The latest release that a peer may be running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Release {
    /// It has only sessions, and no checkpoints.
    V0_1,
    /// It has excerpts of messages too.
    V0_2,
    /// It looks up values too, but only by device.
    V0_3,
    Current,
}

/// The connected providers of earlier releases.
#[derive(Debug, Default)]
pub(super) struct Releases(Vec<(NodeId, Release)>);

impl Releases {
    pub(super) fn of(&self, node: NodeId) -> Release {
        let known = self.0.iter().find(|(known, _)| *known == node);
        known.map_or(Release::Current, |(_, release)| *release)
    }

    /// A provider has refused a request that every release after `release` knows.
    pub(super) fn note_at_most(&mut self, node: NodeId, release: Release) {
        let release = self.of(node).min(release);
        self.0.retain(|(known, _)| *known != node);
        self.0.push((node, release));
    }

    pub(super) fn without_excerpts(&self) -> impl Iterator<Item = &NodeId> {
        self.0
            .iter()
            .filter(|(_, release)| !release.has_excerpts())
            .map(|(node, _)| node)
    }

    pub(super) fn retain(&mut self, is_connected: impl Fn(&NodeId) -> bool) {
        self.0.retain(|(node, _)| is_connected(node));
    }

    pub(super) fn assert_invariants(&self, is_connected: impl Fn(&NodeId) -> bool) {
        for (node, _) in &self.0 {
            assert!(
                is_connected(node),
                "a provider's release is forgotten when it goes"
            );
        }
    }
}

impl Release {
    pub(super) const LAST_WITHOUT_SUBSCRIPTIONS: Self = Self::V0_2;

    /// For the kinds of request that timelines make.
    pub(super) const fn last_without(kind: RequestKind) -> Self {
        match kind {
            RequestKind::Excerpt => Self::V0_1,
            RequestKind::Query => Self::V0_2,
            _ => Self::V0_3,
        }
    }

    /// Without them, a timeline rests on the sessions.
    pub(super) fn has_excerpts(self) -> bool {
        self > Self::V0_1
    }

    /// Without them, excerpts are polled.
    pub(super) fn has_subscriptions(self) -> bool {
        self > Self::LAST_WITHOUT_SUBSCRIPTIONS
    }

    /// The part of a query that it understands. Messages without their values are shown without a proof (`VAL-11`).
    pub(super) fn narrow(
        self,
        mut query: Query,
        members: &dyn Members,
    ) -> Option<(Query, RequestKind)> {
        let kind = query.kind();
        match self {
            Self::V0_1 => None,
            Self::V0_2 | Self::V0_3 if matches!(query, Query::Replies(..)) => None,
            Self::V0_2 => Some((Query::Messages(*query.extent()?), RequestKind::Excerpt)),
            Self::V0_3 if kind == RequestKind::Values => {
                if let Query::Values { query, .. } = &mut query {
                    *query = by_device(query, members)?;
                }
                Some((query, RequestKind::Query))
            }
            Self::V0_3 | Self::Current => Some((query, kind)),
        }
    }

    /// Why it cannot send all that a timeline wants.
    pub(super) fn inability(self, scope: &Scope, members: &dyn Members) -> Option<&'static str> {
        match (self, scope) {
            (Self::V0_3, Scope::Values(query)) if by_device(query, members).is_none() => {
                Some("its release cannot look up so many devices at once; upgrade it")
            }
            (Self::V0_1 | Self::V0_2 | Self::V0_3, Scope::Replies(_)) => {
                Some("its release cannot look up replies; upgrade it")
            }
            (Self::V0_3 | Self::Current, _) | (_, Scope::Messages) => None,
            (_, Scope::Unread(_)) => Some("its release cannot count messages; upgrade it"),
            _ => Some("its release cannot look up values; upgrade it"),
        }
    }
}

/// `None` if the members have more devices than a query can name.
fn by_device(query: &ValueQuery, members: &dyn Members) -> Option<ValueQuery> {
    let query = query.with_all_devices(members);
    (query.members.as_ref().map_or(0, Vec::len) <= QUERY_MEMBERS_MAX).then_some(query)
}

/// The markers of the first release do not say whether their signer has the whole history.
pub(crate) fn omits_completeness(evidence: &Evidence) -> bool {
    evidence.version() == WIRE_VERSION_1
}

/// A topic's creator is taken to be complete if it cannot say so.
pub(crate) fn completeness(evidence: &Evidence, by_owner: bool) -> Completeness {
    if by_owner && omits_completeness(evidence) {
        Completeness::Complete { away: Vec::new() }
    } else {
        evidence.completeness().clone()
    }
}

/// An unsigned checkpoint for a client that will send none.
pub(super) fn stand_in_for_client(
    client: (TopicId, NodeId),
    hello: &Hello,
    wall: Timestamp,
) -> Option<Heard> {
    let sends_none = hello
        .versions
        .iter()
        .all(|version| *version <= WIRE_VERSION_2);
    let shown = (hello.summary.set, hello.summary.state);
    sends_none.then(|| Heard::unsigned(client, shown, Currency::Partial, wall))
}

/// An unsigned checkpoint for a provider that has sent none, from its marker.
pub(super) fn stand_in_for_provider(
    provider: (TopicId, NodeId),
    evidence: &Evidence,
    currency: Currency,
    opened: Timestamp,
) -> Heard {
    Heard::unsigned(
        provider,
        (evidence.set(), evidence.state()),
        currency,
        opened,
    )
}

#[cfg(test)]
mod tests {
    use osier_core::EntryHash;
    use osier_session::{Anchor, Extent, LinkedDevices};

    use super::*;
    use crate::fixture::{OWNER, node};

    #[test]
    fn refusals_narrow_the_requests_until_the_provider_goes_away() {
        let (mut releases, provider) = (Releases::default(), node(OWNER));
        let wanted = Query::MessagesWithValues(Extent {
            anchor: Anchor::Message(EntryHash::MIN),
            older: 1,
            newer: 0,
            with_grants: false,
        });
        for expected in [
            RequestKind::Values,
            RequestKind::Query,
            RequestKind::Excerpt,
        ] {
            let narrowed = releases
                .of(provider)
                .narrow(wanted.clone(), &LinkedDevices::default());
            let (query, kind) = narrowed.unwrap();
            assert_eq!(kind, expected);
            assert_eq!(
                matches!(query, Query::Messages(_)),
                kind == RequestKind::Excerpt
            );
            releases.note_at_most(provider, Release::last_without(kind));
        }
        releases.note_at_most(provider, Release::LAST_WITHOUT_SUBSCRIPTIONS);
        assert_eq!(releases.of(provider), Release::V0_1);
        releases.retain(|_| false);
        assert_eq!(releases.of(provider), Release::Current);
    }
}
