//! Sends the entries that the provider lacks (`SES-11`).

use osier_core::{EntryHash, SetSum};
use osier_view::{View, ViewError};

use crate::{
    heads::Tails,
    message::{Entries, Message, Mode},
    transfer::{SendQueue, Tally},
};

#[derive(Debug)]
pub(super) struct Upload {
    queue: SendQueue,
    /// The sum of all planned entries, sent or not.
    planned: SetSum,
    sent: Tally,
    /// Whether sending may start: at once with ranges, after `Expect` with heads.
    flowing: bool,
    /// Whether nothing more will be planned.
    complete: bool,
    ended: bool,
}

impl Upload {
    pub(super) fn begin(mode: Mode) -> Self {
        Self {
            queue: SendQueue::default(),
            planned: SetSum::EMPTY,
            sent: Tally::default(),
            flowing: mode == Mode::Ranges,
            complete: matches!(mode, Mode::Equal | Mode::Empty | Mode::Resume),
            ended: false,
        }
    }

    /// Discards the plan on a fallback from heads to ranges.
    pub(super) fn restart(&mut self) {
        assert_eq!(
            self.sent.count(),
            0,
            "nothing flows before the answer to heads"
        );
        *self = Self::begin(Mode::Ranges);
    }

    pub(super) fn plan_tails(&mut self, tails: Tails, view: &dyn View) -> Result<(), ViewError> {
        self.planned.add(&tails.sum);
        self.queue.plan_tails(tails, view)
    }

    pub(super) fn plan_wanted(
        &mut self,
        hashes: Vec<EntryHash>,
        view: &dyn View,
    ) -> Result<(), ViewError> {
        for hash in &hashes {
            self.planned.insert(hash);
        }
        self.queue.plan(hashes, view)
    }

    /// Marks the plan as final and starts sending.
    pub(super) fn open(&mut self) {
        self.flowing = true;
        self.complete = true;
    }

    /// Whether the plan is final.
    pub(super) fn is_complete(&self) -> bool {
        self.complete
    }

    pub(super) fn wanted(&self) -> u64 {
        self.planned.count()
    }

    /// The length of the send queue.
    pub(super) fn outstanding(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn planned(&self) -> SetSum {
        self.planned
    }

    pub(super) fn sent(&self) -> u64 {
        self.sent.count()
    }

    /// Whether everything is sent, including `UploadEnd` if needed.
    pub(super) fn is_done(&self) -> bool {
        self.complete && (self.ended || self.planned.is_empty())
    }

    pub(super) fn next_bulk(&mut self, view: &dyn View) -> Result<Option<Message>, ViewError> {
        if !self.flowing || self.is_done() {
            return Ok(None);
        }
        if let Some(entries) = self.queue.next_batch(view, &mut self.sent)? {
            let token = None;
            return Ok(Some(Message::Entries(Entries { entries, token })));
        }
        if !self.complete {
            return Ok(None);
        }
        if self.sent.set() != self.planned {
            return Err(ViewError {
                doing: "sending what the provider lacks",
                cause: "the index names other entries than there are: run `osier check`".to_owned(),
            });
        }
        self.ended = true;
        Ok(Some(Message::UploadEnd))
    }
}
