//! How a node decides completeness in common situations (`POL-5`).

use osier_core::{Away, Completeness, CompletenessRecord, KnownPeer};
use osier_status::Synced;

use super::*;

const HOUR: u64 = 3_600_000;

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn complete() -> Completeness {
    Completeness::Complete { away: Vec::new() }
}

impl Desk {
    /// Drains each requested session from an empty provider that reports `completeness`. Returns
    /// the providers.
    fn drains_all(&mut self, completeness: &Completeness) -> Vec<NodeId> {
        let opened = self.opened();
        for (_, key) in &opened {
            self.drains_with(*key, completeness);
        }
        opened.into_iter().map(|(provider, _)| provider).collect()
    }

    fn drains_with(&mut self, key: SessionKey, completeness: &Completeness) {
        let nothing = || MemorySource::with(1, &[]);
        let mut pair = Pair::new(PairConfig {
            completeness: completeness.clone(),
            ..PairConfig::new(&nothing(), &nothing())
        });
        pair.run();
        self.starts(key, Mode::Equal);
        let end = pair.client_ends.pop().expect("it has an end");
        let event = SessionEvent::ClientEnded(end);
        self.give(Input::Session { key, event });
    }

    /// Advances `ms` with no peer answering.
    fn is_alone_for(&mut self, ms: u64) {
        self.has_only(0, &complete(), ms);
    }

    /// Advances time with only `provider` answering, reporting `completeness`. Returns its session
    /// count.
    fn has_only(&mut self, provider: u64, completeness: &Completeness, ms: u64) -> usize {
        let mut asked = 0;
        for _ in 0..ms / 500 {
            for (with, key) in self.opened() {
                if with == node(provider) {
                    self.drains_with(key, completeness);
                    asked += 1;
                } else {
                    self.unreachable(key);
                }
            }
            self.pass(500);
        }
        asked
    }

    fn neighbor(&mut self, of: u64, up: bool) {
        self.give(Input::Neighbor {
            topic: self.topic,
            peer: node(of),
            up,
        });
        if !up {
            self.give(Input::PeerLost { peer: node(of) });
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
        let provider = providers.into_iter().find(|it| it.node == node(of));
        provider.and_then(|it| it.caveat).expect("it has one")
    }
}

/// Node `me` starts with these notes.
fn starts_with(me: u64, owner: u64, role: Role, notes: TopicNotes) -> Desk {
    let setup = TopicSetup {
        notes,
        ..setup(owner, role)
    };
    Desk::begin(me, owner, setup)
}

#[test]
fn an_archive_that_is_still_syncing_completes_nobody_until_it_is_done() {
    let mut desk = Desk::open(3, 1, Role::Peer);
    desk.trusts(2);
    desk.has_only(2, &Completeness::Partial, 1_000);
    assert_eq!(
        desk.phase(),
        TopicPhase::Syncing,
        "it may get the rest soon"
    );
    let asked = desk.has_only(2, &Completeness::Partial, 30_000);
    assert!((3..12).contains(&asked), "asked {asked} times in 30 s");
    assert_eq!(desk.phase(), TopicPhase::Failed);
    let detail = desk.detail(2);
    assert!(detail.contains("still syncing itself"), "{detail}");
    desk.has_only(2, &complete(), 60_000);
    assert_eq!(desk.synced().map(|synced| synced.provider), Some(node(2)));
}

#[test]
fn an_archive_that_was_off_says_since_when_and_who_is_away() {
    let mut desk = Desk::open(3, 1, Role::Peer);
    desk.trusts(2);
    let said = Completeness::Outdated {
        complete_until: at(HOUR),
        unseen: vec![node(1)],
    };
    desk.has_only(2, &said, 10_000);
    assert_eq!(desk.phase(), TopicPhase::Failed);
    let detail = desk.detail(2);
    assert!(detail.contains("1970-01-01T01:00:00Z"), "{detail}");
    assert!(detail.contains(&node(1).short()), "{detail}");
}

/// The archive at home, and the owner's laptop.
#[test]
fn an_archive_stays_complete_when_the_owner_leaves_and_when_it_is_restarted() {
    let mut home = Desk::open(2, 1, Role::Archive);
    home.neighbor(1, true);
    let asked_at = at(home.wall_ms);
    let asked = home.drains_all(&complete());
    assert_eq!(asked, [node(1)]);
    assert_eq!(home.synced().map(|synced| synced.provider), Some(node(1)));
    home.wall_ms = HOUR;
    home.neighbor(1, false);
    home.is_alone_for(10_000);
    // The time is that of the evidence, not of noticing the loss.
    let away = vec![Away {
        node: node(1),
        since: asked_at,
    }];
    let synced = home.synced().expect("nothing is missing");
    assert_eq!((synced.provider, &synced.away), (node(2), &away));

    let notes = home.notes.clone();
    let mut restarted = starts_with(2, 1, Role::Archive, notes);
    restarted.is_alone_for(10_000);
    let synced = restarted.synced().expect("nothing is missing");
    assert_eq!((synced.provider, &synced.away), (node(2), &away));
}

/// The owner went on writing while the archive was off.
#[test]
fn an_archive_that_stopped_while_the_owner_was_there_may_lack_something() {
    let mut home = Desk::open(2, 1, Role::Archive);
    home.neighbor(1, true);
    home.drains_all(&complete());
    home.give(Input::Stop);
    let notes = home.notes.clone();
    assert!(notes.completeness.is_some_and(|it| it.has_everything));
    let mut restarted = starts_with(2, 1, Role::Archive, notes);
    restarted.is_alone_for(10_000);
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
    let mut owner = starts_with(1, 1, Role::Archive, notes.clone());
    owner.pass(2_000);
    assert_eq!(owner.phase(), TopicPhase::Syncing);
    assert_eq!(owner.drains_all(&Completeness::Partial), [node(7)]);
    assert_eq!(owner.synced().map(|synced| synced.provider), Some(node(1)));

    let mut alone = starts_with(1, 1, Role::Archive, notes);
    alone.pass(4_900);
    assert_eq!(alone.phase(), TopicPhase::Syncing);
    alone.pass(200);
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
    let mut owner = starts_with(1, 1, Role::Archive, notes.clone());
    owner.trusts_as(3, Role::Peer);
    for _ in 0..20 {
        owner.drains_all(&complete());
        owner.pass(500);
    }
    let synced = owner.synced().expect("it has all that the writer has");
    assert!(!synced.coverage.is_complete(), "{synced:?}");
    owner.trusts(2);
    for _ in 0..20 {
        owner.drains_all(&complete());
        owner.pass(500);
    }
    let synced = owner.synced().expect("an archive has everything");
    assert!(synced.coverage.is_complete(), "{synced:?}");

    let mut declared = starts_with(1, 1, Role::Archive, notes);
    declared.is_alone_for(10_000);
    assert_eq!(declared.phase(), TopicPhase::Failed);
    let command = CommandId(9);
    let topic = declared.topic;
    declared.give(Input::DeclareComplete { command, topic });
    assert_eq!(declared.phase(), TopicPhase::Failed, "not durable yet");
    declared.store();
    assert_eq!(declared.phase(), TopicPhase::Synced);
    let notes = declared.notes.clone();
    let answered = declared.outputs.iter().any(
        |output| matches!(output, Output::Reply { command, result: Ok(Reply::Done) } if command.0 == 9),
    );
    assert!(answered);
    let restarted = starts_with(1, 1, Role::Archive, notes);
    let state = restarted.engine.state(topic, restarted.clock());
    assert!(state.is_some_and(|state| state.declared.is_some()));
}

#[test]
fn a_node_that_stops_opens_nothing_and_blames_nobody() {
    let mut desk = Desk::open(3, 1, Role::Peer);
    desk.trusts(2);
    let (_, key) = desk.opened().remove(0);
    desk.give(Input::Stop);
    desk.unreachable(key);
    desk.pass(10_000);
    let acts = |output: &&Output| matches!(output, Output::OpenSession(_) | Output::Emit { .. });
    let acts: Vec<_> = desk.outputs.iter().filter(acts).collect();
    assert!(acts.is_empty(), "{acts:?}");
}

#[test]
fn a_loss_ends_complete_until_an_archive_has_drained_again() {
    let mut home = Desk::open(2, 1, Role::Archive);
    home.drains_all(&complete());
    home.give(Input::LossFound { topic: home.topic });
    assert_eq!(home.synced(), None);
    assert!(home.notes.completeness.is_some_and(|it| !it.has_everything));
    home.has_only(1, &complete(), 2_000);
    assert!(home.synced().is_some());
    assert!(home.notes.completeness.is_some_and(|it| it.has_everything));
}

#[test]
fn a_return_without_a_session_does_not_make_since_later() {
    let mut home = Desk::open(2, 1, Role::Archive);
    let since = at(home.wall_ms);
    home.drains_all(&complete());
    home.wall_ms = HOUR;
    for up in [false, true, false] {
        home.neighbor(1, up);
    }
    home.is_alone_for(10_000);
    let away = home.synced().map(|synced| synced.away);
    assert_eq!(
        away,
        Some(vec![Away {
            node: node(1),
            since
        }])
    );
}
