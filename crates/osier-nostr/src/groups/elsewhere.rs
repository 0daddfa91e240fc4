//! Whether other nodes host groups, as a node with groups off knows it (`GRP-213`).
//!
//! Such a node does not apply their rules. So it treats every group as the others treat an unknown one, which may be
//! private: it neither shows nor takes its events.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use super::{
    Groups, decider::Term, group_tag, is_any_record, is_group_event, kind, reposted_groups, tag,
    timeline_filter,
};
use crate::{
    event::{Event, EventDraft},
    filter::Filter,
    reason::{Prefix, Reason},
    time::Seconds,
};

const NOTICE: &str = "osier/group-notice";

/// Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct HostedElsewhere(Arc<Knowledge>);

#[derive(Debug, Default)]
struct Knowledge {
    has_record: AtomicBool,
    may_lack_records: AtomicBool,
}

impl HostedElsewhere {
    /// Notes the event if it is a record. Any record counts, because they can arrive in any order.
    pub(crate) fn observe(&self, event: &Event) {
        if is_any_record(event) {
            self.0.has_record.store(true, Ordering::SeqCst);
        }
    }

    /// Set while having no record proves nothing, as during the first sync.
    pub fn set_may_lack_records(&self, may_lack: bool) {
        self.0.may_lack_records.store(may_lack, Ordering::SeqCst);
    }

    pub fn is_known(&self) -> bool {
        self.0.has_record.load(Ordering::SeqCst)
    }

    pub fn is_possible(&self) -> bool {
        // Read first, since it is cleared only after the records have arrived.
        self.0.may_lack_records.load(Ordering::SeqCst) || self.is_known()
    }

    /// Whether the filter could match an event that stays hidden (`NOS-61`). Any event can have an `h` tag.
    pub(crate) fn may_hide(&self, filter: &Filter) -> bool {
        self.is_known() && !filter.matches_nothing()
    }

    pub(crate) fn hides(&self, event: &Event) -> bool {
        (is_group_event(event) || is_any_record(event)) && self.is_possible()
    }

    /// Refuses a client's event that only a node with groups on can judge.
    pub(crate) fn check_write(&self, event: &Event) -> Result<(), Reason> {
        // It would hide every event with an `h` tag.
        if is_any_record(event) {
            let sentence = "only a relay writes the records of groups";
            return Err(Reason::new(Prefix::Restricted, sentence));
        }
        if !self.is_possible() || !is_group_event(event) && reposted_groups(event).is_empty() {
            return Ok(());
        }
        Err(if self.is_known() {
            let sentence = "this node of the relay has groups turned off; use one that has them on";
            Reason::new(Prefix::Restricted, sentence)
        } else {
            let sentence = "this node lacks part of the history, and cannot tell whether the event belongs to a private \
                            group; try again later, or use another node of the relay";
            Reason::new(Prefix::Error, sentence)
        })
    }
}

impl Groups {
    pub fn has_own_record(&self) -> bool {
        self.read().has_own_record
    }

    /// A record that only says that this relay hosts groups (`GRP-214`). `None` if the relay's key has signed another.
    pub fn notice(&self, now: Seconds) -> Option<EventDraft> {
        (!self.has_own_record()).then(|| EventDraft {
            created_at: now,
            kind: kind::RECORD,
            tags: vec![tag("d", &[NOTICE]), group_tag("")],
            content: String::new(),
        })
    }
}

/// Matches the records that name no group: notices, and claims of the deciding node.
pub fn groupless_records() -> Filter {
    timeline_filter("").with_kinds([kind::RECORD])
}

/// Whether the event is such a record, and has no room for anybody's text.
pub(crate) fn is_groupless_record(event: &Event) -> bool {
    if event.kind() != kind::RECORD || !event.content().is_empty() {
        return false;
    }
    let address = match Term::parse(event) {
        Some(term) => term.address(),
        None => NOTICE.to_owned(),
    };
    event.tags() == [tag("d", &[&address]), group_tag("")]
}
