//! Tells the origin of each commit what has become of it.
//!
//! It has no state of its own. No command waits for a commit that has ended: each is answered, also after a failure.

use osier_core::EntryHash;
use osier_session::ViewError;
use osier_status::{BehindCause, CommandError};

use crate::{
    context::Context,
    input::DiskError,
    output::Reply,
    topic::{
        base::Base,
        closed,
        commits::{BatchOutcome, Origin},
        completion::Completion,
        following, gossip, light,
        light::refresh,
        sessions,
        sessions::{result::SessionResult, split},
        trust, writer,
    },
};

/// `turned_away` are the entries that the roster has kept out of the batch.
pub(super) fn on_stored(
    base: &mut Base,
    completion: &mut Completion,
    origin: Origin,
    stored: BatchOutcome,
    turned_away: Vec<EntryHash>,
    cx: &mut Context<'_>,
) {
    let BatchOutcome {
        withheld,
        dropped,
        sent,
        known,
        opened_holes,
        missed,
    } = stored;
    match origin {
        Origin::Own(_, entries) => {
            writer::on_own_committed(base, completion, entries, &withheld, &dropped, cx);
        }
        Origin::Gossip if opened_holes => completion.schedule_hole_check(base, cx),
        Origin::Gossip | Origin::Notes | Origin::Ledger | Origin::Roster => {}
        Origin::Edit(Some(session), _) => {
            refresh::on_refresh_stored(base, completion, session, cx);
        }
        Origin::Edit(None, _) => light::on_cache_ended(base, completion, cx),
        Origin::Subscription(stream, end) => {
            refresh::on_appended_stored(base, &mut completion.history, stream, &end);
        }
        Origin::Delivered(session, to_gossip) => {
            sessions::on_stored(base, session, 0, Ok(withheld), cx);
            gossip::send_entries(base, completion, to_gossip, cx);
            completion.schedule_hole_check(base, cx);
        }
        Origin::Offered(session) => {
            sessions::on_stored(base, session, 0, Ok(turned_away), cx);
            completion.schedule_hole_check(base, cx);
        }
        Origin::Token(peer, token) => base.peers.set_token(peer, token),
        Origin::Session(session, batch, token) => {
            if let Some(token) = token {
                base.peers.set_token(session.0, token);
            }
            sessions::on_stored(base, session, batch, Ok(withheld), cx);
            split::update(base, completion, session, sent, known, cx);
        }
        Origin::BucketRead(key, evidence) => {
            completion.read_stored(base, key, Ok(*evidence), cx);
        }
        Origin::Trust(command, change) => {
            trust::on_edit_stored(base, completion, command, change, cx);
        }
        Origin::Declared(command, record, what) => {
            completion.history.declared(base, record, &what, cx);
            if let Some(command) = command {
                cx.reply(command, Ok(Reply::Done));
            }
        }
    }
    if missed {
        // A new grant admits entries that were dropped earlier.
        completion.fetch_again(base, cx);
    }
}

pub(super) fn on_failed(
    base: &mut Base,
    completion: &mut Completion,
    origin: &Origin,
    error: &DiskError,
    cx: &mut Context<'_>,
) {
    let failed = || Err(CommandError::from(error));
    match *origin {
        Origin::Own(..) => {
            for (command, _) in base.own.abandon() {
                cx.reply(command, failed());
            }
            writer::write_own(base, &mut completion.history, cx);
        }
        Origin::Edit(Some(session), _)
        | Origin::Delivered(session, _)
        | Origin::Offered(session) => {
            sessions::on_stored(base, session, 0, Err(()), cx);
        }
        Origin::Edit(None, _) => base.facts_changed.set(),
        Origin::Subscription((node, _), _) => {
            following::end(base, completion, node, SessionResult::Redundant, cx);
        }
        Origin::Gossip => completion.fall_behind(base, BehindCause::Gap, cx),
        Origin::Session(session, batch, _) => {
            sessions::on_stored(base, session, batch, Err(()), cx);
        }
        Origin::Trust(command, _) | Origin::Declared(Some(command), ..) => {
            cx.reply(command, failed());
        }
        Origin::BucketRead(key, _) => {
            let doing = "recording a bucket's marker";
            let cause = error.to_string();
            completion.read_stored(base, key, Err(ViewError { doing, cause }.into()), cx);
        }
        Origin::Ledger => completion.history.ledger_not_saved(cx),
        Origin::Roster => closed::on_roster_not_stored(base, cx),
        // Losing a token or a note only slows down a later start. Without a declaration, the next change is
        // refused as incomplete, which tells the owner to make it again.
        Origin::Token(..) | Origin::Notes | Origin::Declared(None, ..) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_core::{Role, Writing};
    use osier_policy::Rank;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, node},
        input::CommandId,
        output::Output,
    };

    #[test]
    fn an_edit_of_trust_that_was_not_stored_fails_and_changes_nothing() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let origin = Origin::Trust(
            CommandId(7),
            (node(9), Some((Rank::DEFAULT, Role::Archive))),
        );
        on_failed(
            &mut base,
            &mut completion,
            &origin,
            &DiskError::TopicFull(1),
            &mut fixture.cx(),
        );
        assert!(!base.authority.trusts(node(9)));
        assert_matches!(
            fixture.take_outputs()[..],
            [Output::Reply {
                command: CommandId(7),
                result: Err(_)
            }]
        );
    }
}
