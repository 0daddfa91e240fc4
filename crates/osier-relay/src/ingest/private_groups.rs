//! Keeps private groups out of an import while groups are off, since nothing would guard them here (`GRP-215`).

use std::collections::BTreeSet;

use osier_nostr::{Event, UnverifiedEvent, groups};
use parking_lot::Mutex;

use crate::limit;

/// As many as a relay can host. Events of further ones are stored with a warning, like those of any unknown group.
const GROUPS_MAX: usize = groups::limit::GROUPS_MAX;

/// The groups that imports have described as private. An import takes many requests, so this outlives each.
#[derive(Debug, Default)]
pub(crate) struct PrivateGroups(Mutex<BTreeSet<String>>);

/// What the lines of one request say about groups.
#[derive(Debug, Default)]
pub(super) struct Survey {
    private: BTreeSet<String>,
    /// A record has all group events hidden, so they are safe to store (`GRP-213`).
    pub(super) has_record: bool,
}

impl Survey {
    /// A group's description can come after its messages, so this reads all lines before any is stored.
    pub(super) fn of<'l>(lines: impl Iterator<Item = &'l [u8]>) -> Self {
        let mut survey = Self::default();
        for event in lines.filter_map(parse_if_about_groups) {
            survey.has_record |= groups::is_any_record(&event);
            let id = groups::described_as_private(&event)
                .filter(|id| id.len() <= limit::GROUP_ID_BYTES_MAX);
            survey.private.extend(id.map(str::to_owned));
        }
        survey
    }
}

impl PrivateGroups {
    pub(super) fn learn(&self, survey: Survey) {
        let mut known = self.0.lock();
        for id in survey.private {
            // A mirror reports to nobody while it runs.
            if known.len() < GROUPS_MAX && known.insert(id.clone()) {
                tracing::warn!("{}", refusal_of(&id));
            }
        }
    }

    pub(super) fn refusal(&self, event: &Event) -> Option<String> {
        let id = groups::group_of(event)?;
        if groups::is_request(event) && groups::has_code(event) {
            return Some(format!(
                "it has an invite code of the group {id:?}, which would be public while relay.groups is off"
            ));
        }
        self.0.lock().contains(id).then(|| refusal_of(id))
    }
}

fn refusal_of(group: &str) -> String {
    format!(
        "the group {group:?} is private, so its events are skipped while relay.groups is off, and any that are here already \
         are public; follow \"Moving a group here\" in docs/guide/groups.md"
    )
}

/// Looks at the text first, so that an import does not parse and verify every event twice.
fn parse_if_about_groups(line: &[u8]) -> Option<Event> {
    let text = std::str::from_utf8(line).ok()?;
    let marks = [r#""private""#, r#""hidden""#, r#""osier/group"#];
    if !marks.iter().any(|mark| text.contains(mark)) {
        return None;
    }
    UnverifiedEvent::parse(text.trim()).ok()?.verify().ok()
}
