//! Applies what changes the trust list: the owner's records, a local edit, or a roster (`POL-202`).
//!
//! It has no state of its own. Every change ends in [`on_changed`], so that no evidence counts by a list that has gone.

use osier_core::Control;
use osier_policy::TrustList;

use crate::{
    context::Context,
    input::CommandId,
    output::{ControlRecord, Reply},
    topic::{authority::TrustChange, base::Base, completion::Completion, light::refresh},
};

/// What the owner's records have changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct AccessNews {
    pub(super) has_changed: bool,
    pub(super) has_revoked: bool,
    pub(super) has_revoked_me: bool,
}

/// Applies grants and revocations, which also affect running sessions.
pub(super) fn apply_records(
    base: &mut Base,
    completion: &mut Completion,
    records: Vec<ControlRecord>,
    cx: &mut Context<'_>,
) -> AccessNews {
    let mut news = AccessNews::default();
    for record in records {
        let is_revocation = matches!(record.control, Control::Revoke { .. });
        let is_about_me = record.is_about(cx.me);
        if !base.authority.note_record(record) {
            continue;
        }
        news.has_changed = true;
        news.has_revoked |= is_revocation;
        news.has_revoked_me |= is_revocation && is_about_me;
        if is_about_me {
            completion.history.on_own_access_changed(base, cx);
        }
    }
    if news.has_changed {
        let before = base.authority.trust_granted();
        completion.buckets.update(base, &completion.history, cx);
        on_changed(base, completion, &before, cx);
    }
    news
}

/// Applies an edit of the local list once it is durable, and answers its command.
pub(super) fn on_edit_stored(
    base: &mut Base,
    completion: &mut Completion,
    command: CommandId,
    edit: TrustChange,
    cx: &mut Context<'_>,
) {
    let before = base.authority.trust().clone();
    let edited = base.authority.edit_trust(edit);
    on_changed(base, completion, &before, cx);
    confine_to_roster(base, completion, cx);
    cx.reply(command, edited.map(|()| Reply::Done));
}

/// Stops trusting the nodes that the roster does not admit.
pub(super) fn confine_to_roster(
    base: &mut Base,
    completion: &mut Completion,
    cx: &mut Context<'_>,
) {
    if let Some(before) = base.authority.distrust_removed() {
        on_changed(base, completion, &before, cx);
    }
}

/// Trusts the archives that the roster names now, and joins the swarm through the new ones.
pub(super) fn follow_roster(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let before = base.authority.trust_granted();
    completion.restart_provider_wait(cx.now);
    on_changed(base, completion, &before, cx);
    let new = base
        .peers
        .matching(|node, _| base.authority.trusts(node) && before.trusted(node).is_none());
    base.join_through(&new, cx);
}

fn on_changed(
    base: &mut Base,
    completion: &mut Completion,
    before: &TrustList,
    cx: &mut Context<'_>,
) {
    completion.on_trust_changed(base, before, cx);
    refresh::recheck_cache_after_distrust(base, completion, before, cx);
}

#[cfg(test)]
mod tests {
    use osier_core::{EntryHash, Role, Seq, Writing};

    use super::*;
    use crate::fixture::{Fixture, MEMBER, node};

    #[test]
    fn a_record_is_news_once_and_trust_follows_it() {
        let mut fixture = Fixture::new(MEMBER, Writing::Granted);
        let (mut base, mut completion) = fixture.parts();
        let archive = node(9);
        let grant = Control::Grant {
            node: archive,
            rank: 1,
            role: Role::Archive,
        };
        let revocation = Control::Revoke {
            node: archive,
            last: None,
        };
        for (seq, control, has_changed, has_revoked) in [
            (1, &grant, true, false),
            (1, &grant, false, false),
            (2, &revocation, true, true),
        ] {
            let record = ControlRecord {
                seq: Seq::new(seq.into()).unwrap(),
                hash: EntryHash::from_bytes([seq; 32]),
                control: control.clone(),
            };
            let news = apply_records(&mut base, &mut completion, vec![record], &mut fixture.cx());
            assert_eq!(
                news,
                AccessNews {
                    has_changed,
                    has_revoked,
                    has_revoked_me: false
                }
            );
            assert_eq!(base.authority.is_archive(archive), !has_revoked);
        }
    }
}
