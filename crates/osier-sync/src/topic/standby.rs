//! Seats the light nodes that ask whether this topic has changed, and recalls them when it does (`LGT-22`, `LGT-24`).
//!
//! It owns what they were told. The seats are the engine's, because one stream has many. A client is recalled for all that a
//! subscriber would be sent.

use osier_core::{Completeness, NodeId, RecordHash, RequestId, Role};
use osier_session::{Digest, LogEnd, Place, StandbyNews, Tag, TopicDigest};

use crate::{
    context::Context,
    input::SessionKey,
    output::Output,
    standby::Seat,
    topic::{base::Base, completion::Completion, history::checkpoint::Announcement},
};

#[derive(Debug, Default)]
pub(crate) struct Seating {
    /// `None` while nobody has a seat.
    told: Option<Box<(LogEnd, Announcement)>>,
}

/// One place of a client's request.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) client: NodeId,
    pub(crate) stream: SessionKey,
    pub(crate) place: Place,
    pub(crate) request: RequestId,
    pub(crate) roster: Option<RecordHash>,
    pub(crate) tag: Tag,
}

impl Seating {
    /// Returns the topic's digest if the client's tag stands for it. Otherwise the client will ask for a refresh.
    pub(super) fn seat(
        &mut self,
        base: &Base,
        completion: &Completion,
        question: &Question,
        cx: &mut Context<'_>,
    ) -> Option<TopicDigest> {
        let client = question.client;
        if !is_archive_at_rest(base) || !base.may_serve(client, question.roster) {
            return None;
        }
        // No checkpoint says who is away, so a client could not remember it.
        let completeness = completion.completeness_for(base, NodeId::NOBODY, cx.now);
        if !matches!(&completeness, Completeness::Complete { away } if away.is_empty()) {
            return None;
        }
        let checkpoint = completion.history.describe(base, &completeness, cx.wall);
        let records = base.authority.records().records_for(client);
        let digest = TopicDigest::of(&checkpoint, Digest::of_hashes(&records));
        let tag = Tag::new(base.keys(), (client, cx.me), question.request, digest);
        if tag != question.tag || cx.served_standbys.is_full() {
            return None;
        }

        self.keep_up(base, completion, true, cx);
        let history = &completion.history;
        let present = (history.log_end(base), history.announcement(&completeness));
        self.told = Some(Box::new(present));
        let seat = Seat {
            stream: question.stream,
            place: question.place,
            is_home: base.is_home_of(client),
        };
        if let Some(earlier) = cx.served_standbys.insert(cx.topic, client, seat) {
            tell(earlier, cx);
        }
        Some(digest)
    }

    /// Runs after every event. `has_news` says that this node's completeness, or its roster, may have changed.
    pub(super) fn keep_up(
        &mut self,
        base: &Base,
        completion: &Completion,
        has_news: bool,
        cx: &mut Context<'_>,
    ) {
        let Some((end, announcement)) = self.told.as_deref() else {
            return;
        };
        let history = &completion.history;
        let completeness = || completion.completeness_for(base, NodeId::NOBODY, cx.now);
        let has_changed = *end != history.log_end(base)
            || has_news && *announcement != history.announcement(&completeness());
        if has_changed || cx.served_standbys.clients(cx.topic).next().is_none() {
            self.told = None;
            recall_all(|_| true, cx);
        }
    }
}

/// Whether a refresh would find just what this node's checkpoint says. A snapshot can have entries that are not reported yet.
fn is_archive_at_rest(base: &Base) -> bool {
    base.stated_role() == Role::Archive
        && base.mode.serves()
        && base.commits.is_whole()
        && base.commits.batches_with_entries().next().is_none()
        && !base.is_store_behind_roster()
        && !base.is_stopping()
}

pub(super) fn recall_all(is_meant: impl Fn(NodeId) -> bool, cx: &mut Context<'_>) {
    let clients = cx.served_standbys.clients(cx.topic);
    for client in clients
        .filter(|client| is_meant(*client))
        .collect::<Vec<_>>()
    {
        recall(client, cx);
    }
}

pub(super) fn recall(client: NodeId, cx: &mut Context<'_>) {
    if let Some(seat) = cx.served_standbys.remove(cx.topic, client) {
        tell(seat, cx);
    }
}

fn tell(seat: Seat, cx: &mut Context<'_>) {
    cx.push(Output::Announce {
        key: seat.stream,
        news: StandbyNews::Recall(seat.place),
    });
}
