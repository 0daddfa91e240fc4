//! Links and signs local entries. Only one commit is in flight at a time, so a failed write leaves
//! no gap in the chain. Writes that queue up meanwhile share the next commit.

use std::collections::VecDeque;

use bytes::Bytes;
use osier_core::{
    Entry, EntryDraft, EntryHash, Head, KeyedWrite, Kind, NodeSecret, Seq, Thread, Timestamp,
    TopicId, Verified, WriteKey,
};
use osier_status::CommandError;

use crate::{
    input::CommandId,
    limit::{
        DEPS_TRACKED_MAX, MESSAGES_PER_MILLISECOND_MAX, PUBLISH_COMMIT_ENTRIES_MAX,
        PUBLISHES_WAITING_MAX,
    },
};

/// A publish command, with one list of items per entry.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) command: CommandId,
    pub(crate) kind: Kind,
    pub(crate) entries: Vec<Vec<Bytes>>,
    pub(crate) key: Option<WriteKey>,
    pub(crate) date: WriteDate,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum WriteDate {
    Now,
    NotBefore(Timestamp),
    Exactly(Timestamp),
}

/// Commands that await a reply, with the hashes of their entries.
pub(crate) type Writes = Vec<(CommandId, Vec<EntryHash>)>;

/// The commit that the disk is working on.
#[derive(Debug)]
struct InFlight {
    tip: Option<(Seq, EntryHash)>,
    commands: Writes,
}

/// Spreads the messages of one commit over milliseconds, because nodes fetch, keep and prune those whole (`TML-17`).
#[derive(Debug, Default)]
struct Dates {
    latest: Timestamp,
    /// The messages that are dated `latest`.
    messages: usize,
}

impl Dates {
    fn next(&mut self, kind: Kind, earliest: Timestamp) -> Timestamp {
        if kind == Kind::VALUE {
            return earliest.max(self.latest);
        }
        if !kind.is_message() {
            return earliest;
        }
        let is_full = self.messages == MESSAGES_PER_MILLISECOND_MAX;
        let free = Timestamp::from_millis(self.latest.as_millis().saturating_add(is_full.into()));
        let time = earliest.max(free);
        if time > self.latest {
            self.messages = 0;
        }
        self.latest = time;
        self.messages += 1;
        time
    }
}

type Signed = (CommandId, Vec<Verified<Entry>>);

/// The entries for the next commit, and the commands that were invalid.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub(crate) entries: Vec<Verified<Entry>>,
    pub(crate) keyed: Vec<KeyedWrite>,
    pub(crate) refused: Vec<(CommandId, CommandError)>,
}

#[derive(Debug)]
pub(crate) struct OwnChain {
    topic: TopicId,
    /// The last durable entry.
    tip: Option<(Seq, EntryHash)>,
    /// The last entry known to be stored on another node.
    replicated: Option<Seq>,
    /// No control record is dated earlier (`ENT-243`).
    latest_record: Timestamp,
    waiting: VecDeque<Write>,
    in_flight: Option<InFlight>,
    /// The latest entry of each other author, most recent last.
    deps: VecDeque<Head>,
    /// How many of them an entry names, unless it has Nostr events.
    deps_max: usize,
}

impl OwnChain {
    pub(crate) fn new(
        topic: TopicId,
        tip: Option<(Seq, EntryHash)>,
        latest_record: Timestamp,
    ) -> Self {
        let waiting = VecDeque::new();
        let deps = VecDeque::new();
        Self {
            topic,
            tip,
            replicated: None,
            latest_record,
            waiting,
            in_flight: None,
            deps,
            deps_max: DEPS_TRACKED_MAX,
        }
    }

    pub(crate) fn last(&self) -> Option<Seq> {
        self.tip.map(|(seq, _)| seq)
    }

    pub(crate) const fn limit_dependencies(&mut self, most: usize) {
        self.deps_max = most;
    }

    pub(crate) const fn date_records_from(&mut self, time: Timestamp) {
        self.latest_record = time;
    }

    /// Records that another node stores the chain up to `upto`.
    pub(crate) fn mark_replicated(&mut self, upto: Option<Seq>) {
        self.replicated = self.replicated.max(upto);
    }

    /// The first entry without a known replica.
    pub(crate) fn unreplicated(&self) -> Seq {
        self.replicated
            .map_or(Seq::FIRST, |seq| seq.next().unwrap_or(seq))
    }

    /// Makes another author's entry a dependency of the next local entry, unless a later one is.
    /// Readers rely on that to notice what the writer knew and they lack (`GRP-8`).
    pub(crate) fn add_dependency(&mut self, head: Head) {
        let is_later = |known: &Head| known.author == head.author && known.seq > head.seq;
        if self.deps.iter().any(is_later) {
            return;
        }
        self.deps.retain(|known| known.author != head.author);
        if self.deps.len() == DEPS_TRACKED_MAX {
            self.deps.pop_front();
        }
        self.deps.push_back(head);
    }

    pub(crate) fn queue(&mut self, write: Write) -> Result<(), CommandError> {
        if self.waiting.len() >= PUBLISHES_WAITING_MAX {
            return Err(CommandError::Overloaded);
        }
        self.waiting.push_back(write);
        Ok(())
    }

    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether a control record is queued, or a write of the engine's own is not durable yet.
    pub(crate) fn has_waiting_record(&self) -> bool {
        let mut in_flight = self.in_flight.iter().flat_map(|commit| &commit.commands);
        in_flight.any(|(command, _)| *command == CommandId::INTERNAL)
            || self
                .waiting
                .iter()
                .any(|write| write.kind == Kind::CONTROL || write.command == CommandId::INTERNAL)
    }

    /// Signs the queued writes, unless a commit is in flight. `date` gives the time of each kind.
    pub(crate) fn next_commit(
        &mut self,
        secret: &NodeSecret,
        date: impl Fn(Kind) -> Timestamp,
    ) -> Written {
        let mut written = Written::default();
        if self.in_flight.is_some() {
            return written;
        }
        let mut tip = self.tip;
        let mut commands = Vec::new();
        let mut dates = Dates::default();
        while written.entries.len() < PUBLISH_COMMIT_ENTRIES_MAX
            && let Some(write) = self.waiting.pop_front()
        {
            let (key, kind) = (write.key, write.kind);
            let mut time = match write.date {
                WriteDate::Now => date(kind),
                WriteDate::NotBefore(earliest) => date(kind).max(earliest),
                WriteDate::Exactly(time) => time,
            };
            if write.kind == Kind::CONTROL {
                time = time.max(self.latest_record);
            }
            match self.sign(write, &mut tip, secret, (time, &mut dates)) {
                Ok((command, entries)) => {
                    // The caller knows nothing of the pointers before its replies.
                    let asked = entries.iter().filter(|entry| entry.header().kind() == kind);
                    let hashes: Vec<_> = asked.map(|entry| entry.hash()).collect();
                    if let (Some(key), Some((last, _))) = (key, tip) {
                        written.keyed.push(KeyedWrite {
                            key,
                            last,
                            hashes: hashes.clone(),
                        });
                    }
                    commands.push((command, hashes));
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
        (earliest, dates): (Timestamp, &mut Dates),
    ) -> Result<Signed, (CommandId, CommandError)> {
        let invalid = |cause: String| (write.command, CommandError::Invalid(cause));
        let named = if write.kind == Kind::NOSTR {
            DEPS_TRACKED_MAX
        } else {
            self.deps_max
        };
        let latest = self.deps.iter().skip(self.deps.len().saturating_sub(named));
        let deps: Vec<EntryHash> = latest.map(|head| head.hash).collect();
        let mut last = *tip;
        let mut entries = Vec::with_capacity(write.entries.len());
        let mut append = |kind, time, items: &mut dyn FnMut(Seq) -> Vec<Bytes>| {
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
                deps: deps.clone(),
                time,
                kind,
                items: items(seq),
            };
            let entry = draft
                .sign(secret)
                .map_err(|error| invalid(error.to_string()))?;
            last = Some((seq, entry.hash()));
            entries.push(entry);
            Ok(())
        };
        for mut items in write.entries {
            let bytes: usize = items.iter().map(Bytes::len).sum();
            if bytes > osier_core::limit::ENTRY_BODY_BYTES_MAX {
                let cause = format!("an entry holds at most 1 MiB, not {bytes} bytes; split it");
                return Err(invalid(cause));
            }
            let time = dates.next(write.kind, earliest);
            // It comes first, so that no cut of the chain keeps a reply without it (`THR-2`).
            if let Some(thread) = Thread::of_draft(write.kind, &items) {
                append(Kind::VALUE, time, &mut |seq| thread.pointer(seq, time))?;
            }
            append(write.kind, time, &mut |_| std::mem::take(&mut items))?;
        }
        *tip = last;
        Ok((write.command, entries))
    }

    /// Advances the tip after a successful commit, and returns the commands to answer.
    pub(crate) fn durable(&mut self) -> Writes {
        let done = self.in_flight.take().expect("own writes were in flight");
        // A peer may have returned a later entry of ours meanwhile. Going back would fork.
        self.tip = self.tip.max(done.tip);
        done.commands
    }

    /// Drops the commit in flight without advancing the tip, and returns its commands.
    pub(crate) fn abandon(&mut self) -> Writes {
        self.in_flight
            .take()
            .map_or(Vec::new(), |commit| commit.commands)
    }

    /// Continues after an own entry that the store had lost (say, in a restore), to avoid a fork.
    pub(crate) fn advance_tip(&mut self, seq: Seq, hash: EntryHash) {
        if self.tip.is_none_or(|(mine, _)| mine < seq) {
            self.tip = Some((seq, hash));
        }
    }

    /// Called when a revocation removes entries: depending on them would open holes.
    pub(crate) fn forget_deps(&mut self) {
        self.deps.clear();
    }

    /// Empties the queue, and returns the commands to reject.
    pub(crate) fn refuse_waiting(&mut self) -> Vec<CommandId> {
        self.waiting.drain(..).map(|write| write.command).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_core::testing::{secret, topic};

    use super::*;

    fn write(n: u64) -> Write {
        let entries = vec![vec![Bytes::from_static(b"x")]];
        Write {
            key: None,
            date: WriteDate::Now,
            command: CommandId(n),
            kind: Kind::APPLICATION,
            entries,
        }
    }

    fn commit(chain: &mut OwnChain) -> Vec<u64> {
        let written = chain
            .next_commit(&secret(1), |_| Timestamp::default())
            .entries;
        written.iter().map(|e| e.header().seq().get()).collect()
    }

    #[test]
    fn queued_writes_share_a_commit_and_a_failure_leaves_no_gap() {
        let mut chain = OwnChain::new(topic(), None, Timestamp::default());
        chain.queue(write(1)).unwrap();
        assert_eq!(commit(&mut chain), [1]);
        chain.queue(write(2)).unwrap();
        chain.queue(write(3)).unwrap();
        assert_eq!(commit(&mut chain), [0; 0], "one commit at a time");
        assert_matches!(chain.abandon()[..], [(CommandId(1), _)]);
        assert_eq!(commit(&mut chain), [1, 2]);
        assert_eq!(chain.durable().len(), 2);
        chain.queue(write(4)).unwrap();
        assert_eq!(commit(&mut chain), [3]);
    }

    /// `TML-17`, `THR-2`.
    #[test]
    fn a_large_batch_is_spread_over_milliseconds_in_its_order() {
        let mut chain = OwnChain::new(topic(), None, Timestamp::default());
        let reply = vec![Bytes::from("text"), Thread(EntryHash::MIN).item()];
        let entries = vec![reply; 2 * MESSAGES_PER_MILLISECOND_MAX];
        chain
            .queue(Write {
                entries,
                ..write(1)
            })
            .unwrap();
        chain.queue(write(2)).unwrap();
        let written = chain
            .next_commit(&secret(1), |_| Timestamp::from_millis(5))
            .entries;
        let times: Vec<u64> = written
            .iter()
            .map(|entry| entry.header().time().as_millis())
            .collect();
        let with_pointers = 2 * MESSAGES_PER_MILLISECOND_MAX;
        assert_eq!(
            times,
            [vec![5; with_pointers], vec![6; with_pointers], vec![7]].concat()
        );
        assert_eq!(chain.durable()[0].1[0], written[1].hash());
    }

    /// A node that was restored writes, and hears of its own later entries before that is on disk.
    #[test]
    fn a_commit_does_not_rewind_a_tip_learned_from_a_peer() {
        let mut chain = OwnChain::new(topic(), None, Timestamp::default());
        chain.queue(write(1)).unwrap();
        assert_eq!(commit(&mut chain), [1]);
        chain.advance_tip(Seq::new(50).unwrap(), EntryHash::MIN);
        chain.durable();
        chain.queue(write(2)).unwrap();
        assert_eq!(commit(&mut chain), [51]);
    }

    /// GRP-8.
    #[test]
    fn an_entry_that_arrives_late_does_not_replace_a_later_dependency() {
        let mut chain = OwnChain::new(topic(), None, Timestamp::default());
        let head = |seq: u8| Head {
            author: secret(2).node_id(),
            seq: Seq::new(seq.into()).unwrap(),
            hash: EntryHash::from_bytes([seq; 32]),
        };
        chain.add_dependency(head(5));
        chain.add_dependency(head(4));
        chain.queue(write(1)).unwrap();
        let written = chain.next_commit(&secret(1), |_| Timestamp::default());
        assert_eq!(written.entries[0].header().deps(), [head(5).hash]);
    }

    #[test]
    fn an_entry_without_items_is_refused_alone() {
        let mut chain = OwnChain::new(topic(), None, Timestamp::default());
        chain
            .queue(Write {
                entries: vec![vec![]],
                ..write(1)
            })
            .unwrap();
        chain.queue(write(2)).unwrap();
        let written = chain.next_commit(&secret(1), |_| Timestamp::default());
        assert_eq!(written.entries.len(), 1);
        assert_matches!(
            written.refused[..],
            [(CommandId(1), CommandError::Invalid(_))]
        );
    }
}
