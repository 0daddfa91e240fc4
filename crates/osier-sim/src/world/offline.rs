//! What a light node would show if it went offline now (`LGT-1`, "last screen").

use osier_core::{EntryHash, TopicId};
use osier_session::{Labelled, Lsn, Mark, is_message};
use osier_sync::{Composer, Composition, News, Scope, TimelineId, Values, Wanted};

use super::{
    World,
    timeline::{Reader, window},
};
use crate::{check::liveness::Core, disk::read_log, event::NodeIndex};

const SCREEN_MESSAGES: u64 = 50;

impl World {
    /// The newest messages with their values, as the node's disk alone has them.
    pub fn offline_window(&self, node: NodeIndex, topic: usize, size: u32) -> Composition {
        self.offline(node, topic, window(Scope::MessagesWithValues, None, size))
    }

    /// The same for the view that [`World::open_values`] opens.
    pub fn offline_values(&self, node: NodeIndex, topic: usize, limit: u32) -> Values {
        self.offline(node, topic, self.list_wanted(None, limit))
            .values
    }

    fn offline(&self, node: NodeIndex, topic: usize, wanted: Wanted) -> Composition {
        let mut composer = Composer::new(self.node_id(node), self.authors_at(node, topic), wanted);
        let view = self.view(node, topic);
        let composed = composer.compose(&*view, None, &News::default(), self.wall(node));
        composed.expect("memory can be read")
    }

    /// Says what a cache lacks of the newest messages or of its open views, once the history has settled.
    pub(crate) fn wrong_offline_screen(&self, core: &Core) -> Option<String> {
        let topic = self.topic(core.topic);
        for &node in &core.nodes {
            if !self.is_cache(node, topic) {
                continue;
            }
            if let Some(hash) = self.message_lacking_offline(node, core) {
                return Some(format!("offline, n{node} lacks the message {hash:?}"));
            }
            for view in self.views_of(node, topic) {
                if let Some(what) = self.view_difference(view, core) {
                    return Some(format!("offline, {view:?} of n{node} {what}"));
                }
            }
        }
        None
    }

    /// A message that is dated in the future has no place on the screen (`TML-9`).
    fn message_lacking_offline(&self, node: NodeIndex, core: &Core) -> Option<EntryHash> {
        let size = SCREEN_MESSAGES.min(self.nodes[node].spec.retained);
        let shown = self.offline_window(node, core.topic, u32::MAX / 2).messages;
        let history = read_log(&*self.view(core.nodes[0], core.topic), Lsn::START);
        let messages = history.values().filter(|entry| is_message(entry));
        let mut marks: Vec<Mark> = messages.map(|entry| Mark::of(entry)).collect();
        marks.sort_unstable();
        let newest = marks.iter().rev().zip(0..size).map(|(mark, _)| mark);
        newest
            .filter(|mark| mark.time() <= self.wall(node))
            .find(|mark| shown.iter().all(|message| message.mark != **mark))
            .map(Mark::hash)
    }

    fn views_of(&self, node: NodeIndex, topic: TopicId) -> Vec<TimelineId> {
        let readers = self.readers.iter().filter(|(_, reader)| {
            (reader.node, reader.topic) == (node, topic) && self.is_current(node, reader.epoch)
        });
        readers.map(|(id, _)| *id).collect()
    }

    /// A view with room for every value must show the same as on the archive.
    fn view_difference(&self, view: TimelineId, core: &Core) -> Option<String> {
        let Reader { node, screen, .. } = &self.readers[&view];
        let wanted = &screen.composer.wanted;
        let Scope::Values(query) = &wanted.scope else {
            return None;
        };
        if wanted.is_lookup || (query.limit as usize) < self.checks.values.len() {
            return None;
        }
        let marks = |node| -> Vec<Mark> {
            let values = self.offline(node, core.topic, wanted.clone()).values;
            values.list.iter().map(|value| value.mark).collect()
        };
        let (shown, archived) = (marks(*node), marks(core.nodes[0]));
        let is_own = |mark: &Mark| mark.author() == self.node_id(*node);
        let lacking = archived
            .iter()
            .find(|mark| !shown.contains(mark) && !self.has_replaced(*node, core, **mark));
        let surplus = shown
            .iter()
            .find(|mark| !archived.contains(mark) && !is_own(mark));
        let lacking = lacking.map(|mark| format!("lacks {:?}", mark.hash()));
        lacking.or_else(|| surplus.map(|mark| format!("shows {:?}", mark.hash())))
    }

    /// Whether a node has written a later entry into the slot of one of its values. It shows that one also if the archive
    /// has refused it (`LGT-9`).
    fn has_replaced(&self, node: NodeIndex, core: &Core, value: Mark) -> bool {
        let written = self.checks.values.get(&value.hash());
        let Some(earlier) = written.filter(|_| value.author() == self.node_id(node)) else {
            return false;
        };
        let log = read_log(&*self.view(node, core.topic), Lsn::START);
        log.into_values().filter_map(Labelled::new).any(|later| {
            later.label().subject == earlier.label().subject
                && later.slot() == earlier.slot()
                && later.version() > earlier.version()
        })
    }
}
