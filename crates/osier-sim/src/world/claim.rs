//! Feeds the property of "complete" with what happens, and with what nodes say.

use osier_core::{Away, EntryHash, Role, SessionId, Timestamp, TopicId};
use osier_policy::Rule;
use osier_session::Lsn;
use osier_status::{ProviderOutcome, ProviderState, SyncEvent, Synced, TopicState};

use super::World;
use crate::{
    check::property::{About, Claim},
    clock::Time,
    event::NodeIndex,
};

impl World {
    /// Checks a `HistorySynced` that is about to be emitted.
    pub(super) fn check_complete(
        &mut self,
        index: NodeIndex,
        topic: TopicId,
        upto: Lsn,
        synced: &Synced,
    ) {
        let Some(state) = self.topic_state(index, topic) else {
            return;
        };
        if !synced.coverage.is_complete() {
            return;
        }
        let began = self.waiting_since(index, topic);
        let claim = Claim {
            node: index,
            topic,
            upto,
            lacking: None,
            archives: self.archives_in(&state, &synced.away),
            about: synced.as_of.map_or(About::Now { began }, About::Earlier),
            votes: self.votes_for(index, &state, &synced.away),
        };
        let mut wrong = self.checks.refutes(&claim);
        if synced.session.is_none() {
            wrong = wrong.or_else(|| {
                self.checks
                    .refutes_departures(&claim, &self.out_of_reach(&state, &claim))
            });
        }
        if synced.as_of.is_none() && self.nodes[index].spec.role == Role::Archive {
            wrong = wrong.or_else(|| self.checks.refutes_replacements(&claim));
        }
        if let Some(what) = wrong.or_else(|| self.lacks_text(&claim)) {
            self.fail(format!("n{index}: HistorySynced, complete, and {what}"));
        }
    }

    /// The trusted nodes that stand behind a claim, if the topic's rule counts votes.
    pub(super) fn votes_for(&self, index: NodeIndex, state: &TopicState, away: &[Away]) -> usize {
        let spec = &self.nodes[index].spec;
        if !matches!(state.rule, Rule::StrictMajority | Rule::Quorum { .. }) {
            return 0;
        }
        let is_away = |node| away.iter().any(|archive| archive.node == node);
        let providers = state.providers.iter();
        // An archive can answer a timeline while its sessions fail.
        let present = providers.filter(|provider| {
            provider.trusted
                && (provider.connected || provider.role == Role::Archive)
                && !is_away(provider.node)
        });
        present.count() + usize::from(spec.role == Role::Archive)
    }

    /// The archives that a claim lists as away, without those that are in reach but do not answer.
    fn out_of_reach(&self, state: &TopicState, claim: &Claim) -> Vec<(NodeIndex, Timestamp)> {
        let is_connected = |archive: NodeIndex| {
            let mut providers = state.providers.iter();
            providers.any(|provider| provider.node == self.node_id(archive) && provider.connected)
        };
        let away = claim
            .archives
            .iter()
            .filter_map(|(archive, since)| Some((*archive, (*since)?)));
        away.filter(|(archive, _)| !is_connected(*archive))
            .collect()
    }

    /// Checks a node's `complete_until`, which it reports in every phase.
    pub(super) fn check_complete_until(&mut self, index: NodeIndex, topic: TopicId) {
        let Some(state) = self.topic_state(index, topic) else {
            return;
        };
        let Some(detail) = self.topic_detail(index, topic) else {
            return;
        };
        let Some(until) = detail.complete_until else {
            return;
        };
        let claim = Claim {
            node: index,
            topic,
            upto: state.upto,
            lacking: None,
            archives: self.archives_in(&state, &detail.away),
            about: About::Earlier(until),
            votes: 0,
        };
        if let Some(what) = self.checks.refutes(&claim) {
            self.fail(format!("n{index}: complete until {until:?}, and {what}"));
        }
    }

    /// Finds text that a trusted archive had, and that a complete node lacks.
    fn lacks_text(&self, claim: &Claim) -> Option<String> {
        let About::Now { began } = claim.about else {
            return None;
        };
        let node = claim.node;
        let topic = claim.topic;
        for (_, hash) in &self.dropped_text {
            let is_own_choice = self.dropped_text.contains(&(node, *hash));
            // Whether it should hold the entry at all is checked elsewhere.
            let is_held = self.checks.has(node, topic, hash);
            if is_own_choice || !is_held || self.has_text(node, topic, hash) {
                continue;
            }
            // This node may have a retraction that the archive has yet to get.
            let retractors = self.nodes[node].storage.store.retractors(topic, *hash);
            if !retractors.expect("memory can be read").is_empty() {
                continue;
            }
            for (archive, since) in &claim.archives {
                if since.is_none()
                    && self.checks.truth.had((*archive, topic), hash, began)
                    && !self.checks.truth.was_filled_since(*archive, *hash, began)
                    && self.has_text(*archive, topic, hash)
                    && !self.checks.may_hide_entries(*archive)
                {
                    return Some(format!(
                        "n{archive} has the text of {hash:?}, which is not held"
                    ));
                }
            }
        }
        None
    }

    /// Whether a node holds an entry with all its text.
    pub fn has_text(&self, index: NodeIndex, topic: TopicId, hash: &EntryHash) -> bool {
        let entry = self.nodes[index].storage.view(topic).entry(hash);
        let entry = entry.expect("memory can be read").map(crate::disk::parse);
        entry.is_some_and(|entry| entry.items().iter().all(|item| item.bytes().is_some()))
    }

    /// When the application last started, or was told that the topic is behind.
    fn waiting_since(&self, index: NodeIndex, topic: TopicId) -> Time {
        let mut events = self.checks.events.iter().rev();
        let last = events.find(|(_, node, of, event)| {
            let is_doubt = matches!(event, SyncEvent::Behind { .. } | SyncEvent::State(_));
            (*node, *of) == (index, topic) && is_doubt
        });
        last.map_or(0, |(at, ..)| *at)
    }

    /// The archives that a node trusts, with their times in `away`.
    pub(super) fn archives_in(
        &self,
        state: &TopicState,
        away: &[Away],
    ) -> Vec<(NodeIndex, Option<Timestamp>)> {
        let providers = state.providers.iter();
        let archives =
            providers.filter(|provider| provider.trusted && provider.role == Role::Archive);
        let listed = archives.filter_map(|archive| {
            let since = away.iter().find(|absent| absent.node == archive.node);
            Some((
                self.index_of(archive.node)?,
                since.map(|absent| absent.since),
            ))
        });
        listed.collect()
    }

    pub(super) fn honest_archives_present(
        &self,
        state: &TopicState,
        away: &[Away],
    ) -> Vec<NodeIndex> {
        let archives = self.archives_in(state, away).into_iter();
        let present = archives.filter_map(|(archive, since)| since.is_none().then_some(archive));
        present
            .filter(|archive| !self.checks.may_hide_entries(*archive))
            .collect()
    }

    /// Records that a provider has described a session's snapshot to its client.
    pub(super) fn snapshot_announced(&mut self, client: NodeIndex, session: SessionId) {
        if let Some((provider, topic, entries)) = self.checks.snapshot(session) {
            self.announce((client, topic), provider, entries);
        }
    }

    pub(super) fn announce(
        &mut self,
        (node, topic): (NodeIndex, TopicId),
        by: NodeIndex,
        entries: Vec<EntryHash>,
    ) {
        let Some(state) = self.topic_state(node, topic) else {
            return;
        };
        if self.archives_in(&state, &[]).contains(&(by, None)) {
            let truth = &mut self.checks.truth;
            truth.announced((node, topic), by, entries.into_iter(), self.now);
        }
    }

    /// Records who can tell what became of a disk that is wiped or restored.
    pub(super) fn disk_replaced(&mut self, index: NodeIndex) {
        let mut archives = self.others(index);
        archives.retain(|other| self.witnesses_disks(*other));
        let mut witnesses = archives.clone();
        witnesses.retain(|witness| {
            let mut topics = 0..self.topics.len();
            topics.all(|topic| self.has_watched(*witness, index, topic))
        });
        self.checks.wiped(index);
        let departures = &mut self.checks.departures;
        departures.disk_replaced(index, self.now, &archives, witnesses);
    }

    /// Whether it is an archive or the owner, whose word on another's disk counts.
    pub(super) fn witnesses_disks(&self, node: NodeIndex) -> bool {
        self.nodes[node].spec.role == Role::Archive || node == 0
    }

    /// Whether `witness` is a complete archive that knows where `archive` is, and is trusted by all.
    fn has_watched(&self, witness: NodeIndex, archive: NodeIndex, topic: usize) -> bool {
        let Some(state) = self.state(witness, topic) else {
            return false;
        };
        let is_drained = |provider: &ProviderState| {
            provider.node == self.node_id(archive)
                && provider.trusted
                && provider.outcome_kind == ProviderOutcome::Drained
        };
        let is_complete = state.has_everything && state.synced.is_some();
        // A grant may be lost with the disk.
        let is_trusted =
            witness == 0 || self.knobs.grants == 0 && !self.nodes[witness].spec.outsider;
        self.is_awake(witness)
            && state.role == Role::Archive
            && is_complete
            && is_trusted
            && self
                .roster(witness)
                .is_none_or(|log| log.roster().archives().contains_key(&self.node_id(witness)))
            && state.providers.iter().any(is_drained)
    }
}
