//! Writes again the values that a rollback has left without effect (`VAL-18`).
//!
//! It owns the position from which the own chain was unconfirmed when the topic was opened. The store is searched at most
//! once, when the topic is first synced: only then does the node have what it had forgotten.

use osier_core::{Kind, Seq};

use crate::{
    context::Context,
    input::CommandId,
    inspection::{Inspection, Question},
    output::Output,
    outranked::Outranked,
    own_chain::{Write, WriteDate},
    topic::{base::Base, completion::Completion, history::History, writer},
};

#[derive(Debug)]
pub(crate) struct Rewrites {
    unconfirmed_from: Option<Seq>,
}

impl Rewrites {
    pub(super) fn new(base: &Base, history: &History) -> Self {
        let first_pending = history.archived(base).first_pending(Seq::FIRST);
        let next = base.own.last().map_or(Some(Seq::FIRST), Seq::next);
        Self {
            unconfirmed_from: next.map(|next| next.min(first_pending)),
        }
    }

    pub(super) fn search_if_due(
        &mut self,
        base: &Base,
        completion: &Completion,
        cx: &mut Context<'_>,
    ) {
        let from = self.unconfirmed_from.take_if(|_| completion.is_synced());
        if let Some(from) = from.filter(|from| Some(*from) <= base.own.last()) {
            let (topic, me) = (cx.topic, cx.me);
            cx.push(Output::Inspect(Inspection(Question::Outranked {
                topic,
                me,
                from,
            })));
        }
    }
}

/// Each keeps its date, and so its place among the values of other devices and people.
pub(super) fn write_again(
    base: &mut Base,
    completion: &mut Completion,
    values: Vec<Outranked>,
    cx: &mut Context<'_>,
) {
    for value in values {
        let write = Write {
            command: CommandId::INTERNAL,
            kind: Kind::VALUE,
            entries: vec![value.items],
            key: None,
            date: WriteDate::Exactly(value.time),
        };
        writer::publish(base, completion, write, cx);
    }
}
