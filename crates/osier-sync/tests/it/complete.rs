//! How a node decides completeness in common situations (`POL-5`).

use osier_core::{
    Away, Completeness, CompletenessRecord, KnownPeer, NodeId, Role, Timestamp, TopicNotes,
};
use osier_session::{
    Mode,
    testing::{MemorySource, Pair, PairConfig},
};
use osier_status::{Synced, TopicPhase};
use osier_sync::{CommandId, Input, Output, Reply, SessionEvent, SessionKey, TopicSetup};

use crate::harness::{Harness, node, setup};

const HOUR: u64 = 3_600_000;

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn complete() -> Completeness {
    Completeness::Complete { away: Vec::new() }
}

impl Harness {
    /// Drains each requested session from an empty provider that reports `completeness`. Returns
    /// the providers.
    fn drain_all(&mut self, completeness: &Completeness) -> Vec<NodeId> {
        let opened = self.take_opened();
        for (_, key) in &opened {
            self.drain_with(*key, completeness);
        }
        opened.into_iter().map(|(provider, _)| provider).collect()
    }

    fn drain_with(&mut self, key: SessionKey, completeness: &Completeness) {
        let nothing = || MemorySource::with(1, &[]);
        let mut pair = Pair::new(PairConfig {
            completeness: completeness.clone(),
            ..PairConfig::new(&nothing(), &nothing())
        });
        pair.run();
        self.start_session(key, Mode::Equal);
        let end = pair.client_ends.pop().expect("it has an end");
        let event = SessionEvent::ClientEnded(end);
        self.input(Input::Session { key, event });
    }

    /// Advances `ms` with no peer answering.
    fn advance_alone(&mut self, ms: u64) {
        self.advance_with_only(0, &complete(), ms);
    }

    /// Advances time with only `provider` answering, reporting `completeness`. Returns its session
    /// count.
    fn advance_with_only(&mut self, provider: u64, completeness: &Completeness, ms: u64) -> usize {
        let mut asked = 0;
        for _ in 0..ms / 500 {
            for (with, key) in self.take_opened() {
                if with == node(provider) {
                    self.drain_with(key, completeness);
                    asked += 1;
                } else {
                    self.fail_dial(key);
                }
            }
            self.advance(500);
        }
        asked
    }

    fn neighbor(&mut self, of: u64, up: bool) {
        self.input(Input::Neighbor {
            topic: self.topic,
            peer: node(of),
            up,
        });
        if !up {
            self.input(Input::PeerLost { peer: node(of) });
        }
    }

    fn synced(&self) -> Option<Synced> {
        let state = self.engine.state(self.topic, self.clock());
        state.expect("the topic is open").synced
    }

    /// The status detail for a provider.
    fn detail(&self, of: u64) -> String {
        let state = self.engine.state(self.topic, self.clock());
        let providers = state.expect("the topic is open").providers;
        let provider = providers
            .into_iter()
            .find(|provider| provider.node == node(of));
        provider
            .and_then(|provider| provider.caveat)
            .expect("it has one")
    }
}

/// Node `me` starts with these notes.
fn open_with_notes(me: u64, owner: u64, role: Role, notes: TopicNotes) -> Harness {
    let setup = TopicSetup {
        notes,
        ..setup(owner, role)
    };
    Harness::open_with_setup(me, owner, setup)
}

#[test]
fn a_partial_archive_confirms_history_only_once_it_is_complete() {
    let mut harness = Harness::open(3, 1, Role::Peer);
    harness.trust_archive(2);
    harness.advance_with_only(2, &Completeness::Partial, 1_000);
    assert_eq!(
        harness.phase(),
        TopicPhase::Syncing,
        "it may get the rest soon"
    );
    let asked = harness.advance_with_only(2, &Completeness::Partial, 30_000);
    assert!((3..12).contains(&asked), "asked {asked} times in 30 s");
    assert_eq!(harness.phase(), TopicPhase::Failed);
    let detail = harness.detail(2);
    assert!(detail.contains("not complete itself"), "{detail}");
    harness.advance_with_only(2, &complete(), 60_000);
    assert_eq!(
        harness.synced().map(|synced| synced.provider),
        Some(node(2))
    );
}

#[test]
fn an_outdated_archive_reports_its_time_and_the_unseen_archives() {
    let mut harness = Harness::open(3, 1, Role::Peer);
    harness.trust_archive(2);
    let said = Completeness::Outdated {
        complete_until: at(HOUR),
        unseen: vec![node(1)],
    };
    harness.advance_with_only(2, &said, 10_000);
    assert_eq!(harness.phase(), TopicPhase::Failed);
    let detail = harness.detail(2);
    assert!(detail.contains("1970-01-01T01:00:00Z"), "{detail}");
    assert!(detail.contains(&node(1).short()), "{detail}");
}

/// The archive at home, and the owner's laptop.
#[test]
fn an_archive_stays_complete_when_the_owner_leaves_and_when_it_is_restarted() {
    let mut home = Harness::open(2, 1, Role::Archive);
    home.neighbor(1, true);
    let asked_at = at(home.wall_ms);
    let asked = home.drain_all(&complete());
    assert_eq!(asked, [node(1)]);
    assert_eq!(home.synced().map(|synced| synced.provider), Some(node(1)));
    home.wall_ms = HOUR;
    home.neighbor(1, false);
    home.advance_alone(10_000);
    // The time is that of the evidence, not of noticing the loss.
    let away = vec![Away {
        node: node(1),
        since: asked_at,
    }];
    let synced = home.synced().expect("nothing is missing");
    assert_eq!((synced.provider, &synced.away), (node(2), &away));

    let notes = home.notes.clone();
    let mut restarted = open_with_notes(2, 1, Role::Archive, notes);
    restarted.advance_alone(10_000);
    let synced = restarted.synced().expect("nothing is missing");
    assert_eq!((synced.provider, &synced.away), (node(2), &away));
}

/// The owner went on writing while the archive was off.
#[test]
fn an_archive_that_stopped_while_the_owner_was_there_may_lack_something() {
    let mut home = Harness::open(2, 1, Role::Archive);
    home.neighbor(1, true);
    home.drain_all(&complete());
    home.input(Input::Stop);
    let notes = home.notes.clone();
    assert!(
        notes
            .completeness
            .is_some_and(|record| record.has_everything)
    );
    let mut restarted = open_with_notes(2, 1, Role::Archive, notes);
    restarted.advance_alone(10_000);
    assert_eq!(restarted.phase(), TopicPhase::Failed);
    let detail = restarted.detail(1);
    assert!(detail.contains("may hold entries"), "{detail}");
}

#[test]
fn an_owner_that_starts_compares_with_known_peers_first() {
    let known = KnownPeer {
        checkpoint: None,
        node: node(7),
        addresses: vec!["127.0.0.1:7".to_owned()],
        reached: at(5),
        in_sync_until: None,
    };
    let notes = TopicNotes {
        completeness: Some(CompletenessRecord::new(true, at(0))),
        peers: vec![known],
        ..TopicNotes::default()
    };
    let mut owner = open_with_notes(1, 1, Role::Archive, notes.clone());
    owner.advance(2_000);
    assert_eq!(owner.phase(), TopicPhase::Syncing);
    assert_eq!(owner.drain_all(&Completeness::Partial), [node(7)]);
    assert_eq!(owner.synced().map(|synced| synced.provider), Some(node(1)));

    let mut alone = open_with_notes(1, 1, Role::Archive, notes);
    alone.advance(4_900);
    assert_eq!(alone.phase(), TopicPhase::Syncing);
    alone.advance(200);
    assert_eq!(
        alone.phase(),
        TopicPhase::Synced,
        "it waits for 5 s at most"
    );
}

#[test]
fn an_owner_that_lost_its_store_is_complete_by_an_archive_or_by_declaration() {
    let notes = TopicNotes {
        completeness: Some(CompletenessRecord::new(false, at(0))),
        ..TopicNotes::default()
    };
    let mut owner = open_with_notes(1, 1, Role::Archive, notes.clone());
    owner.trust_as(3, Role::Peer);
    for _ in 0..20 {
        owner.drain_all(&complete());
        owner.advance(500);
    }
    let synced = owner.synced().expect("it has all that the writer has");
    assert!(!synced.coverage.is_complete(), "{synced:?}");
    owner.trust_archive(2);
    for _ in 0..20 {
        owner.drain_all(&complete());
        owner.advance(500);
    }
    let synced = owner.synced().expect("an archive has everything");
    assert!(synced.coverage.is_complete(), "{synced:?}");

    let mut declared = open_with_notes(1, 1, Role::Archive, notes);
    declared.advance_alone(10_000);
    assert_eq!(declared.phase(), TopicPhase::Failed);
    let command = CommandId(9);
    let topic = declared.topic;
    declared.input(Input::DeclareComplete { command, topic });
    assert_eq!(declared.phase(), TopicPhase::Failed, "not durable yet");
    declared.finish_commits();
    assert_eq!(declared.phase(), TopicPhase::Synced);
    let notes = declared.notes.clone();
    let answered = declared.outputs.iter().any(
        |output| matches!(output, Output::Reply { command, result: Ok(Reply::Done) } if command.0 == 9),
    );
    assert!(answered);
    let restarted = open_with_notes(1, 1, Role::Archive, notes);
    let state = restarted.engine.state(topic, restarted.clock());
    assert!(state.is_some_and(|state| state.declared.is_some()));
}

#[test]
fn a_stopping_node_opens_no_session_and_emits_no_event() {
    let mut harness = Harness::open(3, 1, Role::Peer);
    harness.trust_archive(2);
    let (_, key) = harness.take_opened().remove(0);
    harness.input(Input::Stop);
    harness.fail_dial(key);
    harness.advance(10_000);
    let acts = |output: &&Output| matches!(output, Output::OpenSession(_) | Output::Emit { .. });
    let acts: Vec<_> = harness.outputs.iter().filter(acts).collect();
    assert!(acts.is_empty(), "{acts:?}");
}

#[test]
fn a_loss_withdraws_completeness_until_an_archive_has_drained() {
    let mut home = Harness::open(2, 1, Role::Archive);
    home.drain_all(&complete());
    home.input(Input::LossFound { topic: home.topic });
    assert_eq!(home.synced(), None);
    assert!(
        home.notes
            .completeness
            .is_some_and(|record| !record.has_everything)
    );
    home.advance_with_only(1, &complete(), 2_000);
    assert!(home.synced().is_some());
    assert!(
        home.notes
            .completeness
            .is_some_and(|record| record.has_everything)
    );
}

/// `POL-207`.
#[test]
fn an_away_time_does_not_advance_without_a_session() {
    let mut home = Harness::open(2, 1, Role::Archive);
    let since = at(home.wall_ms);
    home.drain_all(&complete());
    home.wall_ms = HOUR;
    for up in [false, true, false] {
        home.neighbor(1, up);
    }
    home.advance_alone(10_000);
    let away = home.synced().map(|synced| synced.away);
    assert_eq!(
        away,
        Some(vec![Away {
            node: node(1),
            since
        }])
    );
}
