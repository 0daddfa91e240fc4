//! What strangers may send to the users of a restricted relay (`ACC-6`).

use crate::{event::Event, groups, key::PublicKey, limit};

/// Notes and comments, private messages, reposts, reactions, nutzaps and zaps.
const KINDS: [u16; 9] = [1, 1_111, 4, 1_059, 6, 16, 7, 9_321, 9_735];

/// The keys to whose inbox an event is addressed.
pub fn recipients(event: &Event) -> Vec<PublicKey> {
    let is_addressed = KINDS.contains(&event.kind().get())
        && event.values("p").count() <= limit::INBOX_RECIPIENTS_MAX
        && !groups::is_group_event(event);
    if !is_addressed {
        return Vec::new();
    }
    event.values("p").filter_map(PublicKey::from_hex).collect()
}
