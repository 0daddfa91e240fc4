//! Admits events to NIP-29 groups, one at a time, so that each sees the changes of those before it.

mod upkeep;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::AssertUnwindSafe,
    sync::Arc,
    time::Duration,
};

use futures_util::FutureExt;
use osier::TopicId;
use osier_eventdb::EventDbError;
use osier_nostr::{
    Event, EventDraft, Filter, Prefix, PublicKey, Published, Reason,
    nip::nip29::{self, Facts, Groups, Policy, kind},
};
use tokio::{task::block_in_place, time::MissedTickBehavior};

use self::upkeep::Backlog;
use super::append::{Pending, PendingQueue, no_topic, refusal};
use crate::{relay::Relay, scan::index_failure, topics::Completion};

#[derive(Debug)]
pub(crate) struct GroupHost {
    relay: Arc<Relay>,
    groups: Groups,
    waiting: Arc<PendingQueue>,
    completion: Arc<Completion>,
    /// Whether all topics have been complete at some time since the start.
    has_synced: bool,
    backlog: Backlog,
    /// The other relay keys that have been warned of.
    foreign_keys: BTreeSet<PublicKey>,
}

impl GroupHost {
    /// Diverts group events to the new host. Returns `None` if groups are off.
    pub(crate) fn new(relay: &Arc<Relay>, completion: Arc<Completion>) -> Option<Self> {
        let Some(groups) = relay.index.db().settings().gate.groups().cloned() else {
            if on_index(|| holds_groups(relay)) == Ok(true) {
                tracing::warn!(
                    "relay.groups is off, so every client can read the stored groups, even private ones"
                );
            }
            return None;
        };
        if !completion.keeps_everything() {
            tracing::warn!(
                "groups lose members and settings when old entries are pruned; serve them from topics that keep everything"
            );
        }
        Some(Self {
            relay: Arc::clone(relay),
            groups,
            waiting: Arc::clone(relay.ingest.to_groups.get_or_init(Arc::default)),
            completion,
            has_synced: false,
            backlog: Backlog::default(),
            foreign_keys: BTreeSet::new(),
        })
    }

    pub(crate) async fn run(mut self) {
        let mut upkeep = tokio::time::interval(UPKEEP_INTERVAL);
        upkeep.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let batch = tokio::select! {
                batch = self.waiting.take() => Some(batch),
                _ = upkeep.tick() => None,
            };
            self.has_synced |= self.completion.is_complete();
            let step = async {
                let Some(batch) = batch else {
                    return self.upkeep().await;
                };
                for pending in batch {
                    self.handle(pending).await;
                }
            };
            // A panic must not stop later events.
            let _ = AssertUnwindSafe(step).catch_unwind().await;
        }
    }

    async fn handle(&mut self, pending: Pending) {
        let event = pending.event();
        if kind::is_management(event.kind()) {
            let outcome = self.manage(event).await;
            return pending.answer(outcome.unwrap_or_else(Published::Refused));
        }
        match self.decide(event) {
            Ok(_) => self.relay.ingest.queue_for(event).enqueue(pending),
            Err(reason) => pending.answer(Published::Refused(reason)),
        }
    }

    /// Carries out a moderation event or request. It has taken effect when this returns.
    async fn manage(&mut self, event: &Event) -> Result<Published, Reason> {
        // Anyone can resend a stored event, which must not act twice.
        let now = self.relay.clock.now().wall;
        let admission = on_index(|| self.relay.index.view()?.admit(event, now))?;
        match admission.answer() {
            Some(Published::Duplicate) if event.kind() == kind::JOIN => {
                return Err(Reason::new(Prefix::Duplicate, "this request has been used"));
            }
            Some(answer) => return Ok(answer),
            None => {}
        }
        self.store(&self.decide(event)?, Some(event)).await?;
        if let Some(id) = nip29::group_of(event) {
            self.follow_up(id).await;
        }
        Ok(Published::Stored)
    }

    fn decide(&self, event: &Event) -> Result<Vec<EventDraft>, Reason> {
        let references = nip29::references(event)?;
        let mut facts = Facts {
            now: self.relay.clock.now().wall,
            is_syncing: !self.has_synced,
            ..Facts::default()
        };
        if !references.is_empty() || kind::is_management(event.kind()) {
            on_index(|| self.look_up(event, &references, &mut facts))?;
        }
        let settings = self.relay.settings();
        let policy = Policy {
            creators: &settings.server.group_creators,
            late_s: settings.server.group_late_s,
        };
        self.groups.decide(event, policy, &facts)
    }

    fn look_up(
        &self,
        event: &Event,
        references: &[[u8; 4]],
        facts: &mut Facts,
    ) -> Result<(), EventDbError> {
        let view = self.relay.index.view()?;
        for &prefix in references {
            if !view.has_id_prefix(prefix)? {
                facts.unknown_reference = Some(prefix);
            }
        }
        let named = Filter::default().with_ids(self.groups.lookups(event));
        facts.found = view
            .scan_as_relay(named, facts.now)
            .collect::<Result<_, _>>()?;
        if let Some(id) = nip29::group_of(event).filter(|_| event.kind() == kind::CREATE_GROUP) {
            let mut history =
                view.scan_as_relay(nip29::timeline_filter(id).with_limit(Some(1)), facts.now);
            facts.has_history = history.next().transpose()?.is_some();
        }
        Ok(())
    }

    /// Signs drafts and stores them with the event that caused them, in one commit per topic.
    async fn store(&self, drafts: &[EventDraft], cause: Option<&Event>) -> Result<(), Reason> {
        let target = self.relay.target.borrow().clone();
        let key = self.relay.signer.key()?;
        let signed: Vec<_> = drafts.iter().map(|draft| draft.sign(key)).collect();
        let mut by_topic: BTreeMap<TopicId, Vec<&Event>> = BTreeMap::new();
        for event in signed.iter().chain(cause) {
            let topic = target.of(event).ok_or_else(no_topic)?;
            by_topic.entry(topic).or_default().push(event);
        }
        for (topic, events) in by_topic {
            let written = target.store(&self.relay.index, topic, &events).await;
            written.map_err(|error| refusal(&error))?;
        }
        Ok(())
    }
}

fn holds_groups(relay: &Relay) -> Result<bool, EventDbError> {
    let filter = Filter::default()
        .with_kinds([kind::METADATA])
        .with_limit(Some(1));
    let mut stored = relay
        .index
        .view()?
        .scan_as_relay(filter, relay.clock.now().wall);
    Ok(stored.next().transpose()?.is_some())
}

fn on_index<T>(work: impl FnOnce() -> Result<T, EventDbError>) -> Result<T, Reason> {
    block_in_place(work).map_err(|error| index_failure(&error))
}

/// Lists are dated in seconds, so they cannot be replaced more often.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);
