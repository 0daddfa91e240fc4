//! Applies the rules of groups on this node, and stores what they yield (`GRP-2`, `GRP-3`).

use std::collections::BTreeMap;

use osier::{Topic, TopicId};
use osier_nostr::{
    Event, EventDraft, Prefix, Published, Reason, Seconds,
    groups::{self, Facts, Policy, kind},
};
use osier_nostr_db::Admission;
use tokio::{
    task::block_in_place,
    time::{Instant, sleep},
};

use super::{GroupHost, on_index};
use crate::{
    ingest::{append::no_topic, refusal::refusal},
    limit,
};

/// What the store knows of a request.
pub(super) enum Standing {
    New,
    /// It came through a node without groups, and has not been decided.
    Undecided,
    Answered(Published),
}

impl GroupHost {
    /// Decides a request on this node. It has taken effect when this returns.
    pub(super) async fn carry_out(&self, event: &Event) -> Result<Published, Reason> {
        // A short lag should not fail the request, so wait for it, before taking the lock. If this
        // node is still incomplete afterwards, `decide` refuses. Removals never wait.
        let until = Instant::now() + limit::DECIDER_SYNC_TIMEOUT;
        while !self.is_complete() && !groups::only_removes(event) && Instant::now() < until {
            sleep(limit::DECIDER_POLL).await;
        }
        // Held until the records are stored, so that the next decision sees this one.
        let mut backlog = self.backlog.lock().await;
        let cause = match self.standing(event)? {
            Standing::New => Some(event),
            // The request is stored already. Only its records are missing.
            Standing::Undecided => None,
            Standing::Answered(answer) => return Ok(answer),
        };
        self.store(&self.decide(event)?, cause).await?;
        if let Some(id) = groups::group_of(event) {
            self.follow_up(id, &mut backlog).await;
        }
        Ok(Published::Stored)
    }

    /// Anyone can resend a stored request, which must not act twice.
    pub(super) fn standing(&self, event: &Event) -> Result<Standing, Reason> {
        let now = self.relay.clock.now().wall;
        let admission = on_index(|| self.relay.index.view()?.admit(event, now))?;
        if admission == Admission::Duplicate && !self.groups.has_acted(event) {
            return Ok(Standing::Undecided);
        }
        let mut answer = admission.answer();
        // The acceptance record is enough, even if the request itself is not in the index.
        if answer.is_none() && self.groups.has_accepted(event) {
            answer = Some(Published::Duplicate);
        }
        Ok(match answer {
            Some(Published::Duplicate) if event.kind() == kind::JOIN => {
                let reason = Reason::new(Prefix::Duplicate, "this request has been used");
                Standing::Answered(Published::Refused(reason))
            }
            Some(answer) => Standing::Answered(answer),
            None => Standing::New,
        })
    }

    pub(super) fn decide(&self, event: &Event) -> Result<Vec<EventDraft>, Reason> {
        let references = groups::references(event)?;
        let is_complete = match event.kind() {
            // Any topic may hold events under the id.
            kind::CREATE_GROUP => self.completion.is_complete(),
            _ => self.is_complete(),
        };
        let mut facts = Facts::new(self.me(), self.relay.clock.now().wall, is_complete);
        if !references.is_empty() || groups::is_request(event) {
            on_index(|| self.relay.index.look_up(event, &references, &mut facts))?;
        }
        let settings = &self.relay.settings().server;
        let policy = Policy {
            creators: &settings.group_creators,
            operators: &settings.admins,
            late_s: settings.group_late_s,
        };
        self.groups.decide(event, policy, &facts)
    }

    /// Whether this node is known to hold all records.
    pub(super) fn is_complete(&self) -> bool {
        let topic = self.records_topic();
        topic.is_ok_and(|topic| self.completion.is_topic_complete(topic.id()))
    }

    /// The topic that the routes choose for records, which every node of the relay serves.
    pub(super) fn records_topic(&self) -> Result<Topic, Reason> {
        let key = self.relay.signer.key()?;
        let sample = || self.groups.take_over(self.me(), Seconds::ZERO).sign(key);
        let target = self.relay.target.borrow();
        let id = target.of(self.sample_record.get_or_init(sample));
        id.and_then(|id| target.topic(id).cloned())
            .ok_or_else(no_topic)
    }

    /// Signs drafts and stores them with the event that caused them, in one commit per topic.
    pub(super) async fn store(
        &self,
        drafts: &[EventDraft],
        cause: Option<&Event>,
    ) -> Result<(), Reason> {
        let target = self.relay.target.borrow().clone();
        let key = self.relay.signer.key()?;
        let signed: Vec<_> =
            block_in_place(|| drafts.iter().map(|draft| draft.sign(key)).collect());
        let mut by_topic: BTreeMap<TopicId, Vec<&Event>> = BTreeMap::new();
        // All events are routed before any is written, so a missing route stores nothing.
        for event in signed.iter().chain(cause) {
            let topic = target.of(event).ok_or_else(no_topic)?;
            by_topic.entry(topic).or_default().push(event);
        }
        // The records first: without them, subscribers would not be shown the cause.
        let records_topic = signed.first().and_then(|record| target.of(record));
        let records = records_topic.and_then(|topic| by_topic.remove_entry(&topic));
        for (topic, events) in records.into_iter().chain(by_topic) {
            let written = target.store(&self.relay.index, topic, &events).await;
            written.map_err(|error| refusal(&error))?;
        }
        Ok(())
    }
}
