//! How many replies each shown message has (`THR-4`).

use std::collections::BTreeMap;

use osier_core::{Seq, SubjectId, Thread};
use osier_session::{ReplyCount, Threads, ViewError};

use super::{message::Message, values::Sources};

/// What the store has of the threads that are shown, so that an update reads only those that have changed.
#[derive(Debug, Default)]
pub(super) struct StoredReplies(BTreeMap<Thread, Stored>);

#[derive(Debug)]
enum Stored {
    /// No provider has counted them.
    All(u64),
    /// This node's that have their content.
    Own(Vec<Seq>),
}

impl StoredReplies {
    pub(super) fn forget(&mut self, thread: Thread) {
        self.0.remove(&thread);
    }

    /// Sets [`Message::replies`].
    pub(super) fn count(
        &mut self,
        messages: &mut [Message],
        sources: &Sources<'_>,
    ) -> Result<(), ViewError> {
        let mut earlier = std::mem::take(&mut self.0);
        let threads = Threads::new(sources.view)?;
        let shown = count_shown(messages);
        for message in messages {
            let thread = Thread(message.hash());
            let Some(answers) = answers(thread, sources) else {
                continue;
            };
            let answer = answers.iter().max_by_key(|answer| answer.count);
            let stored = match (earlier.remove(&thread), answer) {
                (Some(all @ Stored::All(_)), None) => all,
                (Some(own @ Stored::Own(_)), Some(_)) => own,
                (_, None) => Stored::All(threads.count(thread, sources.own.me)?.count),
                (_, Some(_)) => Stored::own(&threads, thread, sources)?,
            };
            let count = stored.add_to(answer.copied().unwrap_or_default(), sources);
            // A count may lag by a second, and offline it lacks what only the saved screen has.
            message.replies = Some(count.max(shown.get(&thread).copied().unwrap_or(0)));
            self.0.insert(thread, stored);
        }
        Ok(())
    }
}

impl Stored {
    fn own(
        threads: &Threads<'_>,
        thread: Thread,
        sources: &Sources<'_>,
    ) -> Result<Self, ViewError> {
        let replies = threads.replies(thread, Some(&sources.own.me))?;
        let readable = replies.iter().filter(|(_, is_readable)| **is_readable);
        Ok(Self::Own(
            readable.filter_map(|(mark, _)| mark.seq()).collect(),
        ))
    }

    fn add_to(&self, answer: ReplyCount, sources: &Sources<'_>) -> u64 {
        match self {
            Self::All(count) => *count,
            Self::Own(own) => {
                let is_uncounted =
                    |seq: &&Seq| Some(**seq) > answer.own_last && sources.own.awaits(**seq);
                let uncounted = own.iter().filter(is_uncounted).count();
                answer.count.saturating_add(uncounted as u64)
            }
        }
    }
}

/// `None` if a provider of release 0.3.0 has answered, which may have replies that no other has counted.
fn answers(thread: Thread, sources: &Sources<'_>) -> Option<Vec<ReplyCount>> {
    let mut answers = Vec::new();
    for subjects in sources.fetched {
        let set = subjects.sets.get(&SubjectId::of_message(thread.0));
        answers.extend(set.map(|set| set.replies));
        subjects.has_counts.then_some(())?;
    }
    Some(answers)
}

fn count_shown(messages: &[Message]) -> BTreeMap<Thread, u64> {
    let mut counts = BTreeMap::new();
    for thread in messages
        .iter()
        .filter_map(|message| Thread::of(&message.entry))
    {
        *counts.entry(thread).or_default() += 1;
    }
    counts
}
