//! A space between two nodes on loopback.

use std::{path::Path, time::Duration};

use osier::{
    Osier, Rank, Role, Shortfall, SpaceEvent, SpaceMessageWatch, SpaceUpdate, SpaceWatch,
    WithdrawReason, Writing,
};

/// The timeout for every wait.
const PATIENCE: Duration = Duration::from_mins(1);

async fn node(folder: &Path) -> Osier {
    let builder = Osier::builder().data_dir(folder).mdns(false);
    builder.open().await.expect("a node opens")
}

/// The next event that is not merely a state.
async fn news(watch: &mut SpaceWatch) -> SpaceEvent {
    let next = async {
        loop {
            match watch.next().await.expect("the node runs") {
                SpaceEvent::State(_) => {}
                event => return event,
            }
        }
    };
    let told = tokio::time::timeout(PATIENCE, next).await;
    told.expect("the space is told of in time")
}

fn synced(event: SpaceEvent) -> (u64, usize) {
    match event {
        SpaceEvent::Synced {
            version,
            topics,
            degraded,
        } => {
            assert_eq!(degraded, [], "every topic is synced");
            (version, topics)
        }
        other => panic!("not synced: {other:?}"),
    }
}

/// `POL-6`: one verdict covers all topics. It is withdrawn when the list grows, then reissued.
#[tokio::test(flavor = "multi_thread")]
async fn a_space_of_twenty_topics_joins_with_one_word() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let space = owner.create_space("team").await.unwrap();
    for n in 0..20 {
        let topic = owner.create_topic(&format!("room-{n}")).await.unwrap();
        topic.publish(format!("hello from {n}")).await.unwrap();
        space.add(&topic).await.unwrap();
    }
    let joiner = node(there.path()).await;
    let joined = joiner.join_space(&space.ticket().unwrap()).await.unwrap();
    let mut watch = joined.watch().await.unwrap();
    assert_eq!(synced(news(&mut watch).await), (21, 20));
    for topic in joiner.topics().unwrap() {
        if topic.name().starts_with("room-") {
            assert_eq!(topic.info().await.unwrap().entries, 1, "{}", topic.name());
        }
    }

    let late = owner.create_topic("room-late").await.unwrap();
    late.publish("late").await.unwrap();
    assert_eq!(space.add(&late).await.unwrap(), 22);
    match news(&mut watch).await {
        SpaceEvent::Withdrawn(WithdrawReason::ManifestGrew { from, to, waiting }) => {
            assert_eq!((from, to, waiting), (21, 22, vec![late.id()]));
        }
        other => panic!("not withdrawn: {other:?}"),
    }
    assert_eq!(synced(news(&mut watch).await), (22, 21));
    // The watch survives reopening the list's topic in another role.
    let ticket = space.ticket().unwrap();
    joiner.join_as(&ticket, Role::Archive).await.unwrap();
    let last = owner.create_topic("room-last").await.unwrap();
    let version = space.add(&last).await.unwrap();
    until_version(&mut watch, version).await;
    assert_eq!(joiner.spaces().unwrap().len(), 1);
    joiner.shutdown().await;
    owner.shutdown().await;
}

/// `POL-6`: the verdict stays `Synced` while a topic goes from complete to a floor.
#[tokio::test(flavor = "multi_thread")]
async fn a_watch_reports_a_change_of_completeness_alone() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let space = owner.create_space("team").await.unwrap();
    let topic = owner.create_topic("general").await.unwrap();
    space.add(&topic).await.unwrap();
    let replay = Osier::builder().data_dir(there.path()).mdns(false);
    let replay = replay.replay_entries(5).open().await.unwrap();
    let ticket = topic.ticket().unwrap();
    replay.join_as(&ticket, Role::Replay).await.unwrap();
    let joined = replay.join_space(&space.ticket().unwrap()).await.unwrap();
    let mut watch = joined.watch().await.unwrap();
    assert!(!watch.completion().is_complete());
    assert_eq!(synced(news(&mut watch).await), (2, 1));
    assert!(watch.completion().is_complete());

    // A replay node prunes once in 1,024 entries, and only whole milliseconds.
    for _ in 0..30 {
        topic.publish_many(vec!["entry".into(); 50]).await.unwrap();
    }
    while !matches!(news(&mut watch).await, SpaceEvent::Synced { .. })
        || watch.completion().is_complete()
    {}
    let [incomplete] = &watch.completion().incomplete[..] else {
        panic!("{:?}", watch.completion());
    };
    assert_eq!(
        (incomplete.id, &*incomplete.name, incomplete.reason),
        (topic.id(), "general", Shortfall::Floor)
    );
    assert!(!joined.completion().await.unwrap().is_complete());
    assert!(space.completion().await.unwrap().is_complete());
    replay.shutdown().await;
    owner.shutdown().await;
}

/// Reads until the watcher sees this list version.
async fn until_version(watch: &mut SpaceWatch, wanted: u64) {
    let known = async {
        while let Some(event) = watch.next().await {
            if matches!(event, SpaceEvent::State(state) if state.version == Some(wanted)) {
                return;
            }
        }
        panic!("the node runs");
    };
    let known = tokio::time::timeout(PATIENCE, known).await;
    known.unwrap_or_else(|_| panic!("list {wanted} is not known to the watcher"));
}

/// A watch that races with a list update either reads it or is notified.
#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_comes_while_a_watch_begins_is_not_missed() {
    let here = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let space = owner.create_space("team").await.unwrap();
    for n in 0..100 {
        let topic = owner.create_topic(&format!("room-{n}")).await.unwrap();
        let begin = async {
            for _ in 0..n {
                tokio::task::yield_now().await;
            }
            space.watch().await
        };
        let (watch, version) = tokio::join!(begin, space.add(&topic));
        until_version(&mut watch.unwrap(), version.unwrap()).await;
        let listed = space.remove(topic.id()).await;
        listed.unwrap();
    }
    owner.shutdown().await;
}

/// `ENT-33`.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_owner_grants() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let topic = owner.create_topic("lobby").await.unwrap();
    let other = node(there.path()).await;
    let joined = other.join(&topic.ticket().unwrap()).await.unwrap();
    let refused = joined.grant(other.id(), Rank::DEFAULT, Role::Archive).await;
    let words = refused.unwrap_err().to_string();
    assert!(words.contains("only its owner"), "{words}");

    topic
        .grant(other.id(), Rank::new(7), Role::Archive)
        .await
        .unwrap();
    let list = topic.trust_list().unwrap();
    let granted = list
        .iter()
        .find(|trusted| trusted.node == other.id())
        .unwrap();
    assert_eq!(
        (granted.rank, granted.source),
        (Some(Rank::new(7)), "grant")
    );
    topic.revoke(other.id()).await.unwrap();
    let list = topic.trust_list().unwrap();
    assert!(list.iter().all(|trusted| trusted.node != other.id()));
    other.shutdown().await;
    owner.shutdown().await;
}

/// Topic watchers see a new space once, with no close and reopen.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_space_is_one_change() {
    let folder = tempfile::tempdir().unwrap();
    let owner = node(folder.path()).await;
    let changes = owner.topic_changes();
    owner.create_space("team").await.unwrap();
    assert_eq!(*changes.borrow(), 1);
    assert_eq!(owner.spaces().unwrap().len(), 1);
    owner.shutdown().await;
}

async fn next_message(watch: &mut SpaceMessageWatch) -> String {
    let next = async {
        loop {
            if let SpaceUpdate::Message(message) = watch.next().await.expect("the node runs") {
                let bytes = message.entry.items()[0].bytes().expect("it has its text");
                return format!(
                    "{}: {}",
                    message.topic.name(),
                    String::from_utf8_lossy(bytes)
                );
            }
        }
    };
    let message = tokio::time::timeout(PATIENCE, next).await;
    message.expect("the message arrives in time")
}

/// Each message comes once: none from before the watch, no grant, and none again after a reopening.
#[tokio::test(flavor = "multi_thread")]
async fn one_stream_has_the_messages_of_all_topics() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let space = owner.create_space("team").await.unwrap();
    let general = space.create_topic(Writing::Open, "general").await.unwrap();
    general.publish("old").await.unwrap();
    let member = node(there.path()).await;
    let ticket = space.ticket().unwrap();
    let joined = member.join_space(&ticket).await.unwrap();
    synced(news(&mut joined.watch().await.unwrap()).await);

    let mut watch = joined.watch_messages().await.unwrap();
    space.grant_writer(member.id()).await.unwrap();
    general.publish("one").await.unwrap();
    assert_eq!(next_message(&mut watch).await, "general: one");
    let later = space.create_topic(Writing::Granted, "later").await.unwrap();
    later.publish("two").await.unwrap();
    assert_eq!(next_message(&mut watch).await, "later: two");
    member.join_space_as(&ticket, Role::Archive).await.unwrap();
    general.publish("three").await.unwrap();
    assert_eq!(next_message(&mut watch).await, "general: three");

    joined.leave().await.unwrap();
    let ended = async {
        while let Some(update) = watch.next().await {
            let is_wrong = matches!(
                update,
                SpaceUpdate::Message(_) | SpaceUpdate::Event(SpaceEvent::Broken(_))
            );
            assert!(!is_wrong, "{update:?}");
        }
    };
    tokio::time::timeout(PATIENCE, ended).await.unwrap();
    assert!(member.topics().unwrap().is_empty());
    member.shutdown().await;
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spaces_role_applies_unless_a_topic_has_another() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let space = owner.create_space("team").await.unwrap();
    space.create_topic(Writing::Open, "general").await.unwrap();
    let files = space.create_topic(Writing::Open, "files").await.unwrap();
    let member = node(there.path()).await;
    let ticket = space.ticket().unwrap();
    let joined = member.join_space(&ticket).await.unwrap();
    let mut watch = joined.watch().await.unwrap();
    synced(news(&mut watch).await);
    member
        .join_as(&files.ticket().unwrap(), Role::Replay)
        .await
        .unwrap();

    member.join_space_as(&ticket, Role::Archive).await.unwrap();
    member.join_space(&ticket).await.unwrap();
    space.create_topic(Writing::Open, "later").await.unwrap();
    until_version(&mut watch, 4).await;
    assert_eq!(joined.role().unwrap(), Role::Archive);
    for (name, role) in [
        ("general", Role::Archive),
        ("files", Role::Replay),
        ("later", Role::Archive),
    ] {
        let topic = joined.topic(name).await.unwrap().unwrap();
        assert_eq!(topic.role(), role, "{name}");
    }
    assert!(joined.topic("nothing").await.unwrap().is_none());
    member.shutdown().await;
    owner.shutdown().await;
}

/// `ENT-231`: each copy of a revocation names the writer's last entry in its own topic.
#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_in_a_space_keeps_what_was_written_unless_told_otherwise() {
    let here = tempfile::tempdir().unwrap();
    let there = tempfile::tempdir().unwrap();
    let owner = node(here.path()).await;
    let member = node(there.path()).await;
    let space = owner.create_space("team").await.unwrap();
    space.grant_writer(member.id()).await.unwrap();
    let topic = space.create_topic(Writing::Granted, "news").await.unwrap();
    let joined = member.join_space(&space.ticket().unwrap()).await.unwrap();
    synced(news(&mut joined.watch().await.unwrap()).await);
    let mut watch = space.watch_messages().await.unwrap();
    let theirs = joined.topic("news").await.unwrap().unwrap();
    theirs.publish("hello").await.unwrap();
    assert_eq!(next_message(&mut watch).await, "news: hello");

    space.revoke(member.id()).await.unwrap();
    assert!(!topic.is_granted(member.id()).unwrap());
    // The grant, the message and the revocation.
    assert_eq!(topic.info().await.unwrap().entries, 3);
    space
        .control()
        .revoke_after(member.id(), None)
        .await
        .unwrap();
    // A second revocation has come, and the message has gone.
    let info = topic.info().await.unwrap();
    assert_eq!((info.entries, info.own_seq), (3, 3));
    member.shutdown().await;
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaving_a_space_keeps_a_topic_that_another_lists() {
    let folder = tempfile::tempdir().unwrap();
    let owner = node(folder.path()).await;
    let first = owner.create_space("first").await.unwrap();
    let second = owner.create_space("second").await.unwrap();
    first.create_topic(Writing::Open, "own").await.unwrap();
    let both = first.create_topic(Writing::Open, "both").await.unwrap();
    second.add(&both).await.unwrap();
    first.follow().await.unwrap();
    first.leave().await.unwrap();
    let topics = owner.topics().unwrap();
    let names: Vec<&str> = topics.iter().map(osier::Topic::name).collect();
    assert_eq!(names, ["both", "second"]);
    owner.shutdown().await;
}
