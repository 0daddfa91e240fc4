//! The node's own chain in a topic: one commit of own entries is in flight at a time, so a write
//! that fails leaves no gap, and what waits meanwhile goes into the next commit together.

use std::collections::VecDeque;

use bytes::Bytes;
use osier_core::{
    Entry, EntryDraft, EntryHash, Kind, NodeId, NodeSecret, Seq, Timestamp, TopicId, Verified,
};

use crate::{
    input::CommandId,
    limit::{DEPS_TRACKED_MAX, PUBLISH_COMMIT_ENTRIES_MAX, PUBLISHES_WAITING_MAX},
    output::CommandError,
};

/// Entries that an application wants written.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) command: CommandId,
    pub(crate) kind: Kind,
    pub(crate) entries: Vec<Vec<Bytes>>,
}

/// Commands to answer when their entries are durable, with these.
pub(crate) type Writes = Vec<(CommandId, Vec<EntryHash>)>;

/// Own entries on their way to disk.
#[derive(Debug)]
struct InFlight {
    tip: Option<(Seq, EntryHash)>,
    commands: Writes,
}

/// A command with the entries signed for it.
type Signed = (CommandId, Vec<Verified<Entry>>);

/// What one commit of own entries holds, and which commands it could not take.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub(crate) entries: Vec<Verified<Entry>>,
    pub(crate) refused: Vec<(CommandId, CommandError)>,
}

/// The writer of one topic.
#[derive(Debug)]
pub(crate) struct OwnChain {
    topic: TopicId,
    /// The last durable entry.
    tip: Option<(Seq, EntryHash)>,
    /// The last entry that somebody else is known to have; none before anybody was asked.
    replicated: Option<Seq>,
    waiting: VecDeque<Write>,
    in_flight: Option<InFlight>,
    /// The last entry seen of other authors, most recent last.
    deps: VecDeque<(NodeId, EntryHash)>,
}

impl OwnChain {
    pub(crate) fn new(topic: TopicId, tip: Option<(Seq, EntryHash)>) -> Self {
        let (waiting, deps) = (VecDeque::new(), VecDeque::new());
        Self {
            topic,
            tip,
            replicated: None,
            waiting,
            in_flight: None,
            deps,
        }
    }

    /// The last durable entry.
    pub(crate) fn last(&self) -> Option<Seq> {
        self.tip.map(|(seq, _)| seq)
    }

    /// Somebody else has the chain up to there.
    pub(crate) fn is_replicated(&mut self, upto: Option<Seq>) {
        self.replicated = self.replicated.max(upto);
    }

    /// From where on nobody else is known to have it.
    pub(crate) fn unreplicated(&self) -> Seq {
        self.replicated
            .map_or(Seq::FIRST, |seq| seq.next().unwrap_or(seq))
    }

    /// Notes another author's entry: the next own entry depends on it.
    pub(crate) fn saw(&mut self, author: NodeId, hash: EntryHash) {
        self.deps.retain(|(known, _)| *known != author);
        if self.deps.len() == DEPS_TRACKED_MAX {
            self.deps.pop_front();
        }
        self.deps.push_back((author, hash));
    }

    /// Queues a write.
    pub(crate) fn queue(&mut self, write: Write) -> Result<(), CommandError> {
        if self.waiting.len() >= PUBLISHES_WAITING_MAX {
            return Err(CommandError::Overloaded);
        }
        self.waiting.push_back(write);
        Ok(())
    }

    /// Signs what waits, if nothing is in flight.
    pub(crate) fn next_commit(&mut self, secret: &NodeSecret, wall: Timestamp) -> Written {
        let mut written = Written::default();
        if self.in_flight.is_some() {
            return written;
        }
        let mut tip = self.tip;
        let mut commands = Vec::new();
        while written.entries.len() < PUBLISH_COMMIT_ENTRIES_MAX
            && let Some(write) = self.waiting.pop_front()
        {
            match self.sign(write, &mut tip, secret, wall) {
                Ok((command, entries)) => {
                    commands.push((command, entries.iter().map(|e| e.hash()).collect()));
                    written.entries.extend(entries);
                }
                Err(refused) => written.refused.push(refused),
            }
        }
        if !commands.is_empty() {
            self.in_flight = Some(InFlight { tip, commands });
        }
        written
    }

    /// Signs one command's entries as a continuation of `tip`, all or none.
    fn sign(
        &self,
        write: Write,
        tip: &mut Option<(Seq, EntryHash)>,
        secret: &NodeSecret,
        wall: Timestamp,
    ) -> Result<Signed, (CommandId, CommandError)> {
        let invalid = |cause: String| (write.command, CommandError::Invalid(cause));
        let mut last = *tip;
        let mut entries = Vec::with_capacity(write.entries.len());
        for items in write.entries {
            let seq = match last {
                None => Seq::FIRST,
                Some((seq, _)) => seq
                    .next()
                    .ok_or_else(|| invalid("this chain is full".to_owned()))?,
            };
            let draft = EntryDraft {
                topic: self.topic,
                seq,
                prev: last.map(|(_, hash)| hash),
                deps: self.deps.iter().map(|(_, hash)| *hash).collect(),
                time: wall,
                kind: write.kind,
                items,
            };
            let entry = draft
                .sign(secret)
                .map_err(|error| invalid(error.to_string()))?;
            last = Some((seq, entry.hash()));
            entries.push(entry);
        }
        *tip = last;
        Ok((write.command, entries))
    }

    /// The commit in flight is durable: which commands to answer, with their entries.
    pub(crate) fn durable(&mut self) -> Writes {
        let done = self.in_flight.take().expect("own writes were in flight");
        // A peer may have shown a later entry of this chain meanwhile: it must not fork.
        self.tip = self.tip.max(done.tip);
        done.commands
    }

    /// Gives up the commit in flight: its commands. The chain stands where it stood.
    pub(crate) fn abandon(&mut self) -> Writes {
        self.in_flight.take().map_or(Vec::new(), |it| it.commands)
    }

    /// The node's own entry came back from a peer: this store has lost it (restored from a backup,
    /// say). The chain goes on after it, or it would fork.
    pub(crate) fn saw_own(&mut self, seq: Seq, hash: EntryHash) {
        if self.tip.is_none_or(|(mine, _)| mine < seq) {
            self.tip = Some((seq, hash));
        }
    }

    /// Another author's entries have left the history: nothing is to depend on them.
    pub(crate) fn forget_deps(&mut self) {
        self.deps.clear();
    }

    /// Commands that wait and will not be carried out: this node may no longer write, or leaves.
    pub(crate) fn refuse_waiting(&mut self) -> Vec<CommandId> {
        self.waiting.drain(..).map(|write| write.command).collect()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::{secret, topic};

    use super::*;

    fn write(n: u64) -> Write {
        let entries = vec![vec![Bytes::from_static(b"x")]];
        Write {
            command: CommandId(n),
            kind: Kind::APPLICATION,
            entries,
        }
    }

    fn commit(chain: &mut OwnChain) -> Vec<u64> {
        let written = chain.next_commit(&secret(1), Timestamp::default()).entries;
        written.iter().map(|e| e.header().seq().get()).collect()
    }

    #[test]
    fn what_waits_goes_together_and_a_failure_leaves_no_gap() {
        let mut chain = OwnChain::new(topic(), None);
        chain.queue(write(1)).unwrap();
        assert_eq!(commit(&mut chain), [1]);
        chain.queue(write(2)).unwrap();
        chain.queue(write(3)).unwrap();
        assert_eq!(commit(&mut chain), [0; 0], "one commit at a time");
        assert!(matches!(chain.abandon()[..], [(CommandId(1), _)]));
        assert_eq!(commit(&mut chain), [1, 2]);
        assert_eq!(chain.durable().len(), 2);
        chain.queue(write(4)).unwrap();
        assert_eq!(commit(&mut chain), [3]);
    }

    /// A node that was restored writes, and hears of its own later entries before that is on disk.
    #[test]
    fn a_commit_does_not_take_back_what_a_peer_has_shown() {
        let mut chain = OwnChain::new(topic(), None);
        chain.queue(write(1)).unwrap();
        assert_eq!(commit(&mut chain), [1]);
        chain.saw_own(Seq::new(50).unwrap(), EntryHash::MIN);
        chain.durable();
        chain.queue(write(2)).unwrap();
        assert_eq!(commit(&mut chain), [51]);
    }

    #[test]
    fn an_entry_without_items_is_refused_alone() {
        let mut chain = OwnChain::new(topic(), None);
        chain
            .queue(Write {
                entries: vec![vec![]],
                ..write(1)
            })
            .unwrap();
        chain.queue(write(2)).unwrap();
        let written = chain.next_commit(&secret(1), Timestamp::default());
        assert_eq!(written.entries.len(), 1);
        assert!(matches!(
            written.refused[..],
            [(CommandId(1), CommandError::Invalid(_))]
        ));
    }
}
