//! What applications see of their timelines, compared with the archives' disks (`TML-12`).
//!
//! A proven window shows what the archives have: the same messages, and the same retractions. A
//! difference may last for five seconds of a working link.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, TopicId};
use osier_session::{Lsn, Mark, stored_entry};
use osier_status::{EntryPhase, SyncEvent};
use osier_sync::{Composer, Composition, News, TimelineId, TimelineVerdict, horizon};

use super::{World, timeline::Reader};
use crate::{
    check::{exemption::Exemption, value::WrongValue},
    clock::{SEC, Time},
    disk::read_log,
    event::NodeIndex,
};

const FRESH_WITHIN: Time = 5 * SEC;

/// Each look reads the archives' whole logs.
const LOOK_EVERY: Time = SEC;

#[derive(Debug)]
pub(super) struct Screen {
    pub(super) composer: Composer,
    news: News,
    next_look: Time,
    /// Whether a closed space's window may have changed since it was composed.
    pub(super) is_stale: bool,
    /// When each was first seen.
    differences: BTreeMap<Difference, Time>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    LacksMessageOf(NodeIndex, EntryHash),
    ShowsTextRetractedAt(NodeIndex, EntryHash),
    ShowsWhatNoProviderHas(EntryHash),
    Value(WrongValue),
}

impl Screen {
    pub(super) fn new(composer: Composer) -> Self {
        Self {
            composer,
            news: News::default(),
            next_look: 0,
            is_stale: false,
            differences: BTreeMap::new(),
        }
    }
}

impl World {
    /// What the application of a timeline sees now.
    pub fn screen(&mut self, id: TimelineId) -> Composition {
        let Reader { node, topic, .. } = self.readers[&id];
        let wall = self.wall(node);
        let reader = self.readers.get_mut(&id).expect("it was opened");
        let view = self.nodes[reader.node].storage.view(reader.topic);
        let news = std::mem::take(&mut reader.screen.news);
        let composer = &mut reader.screen.composer;
        let wanted = composer.wanted.clone();
        let composed = composer.compose(&*view, reader.state.as_ref(), &news, wall);
        let composed = composed.expect("memory can be read");
        let wants_more = composer.wanted != wanted;
        self.check_authors(node, topic, &composed);
        if wants_more {
            self.scroll_back(id, 0);
        }
        composed
    }

    pub(super) fn tell_screens(&mut self, node: NodeIndex, topic: TopicId, event: &SyncEvent) {
        let readers = self.readers.values_mut();
        for reader in readers.filter(|reader| (reader.node, reader.topic) == (node, topic)) {
            reader.screen.is_stale |= matches!(
                event,
                SyncEvent::Appended { .. } | SyncEvent::Withdrawn { .. }
            );
            let news = &mut reader.screen.news;
            match event {
                SyncEvent::Appended { from, upto, phase } if *phase == EntryPhase::Live => {
                    news.live.push((Lsn::new(from.get() - 1), *upto));
                }
                SyncEvent::Withdrawn { .. } => news.has_removals = true,
                _ => {}
            }
        }
    }

    pub(super) fn probe_screens(&mut self) {
        for id in self.readers.keys().copied().collect::<Vec<_>>() {
            let Reader { node, epoch, .. } = self.readers[&id];
            // A thief's program discards the roster's records, so its screen is not the product's.
            if !self.is_current(node, epoch) || self.is_stolen(node) {
                continue;
            }
            // What a removed device has signed must not be shown even for a moment.
            if std::mem::take(&mut self.screen_mut(id).is_stale) && self.knows_of_a_removal(node) {
                self.screen(id);
            }
            let reader = &self.readers[&id];
            if self.now < reader.screen.next_look && reader.screen.differences.is_empty() {
                continue;
            }
            let archives = self.archives_in_reach(reader);
            let Some(sources) = archives.clone().or_else(|| self.own_source(reader)) else {
                self.screen_mut(id).differences.clear();
                continue;
            };
            let now = self.now;
            if now < reader.screen.next_look {
                continue;
            }
            let shown = self.screen(id);
            let reader = &self.readers[&id];
            let wrong_values = self.wrong_values(reader, &shown, &sources);
            let mut found: BTreeSet<_> = wrong_values.into_iter().map(Difference::Value).collect();
            if archives.is_some() && reader.screen.composer.wanted.scope.has_messages() {
                found.extend(self.differences(reader, &shown, &sources));
            }
            let screen = self.screen_mut(id);
            screen.next_look = now + LOOK_EVERY;
            screen.differences.retain(|known, _| found.contains(known));
            for difference in found {
                let since = *screen.differences.entry(difference).or_insert(now);
                if now - since > FRESH_WITHIN {
                    trace!(self, node, "shows {shown:?}");
                    return self.fail(format!("n{node}: {id:?} stays proven: {difference:?}"));
                }
            }
        }
    }

    fn knows_of_a_removal(&self, node: NodeIndex) -> bool {
        self.roster(node)
            .is_some_and(|log| log.roster().last_removal() != log.roster().space())
    }

    /// What is on a node's screens must suit the roster that its application knows now.
    pub(super) fn redraw_screens(&mut self, node: NodeIndex) {
        for reader in self.readers.values_mut() {
            reader.screen.is_stale |= reader.node == node;
        }
    }

    fn screen_mut(&mut self, id: TimelineId) -> &mut Screen {
        &mut self.readers.get_mut(&id).expect("it was opened").screen
    }

    /// The honest archives on whose word a window is proven. `None` if it is not, or if one of them
    /// cannot send now. A complete topic has its own checks.
    fn archives_in_reach(&self, reader: &Reader) -> Option<Vec<NodeIndex>> {
        let TimelineVerdict::Proven {
            away,
            began: Some(_),
            ..
        } = &reader.state.as_ref()?.verdict
        else {
            return None;
        };
        if !self.is_current(reader.node, reader.epoch) || !self.is_awake(reader.node) {
            return None;
        }
        let archives =
            self.honest_archives_present(&self.topic_state(reader.node, reader.topic)?, away);
        let can_send = |archive: &NodeIndex| {
            self.is_awake(*archive) && self.network.is_working(*archive, reader.node, self.now)
        };
        (!archives.is_empty() && archives.iter().all(can_send)).then_some(archives)
    }

    /// A complete node's messages are its log, but its values come from an index.
    fn own_source(&self, reader: &Reader) -> Option<Vec<NodeIndex>> {
        let verdict = &reader.state.as_ref()?.verdict;
        let is_checked = matches!(verdict, TimelineVerdict::Proven { began: None, .. })
            && reader.screen.composer.wanted.scope.has_values()
            && self.is_current(reader.node, reader.epoch)
            && self.is_awake(reader.node);
        is_checked.then(|| vec![reader.node])
    }

    fn differences(
        &self,
        reader: &Reader,
        shown: &Composition,
        archives: &[NodeIndex],
    ) -> BTreeSet<Difference> {
        let mut found = BTreeSet::new();
        let lag = reader.state.as_ref().map(|state| state.clock_lag);
        let horizon = horizon(self.wall(reader.node), lag.unwrap_or_default());
        let set = reader.screen.composer.wanted.scope.message_set();
        let first = shown.messages.first().map(|message| message.mark);
        let last = shown.messages.last().map(|message| message.mark);
        for archive in archives {
            let view = self.nodes[*archive].storage.view(reader.topic);
            for entry in read_log(&*view, Lsn::START).values() {
                let mark = Mark::of(entry);
                let is_in_window = (!shown.has_older || first.is_some_and(|first| first <= mark))
                    && (!shown.has_newer || Some(mark) <= last);
                if !set.contains(entry) || !is_in_window {
                    continue;
                }
                let is_retracted = view.is_retracted(entry).expect("memory can be read");
                match shown.messages.iter().find(|message| message.mark == mark) {
                    Some(message) if is_retracted && message.removed.is_none() => {
                        found.insert(Difference::ShowsTextRetractedAt(*archive, entry.hash()));
                    }
                    // No node shows a placeholder that is dated in the future (`TML-9`).
                    None if (entry.has_all_text() || mark < horizon)
                        && !self.is_revoked_at_a_provider(reader, entry) =>
                    {
                        found.insert(Difference::LacksMessageOf(*archive, entry.hash()));
                    }
                    _ => {}
                }
            }
        }
        for message in &shown.messages {
            let is_own = message.author() == self.node_id(reader.node);
            let seq = message.entry.header().seq();
            let is_archived = reader
                .state
                .iter()
                .any(|state| state.archived.contains(seq));
            let is_pending = is_own && !is_archived;
            if !is_pending && !self.has_any_provider(reader, &message.hash()) {
                found.insert(Difference::ShowsWhatNoProviderHas(message.hash()));
            }
        }
        found
    }

    /// Another provider may still count it (`TML-18`).
    pub(super) fn is_revoked_at_a_provider(&self, reader: &Reader, entry: &Entry) -> bool {
        // A shortcut. The disks decide.
        if !reader
            .state
            .iter()
            .any(|state| state.revoked.excludes(entry))
        {
            return false;
        }
        let header = entry.header();
        let has_revoked = |provider| {
            let access = self.access_at(&[provider], reader.topic);
            access.grant(header.author()) == Some(false)
                && Some(header.seq()) > access.revoked_after(header.author())
        };
        self.trusted_providers(reader).into_iter().any(has_revoked)
            && self.checks.excuses(Exemption::Withdrawn)
    }

    fn has_any_provider(&self, reader: &Reader, hash: &EntryHash) -> bool {
        self.trusted_providers(reader).into_iter().any(|provider| {
            let view = self.nodes[provider].storage.view(reader.topic);
            stored_entry(&*view, hash)
                .expect("memory can be read")
                .is_some()
        })
    }

    pub(super) fn trusted_providers(&self, reader: &Reader) -> Vec<NodeIndex> {
        let state = self.topic_state(reader.node, reader.topic).into_iter();
        let providers = state.flat_map(|state| state.providers);
        let trusted = providers.filter(|provider| provider.trusted);
        trusted
            .filter_map(|provider| self.index_of(provider.node))
            .collect()
    }
}
