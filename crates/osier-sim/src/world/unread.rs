//! Applications that count unread messages, and the property of a proven count (`VAL-12`).
//!
//! It has every message of another person that was written after the read mark was taken, and that an archive in
//! reach had when the count was asked for. It has nothing but messages of other people.

use std::collections::BTreeSet;

use osier_core::EntryHash;
use osier_session::{Lsn, ReadMark, is_message};
use osier_sync::{Composition, TimelineId, TimelineVerdict, Unproven};

use super::{World, task::Task};
use crate::{clock::Time, disk::read_log, event::NodeIndex, reach::Feature};

pub(super) const UNREAD_LIMIT: u32 = 1000;

#[derive(Debug)]
pub(crate) struct Count {
    view: TimelineId,
    topic: usize,
    read_at: Time,
    asked_at: Time,
}

impl World {
    /// Counts from the saved mark. If the node has a window open, its mark is saved for the next count.
    pub fn count_unread(&mut self, node: NodeIndex, topic: usize) {
        if !self.can_read(node, topic) {
            return;
        }
        let (since, read_at) = self
            .read_marks
            .get(&(node, topic))
            .cloned()
            .unwrap_or((ReadMark::START, 0));
        let view = self.open_unread(node, topic, since);
        let asked_at = self.now;
        self.finish_count(
            node,
            Count {
                view,
                topic,
                read_at,
                asked_at,
            },
        );
        if let Some(window) = self.window_of(node, self.topic(topic)) {
            let mark = self.screen(window).read_mark;
            self.read_marks.insert((node, topic), (mark, self.now));
        }
    }

    pub(super) fn finish_count(&mut self, node: NodeIndex, count: Count) {
        let shown = self.screen(count.view);
        if matches!(shown.unproven, Some(Unproven::Waiting(_))) {
            return self.await_view(node, Task::Count(count));
        }
        if shown.unproven.is_none() {
            self.reach.used(Feature::UnreadCount);
            if let Some(what) = self.refutes_count(node, &count, &shown) {
                self.fail(format!(
                    "n{node}: a count of {} unread is proven, and {what}",
                    shown.unread.count
                ));
            }
        }
        self.close_timeline(count.view);
    }

    fn refutes_count(&self, node: NodeIndex, count: &Count, shown: &Composition) -> Option<String> {
        let counted = shown.unread.count as usize;
        let me = self.node_id(node);
        let messages = self.checks.messages(self.topic(count.topic));
        let most = messages.filter(|(_, mark)| mark.author() != me).count();
        if counted > most {
            return Some(format!("others have written {most}"));
        }
        if shown.unread.count == UNREAD_LIMIT {
            return None;
        }
        let sources = match self.timeline(count.view)?.verdict {
            TimelineVerdict::Proven { began: None, .. } => vec![node],
            _ => self.honest_archives_present(&self.state(node, count.topic)?, &shown.away),
        };
        // A screen shows a message as removed if any of its archives has dropped the text.
        let is_dropped = |hash: &EntryHash| {
            let mut sources = sources.iter();
            sources.any(|source| self.dropped_text.contains(&(*source, *hash)))
        };
        let unread: BTreeSet<EntryHash> = sources
            .iter()
            .flat_map(|source| self.unread_at(*source, node, count))
            .filter(|hash| !is_dropped(hash))
            .collect();
        let least = unread.len();
        (counted < least).then(|| format!("n{sources:?} have {least}"))
    }

    fn unread_at(&self, source: NodeIndex, reader: NodeIndex, count: &Count) -> Vec<EntryHash> {
        let topic = self.topic(count.topic);
        let authorship = self.authorship(source, topic);
        let truth = &self.checks.truth;
        let mut log = read_log(&*self.view(source, count.topic), Lsn::START);
        log.retain(|_, entry| {
            is_message(entry)
                && entry.has_all_text()
                && !authorship.are_one_person(entry.signer(), self.node_id(reader))
                && truth.had((source, topic), &entry.hash(), count.asked_at)
                && !truth.was_filled_since(source, entry.hash(), count.asked_at)
                && truth.written(&entry.hash()) > Some(count.read_at)
        });
        log.values().map(|entry| entry.hash()).collect()
    }
}
