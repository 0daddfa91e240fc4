//! Asks archives and buckets about the runs that their checkpoints do not list (`CMP-225`).

use std::collections::BTreeMap;

use osier_core::{Instant, NodeId, RunQuery};
use osier_policy::{Backoff, Doubt, Heard};
use osier_session::ClientEnd;

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{Introduction, Request},
    schedule::TopicTimer,
    topic::{base::Base, completion::Completion},
};

/// By archive, for as long as it is in reach and there is something to ask it.
#[derive(Debug, Default)]
pub(crate) struct RunQuestions(BTreeMap<NodeId, Box<RunQuestion>>);

#[derive(Debug, Default)]
struct RunQuestion {
    pub(super) subject: Option<Subject>,
    pub(super) due: Instant,
    /// The earliest time for another request, even about something new.
    pub(super) not_before: Instant,
    pub(super) backoff: Backoff,
    pub(super) request: Option<RunRequest>,
    pub(super) awaited_until: Option<Instant>,
}

/// While this stays the same, the answer most likely does too.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    pub(super) doubt: Option<Doubt>,
    lacks_rows: bool,
    pub(super) revision: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct RunRequest {
    pub(super) key: SessionKey,
    pub(super) query: RunQuery,
    pub(super) checkpoint: Option<Heard>,
}

impl RunQuestions {
    /// Until when a verdict should wait for an answer.
    pub(super) fn awaited_until(&self) -> Option<Instant> {
        let questions = self.0.values();
        questions
            .filter_map(|question| question.awaited_until)
            .max()
    }
}

impl RunQuestion {
    fn set_subject(&mut self, subject: Option<Subject>, now: Instant) {
        if self.subject == subject {
            return;
        }
        let is_unlisted = |subject: &Subject| matches!(subject.doubt, Some(Doubt::Unlisted(_)));
        let was_unlisted = self.subject.as_ref().is_some_and(is_unlisted);
        self.backoff = Backoff::default();
        self.due = now;
        match &subject {
            Some(subject) if is_unlisted(subject) && !was_unlisted => {
                self.awaited_until = Some(now.after(limit::ANNOUNCEMENT_SETTLE));
            }
            Some(subject) if is_unlisted(subject) || subject.lacks_rows => {}
            _ => self.due = now.after(limit::LAGGING_RUN_ASKED_AFTER),
        }
        self.subject = subject;
    }

    /// When to send the next request, if there is to be one.
    fn next_request(&self) -> Option<Instant> {
        let is_wanted = self.subject.is_some() && self.request.is_none();
        is_wanted.then(|| self.due.max(self.not_before))
    }
}

impl Completion {
    /// Sends the requests that are due.
    pub(crate) fn ask_about_runs(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let mut before = std::mem::take(&mut self.run_questions.0);
        for archive in base
            .peers
            .matching(|node, peer| peer.is_reached() && base.authority.is_archive(node))
        {
            let mut question = before.remove(&archive).unwrap_or_default();
            question.set_subject(self.subject_for(base, archive), cx.now);
            if question.next_request().is_some_and(|at| at <= cx.now) {
                question.request = Some(self.request_runs(base, archive, cx));
                question.due = question.backoff.failed(cx.now, None, cx.random_u64());
                question.not_before = cx.now.after(limit::RUN_REQUEST_GAP);
            }
            if question.subject.is_some() || question.request.is_some() {
                self.run_questions.0.insert(archive, question);
            }
        }
        for RunRequest { key, .. } in before.into_values().filter_map(|gone| gone.request) {
            cx.abandon_session(key);
        }
        let questions = self.run_questions.0.values();
        if let Some(at) = questions.filter_map(|open| open.next_request()).min() {
            cx.wake_at(TopicTimer::Runs, at);
        }
    }

    fn subject_for(&self, base: &Base, archive: NodeId) -> Option<Subject> {
        if base.peers[&archive].has_left_topic() {
            return None;
        }
        let mut doubt = self.history.ledger().doubt(archive);
        // Only a timeline of a replay node depends on the latest announcements.
        if !base.commits.is_whole() && !base.screens().is_any_open() {
            doubt.take_if(|doubt| matches!(doubt, Doubt::Lagging(_)));
        }
        let lacks_rows = base.keeps_all_runs() && self.history.ledger().lacks_rows_of(archive);
        (doubt.is_some() || lacks_rows).then(|| Subject {
            doubt,
            lacks_rows,
            revision: self.history.ledger().revision_of(archive),
        })
    }

    fn request_runs(
        &mut self,
        base: &mut Base,
        archive: NodeId,
        cx: &mut Context<'_>,
    ) -> RunRequest {
        let with_changes = base.keeps_all_runs() && self.history.ledger().lacks_rows_of(archive);
        let query = self.history.ledger().query(archive, with_changes);

        let completeness = self.completeness_for(base, archive, cx.now);
        let introduction = Introduction {
            checkpoints: Some(
                self.history
                    .checkpoints_for(base, archive, &completeness, cx),
            ),
            ..Introduction::default()
        };
        let key = base.open(
            archive,
            Request::Runs(Box::new(query.clone())),
            introduction,
            cx,
        );
        RunRequest {
            key,
            query,
            checkpoint: None,
        }
    }

    /// Handles an event of this node's request. After a failure it is repeated when it is due.
    pub(crate) fn on_runs_event(
        &mut self,
        base: &mut Base,
        (archive, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if let SessionEvent::Checkpoints(checkpoints) = event {
            let own = self.on_checkpoints_in_passing(base, archive, checkpoints, cx);
            let question = self.run_questions.0.get_mut(&archive);
            if let Some(request) = question.and_then(|question| question.request.as_mut()) {
                request.checkpoint = own;
            }
            return;
        }
        if !event.is_end() {
            return;
        }
        cx.routes.forget_session(key);
        let Some(question) = self.run_questions.0.get_mut(&archive) else {
            return;
        };
        question.awaited_until = None;
        if let Some(request) = question.request.take()
            && let Some(heard) = &request.checkpoint
            && let SessionEvent::ClientEnded(ClientEnd::Runs(rows)) = event
            && base.authority.is_archive(archive)
        {
            self.history.learn_runs(&request.query, heard, rows);
        }
        self.history.on_ledger_news(base);
    }
}
