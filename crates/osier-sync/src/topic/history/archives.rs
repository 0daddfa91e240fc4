//! What the archives have announced, and who was seen to come and go (`CMP-42`, `POL-205`).

use osier_core::{NodeId, Point, RunQuery, RunRow, Timestamp};
use osier_policy::Heard;
use osier_session::Summary;

use crate::topic::{
    base::Base,
    history::History,
    peers::{Presented, peer::Peer},
};

impl History {
    /// Takes in an archive's checkpoint that says nothing of whether the archive is in reach.
    pub(crate) fn learn(&mut self, base: &Base, heard: &Heard) {
        self.ledger.learn(heard);
        self.confirm_by_tips(base, heard);
    }

    /// Takes in the checkpoint that an archive has presented in a session. `is_fresh` says that this node has been awake
    /// since the session began.
    pub(crate) fn meet(&mut self, base: &mut Base, heard: &Heard, is_fresh: bool) {
        if is_fresh {
            self.ledger.meet(heard);
        } else {
            self.ledger.meet_across_sleep(heard);
        }
        // The connection can close before the session's events are through.
        let peer = base.peers.get(&heard.node);
        if !peer.is_some_and(Peer::is_reached) && !base.is_stopping() {
            self.ledger.leave(heard.node);
        }
        self.on_ledger_news(base);
    }

    /// The same for a node that is no archive now, but may have been one.
    pub(crate) fn meet_untrusted(&mut self, heard: &Heard) {
        self.ledger.meet_untrusted(heard);
    }

    /// Takes in what a node presented before it became an archive.
    pub(crate) fn meet_new_archive(&mut self, base: &mut Base, presented: &Presented) {
        // A node that is gone was no archive while it was here, so nobody waits for it.
        if !presented.is_in_reach {
            return;
        }
        self.ledger.meet(&presented.heard);
        if presented.is_covered {
            self.cover(base, &presented.heard);
        }
    }

    /// This node has seen a peer go out of reach, or leave the topic.
    pub(crate) fn note_departure(&mut self, node: NodeId) {
        self.ledger.leave(node);
    }

    /// The archives may go on where this node cannot see them, so none counts as having left (`POL-205`).
    pub(crate) fn lose_sight_of_archives(&mut self) {
        self.ledger.sleep();
    }

    /// Takes in the summary of a handshake, which arrives before its checkpoint.
    pub(crate) fn await_checkpoint(
        &mut self,
        base: &Base,
        node: NodeId,
        theirs: &Summary,
        opened: Timestamp,
    ) {
        if !base.authority.is_archive(node) {
            return;
        }
        let entries = theirs.set.count();
        if theirs.state != base.commits.held().summary.state {
            self.ledger
                .await_checkpoint(node, entries, theirs.state, opened);
        }
        self.ledger.note_handshake(node, entries, theirs.state);
        if !base.commits.is_whole() {
            // A timeline must not be proven between the handshake and its checkpoint (`CMP-223`).
            self.ledger.reopen_hint(node);
        }
    }

    /// Takes in an archive's answer to a question about runs (`CMP-225`).
    pub(crate) fn learn_runs(&mut self, query: &RunQuery, heard: &Heard, rows: Vec<RunRow>) {
        self.ledger.answered(query, heard, rows);
    }

    pub(crate) fn learn_runs_of_bucket(
        &mut self,
        base: &mut Base,
        point: Point,
        rows: Vec<RunRow>,
    ) {
        self.ledger.read_from_bucket(point, rows);
        self.on_ledger_news(base);
    }
}
