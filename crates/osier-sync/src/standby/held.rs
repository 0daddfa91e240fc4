//! Gathers the refreshes of returning topics into standbys, and acts as their driver from then on.
//!
//! A topic keeps a key of its own for its refresh, and then for its subscription. Such a key is a *member*, which no driver knows.
//! Every member hears of its end, unless its topic has forgotten it. A standby without members is closed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use osier_core::{Instant, NodeId, RecordHash, RefuseReason};
use osier_session::{ClientEnd, FailureReason, Place, StandbyOrder, limit::STANDBY_TOPICS_MAX};

use crate::{
    input::{SessionEvent, SessionKey},
    limit::{CACHES_MAX, STANDBY_GATHER_GAP, STANDBY_GATHERED_MAX},
    output::{OpenSession, Request},
    routes::{Route, Routes, Side},
};

const _: () = assert!(CACHES_MAX <= STANDBY_TOPICS_MAX);

#[derive(Debug, Default)]
pub(crate) struct HeldStandbys {
    gatherings: BTreeMap<(NodeId, Option<RecordHash>), Gathering>,
    streams: BTreeMap<SessionKey, Stream>,
    places: BTreeMap<SessionKey, (SessionKey, Place)>,
    /// The connected providers of earlier releases.
    unable: BTreeSet<NodeId>,
    /// Needs no limit: a member adds one at a time, and the engine takes them all after each input.
    steps: VecDeque<Step>,
}

#[derive(Debug)]
struct Gathering {
    began: Instant,
    due: Instant,
    /// Each with the request that it would have made alone.
    members: Vec<(OpenSession, StandbyOrder)>,
}

#[derive(Debug, Default)]
struct Stream {
    members: BTreeMap<Place, SessionKey>,
    has_reaffirmed: bool,
}

/// What the engine has to do.
#[derive(Debug)]
pub(crate) enum Step {
    Open(Box<OpenSession>),
    Close(SessionKey),
    /// Pass an event to a member's topic.
    Tell(SessionKey, SessionEvent),
    /// An archive is in reach and has not restarted, so the topics that have lost it need not wait for their turns (`LGT-16`).
    Returned(NodeId),
}

impl HeldStandbys {
    pub(crate) fn can_ask(&self, provider: NodeId) -> bool {
        !self.unable.contains(&provider)
    }

    /// Takes a refresh in place of the driver.
    pub(crate) fn gather(&mut self, refresh: OpenSession, order: StandbyOrder, now: Instant) {
        let group = (refresh.provider, refresh.roster);
        let gathering = self.gatherings.entry(group).or_insert(Gathering {
            began: now,
            due: now,
            members: Vec::new(),
        });
        let latest = gathering.began.after(STANDBY_GATHERED_MAX);
        gathering.due = now.after(STANDBY_GATHER_GAP).min(latest);
        gathering.members.push((refresh, order));
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let gatherings = self.gatherings.values();
        gatherings.map(|gathering| gathering.due).min()
    }

    pub(crate) fn next_step(&mut self, routes: &mut Routes, now: Instant) -> Option<Step> {
        if self.steps.is_empty() {
            let mut due = self.gatherings.extract_if(.., |_, one| one.due <= now);
            let (_, gathering) = due.next()?;
            drop(due);
            self.open(gathering, routes);
        }
        self.steps.pop_front()
    }

    /// The stream counts as one of its first member's topic.
    fn open(&mut self, gathering: Gathering, routes: &mut Routes) {
        let (refreshes, orders): (Vec<_>, Vec<_>) = gathering.members.into_iter().unzip();
        let members: BTreeMap<Place, SessionKey> =
            (0..).zip(refreshes.iter().map(|one| one.key)).collect();
        let first = refreshes.into_iter().next();
        let first = first.expect("a gathering has members");
        let key = routes.next_session(Route {
            topic: first.topic,
            peer: first.provider,
            side: Side::StandbyClient,
        });
        for (place, member) in &members {
            self.places.insert(*member, (key, *place));
        }
        self.streams.entry(key).or_default().members = members;
        self.steps.push_back(Step::Open(Box::new(OpenSession {
            key,
            request: Request::Standby(orders),
            token: None,
            peers: Vec::new(),
            checkpoints: None,
            ..first
        })));
    }

    /// Handles an event of a standby's stream.
    pub(crate) fn on_event(&mut self, (provider, key): (NodeId, SessionKey), event: SessionEvent) {
        match event {
            SessionEvent::AtPlace(place, event) => {
                let Some(stream) = self.streams.get_mut(&key) else {
                    return;
                };
                let Some(member) = stream.members.get(&place).copied() else {
                    return;
                };
                if matches!(*event, SessionEvent::Reaffirmed(..)) && !stream.has_reaffirmed {
                    stream.has_reaffirmed = true;
                    self.steps.push_back(Step::Returned(provider));
                }
                if matches!(*event, SessionEvent::Recalled) {
                    self.forget(member);
                }
                self.steps.push_back(Step::Tell(member, *event));
            }
            SessionEvent::Unreachable { cause } => {
                self.dissolve(key, || SessionEvent::Unreachable {
                    cause: cause.clone(),
                });
            }
            SessionEvent::ClientEnded(
                end @ (ClientEnd::Lost
                | ClientEnd::Silent
                | ClientEnd::Failed(FailureReason::Restarting)),
            ) => self.dissolve(key, || SessionEvent::ClientEnded(end.clone())),
            // Any other end says nothing of the topics, which ask for themselves.
            SessionEvent::ClientEnded(end) => {
                if matches!(end, ClientEnd::Refused { reason, .. } if reason == RefuseReason::Version)
                {
                    self.unable.insert(provider);
                }
                self.dissolve(key, || SessionEvent::Recalled);
            }
            _ => {}
        }
    }

    fn dissolve(&mut self, key: SessionKey, event: impl Fn() -> SessionEvent) {
        let stream = self.streams.remove(&key).unwrap_or_default();
        for member in stream.members.into_values() {
            self.places.remove(&member);
            self.steps.push_back(Step::Tell(member, event()));
        }
    }

    /// Handles the cancellation of any stream.
    pub(crate) fn on_cancel(&mut self, key: SessionKey, reason: FailureReason) {
        self.dissolve(key, || SessionEvent::Recalled);
        if self.forget(key) {
            let end = SessionEvent::ClientEnded(ClientEnd::Failed(reason));
            self.steps.push_back(Step::Tell(key, end));
        }
    }

    /// Returns whether the key was a member.
    pub(crate) fn forget(&mut self, member: SessionKey) -> bool {
        let Some((key, place)) = self.places.remove(&member) else {
            return self.forget_gathered(member);
        };
        if let Some(Stream { members, .. }) = self.streams.get_mut(&key) {
            members.remove(&place);
            if members.is_empty() {
                self.streams.remove(&key);
                self.steps.push_back(Step::Close(key));
            }
        }
        true
    }

    fn forget_gathered(&mut self, member: SessionKey) -> bool {
        let mut was_gathered = false;
        self.gatherings.retain(|_, gathering| {
            let members = &mut gathering.members;
            was_gathered |= members.extract_if(.., |(one, _)| one.key == member).count() > 0;
            !members.is_empty()
        });
        was_gathered
    }

    pub(crate) fn has(&self, member: SessionKey) -> bool {
        self.places.contains_key(&member)
    }

    /// Gives a refresh's place to the subscription that continues it.
    pub(crate) fn hand_over(&mut self, refresh: SessionKey, subscription: SessionKey) {
        if let Some((key, place)) = self.places.remove(&refresh) {
            self.places.insert(subscription, (key, place));
            let stream = self.streams.entry(key).or_default();
            stream.members.insert(place, subscription);
        }
    }

    /// It may come back upgraded.
    pub(crate) fn on_peer_lost(&mut self, peer: NodeId) {
        self.unable.remove(&peer);
    }

    /// No stream is opened during shutdown.
    pub(crate) fn stop(&mut self) {
        for gathering in std::mem::take(&mut self.gatherings).into_values() {
            for (refresh, _) in gathering.members {
                let end = ClientEnd::Failed(FailureReason::Restarting);
                let end = SessionEvent::ClientEnded(end);
                self.steps.push_back(Step::Tell(refresh.key, end));
            }
        }
    }
}
