//! Assembles each commit: its entries, and the notes that must be durable with them.

use std::collections::BTreeSet;

use osier_core::{Control, Entry, NodeId, Note, Verified};

use crate::{
    context::Context,
    input::CommandId,
    limit::{COMPLETE_SAVE_EVERY_MS, PEER_SAVE_DELAY},
    output::{Commit, Output, Pruning},
    schedule::TopicTimer,
    tips::ChainLink,
    topic::{
        authority::{
            TrustChange,
            intake::{CutCheck, Screening},
            list_full_error,
        },
        base::Base,
        commits::{Batch, Origin},
        history::History,
    },
};

impl History {
    /// Edits the local trust list. The edit takes effect once it is durable.
    pub(crate) fn change_trust(
        &mut self,
        base: &mut Base,
        id: CommandId,
        edit: TrustChange,
        cx: &mut Context<'_>,
    ) {
        if !base.authority.trust().has_room_for(edit.0) {
            return cx.reply(id, Err(list_full_error()));
        }
        self.commit(base, Vec::new(), Origin::Trust(id, edit), cx);
    }

    /// An order to erase that was lost for a while may meet entries that were delivered since (`ENT-212`).
    fn spared_writers(&self, base: &Base, arriving: &[Verified<Entry>]) -> Vec<Note> {
        let owner = base.ticket().owner();
        let mut notes = Vec::new();
        for entry in arriving.iter().filter(|entry| entry.signer() == owner) {
            if let Some(Control::Revoke { node, last: None }) = Control::of(entry)
                && node != base.me
                && (owner == base.me || self.last_declaration(base) > Some(entry.header().time()))
            {
                notes.push(Note::Spare(node));
            }
        }
        notes
    }

    /// Returns the record to add to a commit, if the stored one is stale.
    fn completeness_due(&mut self) -> Option<Note> {
        let until = self.completeness.complete_until.as_millis();
        if until.saturating_sub(self.completeness_saved_ms) < COMPLETE_SAVE_EVERY_MS {
            return None;
        }
        self.completeness_saved_ms = until;
        Some(Note::Completeness(self.completeness))
    }

    /// Whether the stored ledger would be misread beside these entries and notes.
    fn needs_ledger(&self, base: &Base, entries: &[Verified<Entry>], notes: &[Note]) -> bool {
        let mut peers = notes.iter().filter_map(|note| match note {
            Note::Peer(peer) => Some(peer.node),
            _ => None,
        });
        // The disk must know which run has written each entry (`CMP-221`).
        // And a complete store that knows an archive but has no ledger would pass for one of 0.1.0.
        let names_archive = self.completeness.has_everything
            && peers.clone().any(|node| base.authority.is_archive(node));
        let begins_run = (!entries.is_empty() || names_archive) && !self.ledger.is_run_stored();
        // A recovery would wait for a replay node whose role is not stored (`STO-215`).
        let lacks_role =
            self.ledger_file.is_urgent && peers.any(|node| self.ledger.is_replay_node(node));
        begins_run || lacks_role
    }

    /// Emits [`Output::Commit`]. Unsaved peer records ride along, which saves a disk sync.
    pub(crate) fn commit(
        &mut self,
        base: &mut Base,
        mut entries: Vec<Verified<Entry>>,
        origin: Origin,
        cx: &mut Context<'_>,
    ) {
        let batch = cx.next_batch();
        let screening = screen(base, &mut entries, &origin);

        base.clock.note_message_times(&base.authority, &entries, cx);
        let mut token = None;
        let mut trust = None;
        let mut cache = None;
        let mut notes = base.peers.take_unsaved(cx);
        match &origin {
            Origin::Session((peer, _), _, resume) => {
                token = resume.clone().map(|resume| (*peer, resume));
            }
            Origin::Token(peer, last) => token = Some((*peer, last.clone())),
            Origin::Trust(_, change) => trust = Some(*change),
            Origin::Declared(_, record, what) => {
                notes.extend(self.declaration_notes(*record, what));
            }
            // Anybody with the ticket can make an offer, also the revoked writer.
            Origin::Offered((client, _)) => {
                let is_unlimited = base.authority.is_closed()
                    || base.ticket().owner() == cx.me
                        && base.authority.records().grant(*client) == Some(true);
                notes.extend(is_unlimited.then_some(Note::SetAside));
            }
            Origin::Edit(_, edit) => cache = Some(edit.clone()),
            Origin::BucketRead(..) | Origin::Subscription(..) | Origin::Roster => {}
            Origin::Notes | Origin::Ledger => notes.push(Note::Completeness(self.completeness)),
            Origin::Own(keyed, _) => {
                notes.extend(self.completeness_due());
                notes.extend(keyed.iter().cloned().map(Note::Written));
            }
            Origin::Gossip | Origin::Delivered(..) => {
                notes.extend(self.completeness_due());
            }
        }
        let reuses_position = matches!(origin, Origin::Own(..)) && self.make_pending(&entries);
        let mut ledger = None;
        if reuses_position
            || matches!(origin, Origin::Ledger)
            || self.needs_ledger(base, &entries, &notes)
        {
            let (ledger_notes, write) = self.ledger.to_notes();
            notes.extend(ledger_notes);
            ledger = Some(write);
        }
        let pruning = match &origin {
            _ if base.mode.light().is_some() => Pruning::Never,
            Origin::Session((peer, key), ..) if base.peers.fetch_of(*peer) == Some(*key) => {
                Pruning::AtOnce
            }
            _ => Pruning::Periodically,
        };
        let control = base.authority.control_records(&entries);
        if !control.is_empty() && !matches!(origin, Origin::Own(..)) {
            notes.extend(self.spared_writers(base, &entries));
        }

        let may_prune = !entries.is_empty() && !base.commits.is_whole();
        let may_remove =
            may_prune || !control.is_empty() || cache.is_some() || !screening.notes.is_empty();
        notes.extend(screening.notes.iter().cloned());
        let live = match origin {
            Origin::Own(..) => BTreeSet::new(),
            _ => base.live.among(&entries, cx.wall),
        };
        base.commits.note_dates(&entries, cx.wall);
        let unreplicated = self.unreplicated(base, cx);
        let pending = Batch {
            live,
            origin,
            issued: cx.wall,
            floor_max: unreplicated.map(|own| own.floor_max),
            links: entries
                .iter()
                .map(|entry| ChainLink {
                    author: entry.signer(),
                    hash: entry.hash(),
                    seq: entry.header().seq(),
                    prev: entry.header().prev(),
                })
                .collect(),
            newest: entries.iter().map(|entry| entry.order_key()).max(),
            control: control.clone(),
            ledger,
            screening,
        };
        base.commits.begin(batch, pending);
        cx.push(Output::Commit(Commit {
            batch,
            topic: base.id(),
            entries,
            spared: may_remove.then_some(cx.me),
            token,
            control,
            trust,
            unreplicated,
            pruning,
            cache,
            notes,
        }));
    }

    pub(crate) fn save_notes(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.commit(base, Vec::new(), Origin::Notes, cx);
    }

    /// Stores an archive's record at once, since tickets depend on it. Others wait
    /// for the next commit, to avoid a disk sync per joining peer.
    pub(crate) fn save_peer(&mut self, base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
        if base.peers.mark_unsaved(node) {
            cx.wake_at(TopicTimer::SavePeers, cx.now.after(PEER_SAVE_DELAY));
        }

        if base.authority.is_archive(node) {
            self.save_notes(base, cx);
        }
    }
}

fn screen(base: &mut Base, entries: &mut Vec<Verified<Entry>>, origin: &Origin) -> Screening {
    let check = if !base.mode.judges_entries() {
        CutCheck::LeftToArchive
    } else if base.drops_unlinked() {
        CutCheck::DropsUnlinked
    } else {
        CutCheck::FollowsChain
    };
    // An archive serves another archive also while it doubts a cut.
    let is_vouched_for = is_vouched_for(base, origin) && !base.authority.is_archive(base.me);
    let Some(closed) = base.authority.roster_mut() else {
        return Screening::default();
    };
    let notes = match origin {
        Origin::Roster => closed.due_notes(base.me),
        _ => Vec::new(),
    };
    closed.screen(entries, notes, check, is_vouched_for)
}

/// Whether the entries come from an archive that had all the cuts that this node knows.
fn is_vouched_for(base: &Base, origin: &Origin) -> bool {
    let (Origin::Session((node, key), ..), Some(closed)) = (origin, base.authority.roster()) else {
        return false;
    };
    let session = base.peers.get(node).and_then(|peer| peer.session());
    base.authority.is_archive(*node)
        && session.is_some_and(|session| {
            session.key() == *key && session.opened() >= closed.narrowed_at()
        })
}

#[cfg(test)]
mod tests {
    use osier_core::{Writing, testing::Chain};

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER};

    #[test]
    fn the_first_entries_of_a_run_take_the_ledger_to_disk() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        for entries in [Vec::new(), vec![Chain::new(OWNER).next(b"first")]] {
            completion
                .history
                .commit(&mut base, entries, Origin::Gossip, &mut fixture.cx());
            let [Output::Commit(commit)] = &fixture.take_outputs()[..] else {
                panic!("no single commit")
            };
            let has_ledger = commit
                .notes
                .iter()
                .any(|note| matches!(note, Note::Ledger(_)));
            assert_eq!(has_ledger, !commit.entries.is_empty());
        }
    }
}
