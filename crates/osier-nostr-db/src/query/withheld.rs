//! The events that a node withholds because a record that it lacks might hide them (`NOS-260`).
//!
//! A deletion or a newer version is written after the event that it hides. So a node that has a topic from
//! some time on can judge the events that were created since then, and no others. For an event whose date
//! is wrong, an archive repeats the record (`NOS-261`).

use std::collections::BTreeMap;

use osier_core::{Timestamp, TopicId};
use osier_nostr::{Event, EventKind, moderation::Category};
use osier_store::{TopicNo, Unseen};
use parking_lot::Mutex;

use crate::{
    error::{Context, EventDbError},
    index::EventIndex,
    moderation::table::LOG,
    query::view::{EventView, Snapshot},
    schema::open_if_exists,
    write::postdated::seconds_of,
};

/// Why a node cannot judge an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Withheld {
    /// It is as old as the part of its topic that this node lacks.
    Old,
    /// This node follows a moderator, and is a light node of the topic.
    Unmoderated,
}

/// What a snapshot lacks of each topic that it was asked about.
#[derive(Debug, Default)]
pub(crate) struct Gaps(Mutex<BTreeMap<TopicNo, Gap>>);

#[derive(Debug, Clone, Copy)]
enum Gap {
    None,
    Before(Timestamp),
    Moderation,
}

impl EventIndex {
    /// Why this node would not show the event if it were stored in `topic`.
    pub fn withholds(
        &self,
        view: &EventView,
        topic: TopicId,
        event: &Event,
    ) -> Result<Option<Withheld>, EventDbError> {
        let doing = "look an event up in";
        let snapshot = view.snapshot();
        if !snapshot.may_withhold() {
            return Ok(None);
        }
        match self
            .store
            .topic_number(&snapshot.txn, &topic)
            .context(doing)?
        {
            Some(topic) => snapshot.withholds_in(topic, event).context(doing),
            None => Ok(None),
        }
    }
}

impl Snapshot {
    /// Whether an indexed event is withheld.
    pub(crate) fn withholds(&self, event: &Event) -> Result<bool, redb::Error> {
        if !self.may_withhold() {
            return Ok(false);
        }
        let Some(row) = self.row(&event.id())? else {
            return Ok(false);
        };
        if self.withholds_in(row.position.topic, event)?.is_some() {
            return Ok(true);
        }
        Ok(!event.kind().is_removal() && self.is_below_floors(event)?)
    }

    /// Whether an event is here only as some author's last entry. Whatever its date, the node has then
    /// skipped records that were written after it.
    fn is_below_floors(&self, event: &Event) -> Result<bool, redb::Error> {
        for copy in self.tables.positions(&event.id())? {
            let Gap::Before(floor) = self.gap(copy.topic)? else {
                return Ok(false);
            };
            if self.items.time(copy.topic, copy.lsn)? >= Some(floor) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn may_withhold(&self) -> bool {
        self.db.settings().gate.lacks_records()
    }

    fn withholds_in(&self, topic: TopicNo, event: &Event) -> Result<Option<Withheld>, redb::Error> {
        if matches!(event.kind(), EventKind::DELETION | EventKind::VANISH) {
            return Ok(None);
        }
        Ok(match self.gap(topic)? {
            Gap::Moderation => Some(Withheld::Unmoderated),
            // Gift wraps are dated back on purpose.
            Gap::Before(_) if event.kind() == EventKind::GIFT_WRAP => None,
            // The floor's own second is not whole.
            Gap::Before(floor) if event.created_at() <= seconds_of(floor) => Some(Withheld::Old),
            Gap::Before(_) | Gap::None => None,
        })
    }

    fn gap(&self, topic: TopicNo) -> Result<Gap, redb::Error> {
        if let Some(known) = self.gaps.0.lock().get(&topic) {
            return Ok(*known);
        }
        let gap = match Unseen::read(&self.txn, topic, self.db.moderation.node())? {
            None => Gap::None,
            Some(unseen) if unseen.includes_moderation && self.follows_anybody()? => {
                Gap::Moderation
            }
            Some(unseen) => Gap::Before(unseen.before),
        };
        self.gaps.0.lock().insert(topic, gap);
        Ok(gap)
    }

    fn follows_anybody(&self) -> Result<bool, redb::Error> {
        match open_if_exists(&self.txn, LOG)? {
            Some(log) => Ok(!self.tables.rules(&log, Category::Node)?.is_empty()),
            None => Ok(false),
        }
    }
}
