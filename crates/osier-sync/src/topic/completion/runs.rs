//! Asks archives and buckets about the runs that their checkpoints do not list (`CMP-225`).

use std::collections::BTreeMap;

use osier_core::{Instant, NodeId, RequestId, RunList, RunQuery, Signed};
use osier_policy::{Backoff, Doubt, Heard};
use osier_session::ClientEnd;

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    routes::Side,
    schedule::TopicTimer,
    topic::Topic,
};

/// By archive, for as long as it is in reach and there is something to ask it.
#[derive(Debug, Default)]
pub(crate) struct RunQuestions(BTreeMap<NodeId, Box<Question>>);

#[derive(Debug, Default)]
struct Question {
    subject: Option<Subject>,
    due: Instant,
    /// The earliest time for another request, even about something new.
    not_before: Instant,
    backoff: Backoff,
    request: Option<Request>,
    awaited_until: Option<Instant>,
}

/// While this stays the same, the answer most likely does too.
#[derive(Debug, PartialEq, Eq)]
struct Subject {
    doubt: Option<Doubt>,
    lacks_rows: bool,
    revision: Option<u64>,
}

#[derive(Debug)]
struct Request {
    key: SessionKey,
    query: RunQuery,
    checkpoint: Option<Heard>,
}

impl RunQuestions {
    /// Until when a verdict should wait for an answer.
    pub(crate) fn awaited_until(&self) -> Option<Instant> {
        let questions = self.0.values();
        questions
            .filter_map(|question| question.awaited_until)
            .max()
    }
}

impl Question {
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

impl Topic {
    /// Sends the requests that are due.
    pub(crate) fn ask_about_runs(&mut self, cx: &mut Context<'_>) {
        let mut before = std::mem::take(&mut self.run_questions.0);
        for archive in self.peers_where(|node, peer| peer.is_reached() && self.is_archive(node)) {
            let mut question = before.remove(&archive).unwrap_or_default();
            question.set_subject(self.subject_for(archive, cx.me), cx.now);
            if question.next_request().is_some_and(|at| at <= cx.now) {
                question.request = Some(self.request_runs(archive, cx));
                question.due = question.backoff.failed(cx.now, None, cx.random_u64());
                question.not_before = cx.now.after(limit::RUN_REQUEST_GAP);
            }
            if question.subject.is_some() || question.request.is_some() {
                self.run_questions.0.insert(archive, question);
            }
        }
        for Request { key, .. } in before.into_values().filter_map(|gone| gone.request) {
            cx.abandon_session(key);
        }
        let questions = self.run_questions.0.values();
        if let Some(at) = questions.filter_map(|open| open.next_request()).min() {
            cx.wake_at(TopicTimer::Runs, at);
        }
    }

    fn subject_for(&self, archive: NodeId, me: NodeId) -> Option<Subject> {
        if self.peers[&archive].has_left_topic() {
            return None;
        }
        let mut doubt = self.ledger.doubt(archive);
        // Only a timeline of a replay node depends on the latest announcements.
        if !self.is_whole() && !self.timelines.is_any_open() {
            doubt.take_if(|doubt| matches!(doubt, Doubt::Lagging(_)));
        }
        let lacks_rows = self.keeps_all_runs(me) && self.ledger.lacks_rows_of(archive);
        (doubt.is_some() || lacks_rows).then(|| Subject {
            doubt,
            lacks_rows,
            revision: self.ledger.revision_of(archive),
        })
    }

    /// An archive must be able to answer for the others when they are gone.
    fn keeps_all_runs(&self, me: NodeId) -> bool {
        self.is_whole() && self.answers_as_archive(me)
    }

    fn request_runs(&mut self, archive: NodeId, cx: &mut Context<'_>) -> Request {
        let with_changes = self.keeps_all_runs(cx.me) && self.ledger.lacks_rows_of(archive);
        let query = self.ledger.query(archive, with_changes);
        let key = cx.next_session(archive, Side::RunClient);
        let request = RequestId::from_bytes(cx.random_bytes());
        let completeness = self.completeness_for(archive, cx.me, cx.now);
        let open = OpenSession {
            runs: Some(Box::new(query.clone())),
            checkpoints: Some(self.checkpoints_for(archive, &completeness, cx)),
            ..self.bare_request(key, archive, request)
        };
        cx.push(Output::OpenSession(open));
        Request {
            key,
            query,
            checkpoint: None,
        }
    }

    /// Handles an event of this node's request. After a failure it is repeated when it is due.
    pub(crate) fn on_runs_event(
        &mut self,
        (archive, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        if let SessionEvent::Checkpoints(checkpoints) = event {
            let own = self.on_checkpoints_in_passing(archive, checkpoints, cx);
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
            && self.is_archive(archive)
        {
            self.ledger.answered(&request.query, heard, rows);
        }
        self.on_ledger_news();
    }

    /// Whether the next read of a bucket should fetch its runs. A member that joins does without.
    pub(crate) fn needs_runs_of_bucket(&self, writer: NodeId, me: NodeId) -> bool {
        let bucket = self.buckets.get(&writer);
        if bucket.is_some_and(|bucket| bucket.evidence.is_some()) {
            return self.is_whole()
                && matches!(self.ledger.doubt(writer), Some(Doubt::Unlisted(_)));
        }
        let was_cut_off = self.completeness.has_everything && self.ledger.has_uncovered();
        self.keeps_all_runs(me) || was_cut_off
    }

    /// Lists that do not verify are left out, like a damaged checkpoint.
    pub(crate) fn on_bucket_runs(
        &mut self,
        writer: NodeId,
        lists: Vec<Signed<RunList>>,
        cx: &mut Context<'_>,
    ) {
        if writer != cx.me && !self.is_archive(writer) {
            return;
        }
        let mut point = None;
        let mut rows = Vec::new();
        for signed in lists {
            if let Ok(list) = signed.verify(cx.keys)
                && list.signer() == writer
                && list.topic == self.id()
                && list.point.run.node == writer
                && *point.get_or_insert(list.point) == list.point
            {
                rows.extend(list.into_inner().rows);
            }
        }
        if let Some(point) = point {
            self.ledger.read_from_bucket(point, rows);
            self.on_ledger_news();
        }
    }
}
