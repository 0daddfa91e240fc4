//! Values and unread counts on a light node.

use std::{assert_matches, collections::BTreeMap, time::Duration};

use osier::{
    Error, JoinOptions, Osier, Selection, UnreadWatch, ValueUpdate, ValueView, Window, Writing,
};
use tempfile::TempDir;
use tokio::time::timeout;

async fn two_nodes() -> (TempDir, Osier, Osier) {
    let folder = tempfile::tempdir().expect("there is a temporary directory");
    let builder = |name| Osier::builder().data_dir(folder.path().join(name));
    let owner = builder("owner").open().await.expect("it opens");
    let member = builder("member").open().await.expect("it opens");
    (folder, owner, member)
}

async fn until_proven(view: &mut ValueView, expected: &[&str]) -> ValueUpdate {
    let found = async {
        loop {
            let update = view.next().await.expect("it is open").expect("it is read");
            let texts = update.values.list.iter().filter_map(osier::Value::text);
            if update.is_proven() && texts.eq(expected.iter().copied()) {
                return update;
            }
        }
    };
    timeout(Duration::from_secs(30), found)
        .await
        .expect("the values come")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thread_is_counted_paged_and_moderated_beyond_the_cache() {
    let (_folder, owner, member) = two_nodes().await;
    let topic = owner.create_topic("chat").await.unwrap();
    let question = topic.publish("a question").await.unwrap();
    let light = member
        .join_with(&topic.ticket().unwrap(), JoinOptions::new().light())
        .await
        .unwrap();
    for n in 0..5 {
        light
            .set(question, &format!("reply/{n}"), n.to_string())
            .await
            .unwrap();
    }
    until_proven(
        &mut topic.values(question).await.unwrap(),
        &["0", "1", "2", "3", "4"],
    )
    .await;
    topic
        .publish_many(vec!["later".into(); 2_000])
        .await
        .unwrap();

    let thread = || Selection::of(question).limit(3);
    let mut newest = light.values(thread()).await.unwrap();
    let page = until_proven(&mut newest, &["2", "3", "4"]).await.values;
    assert!(page.has_more() && page.count == 5);
    let mut older = light
        .values(thread().upto(page.older.unwrap()))
        .await
        .unwrap();
    let page = until_proven(&mut older, &["0", "1"]).await.values;
    assert_eq!((page.count, page.older), (5, None));

    light.retract_at(page.list[0].mark).await.unwrap();
    assert_eq!(until_proven(&mut older, &["1"]).await.values.count, 4);
    let mut of_the_owner = light.values(thread().members([owner.id()])).await.unwrap();
    assert_eq!(until_proven(&mut of_the_owner, &[]).await.values.count, 0);
    member.shutdown().await;
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mark_is_a_subject_without_an_archive_and_a_hash_is_not() {
    let (_folder, owner, member) = two_nodes().await;
    let topic = owner.create_topic("chat").await.unwrap();
    let old = topic.publish("old").await.unwrap();
    topic
        .publish_many(vec!["later".into(); 2_000])
        .await
        .unwrap();
    let light = member
        .join_with(&topic.ticket().unwrap(), JoinOptions::new().light())
        .await
        .unwrap();
    let timeline = light
        .timeline(Window::around(old, 0, 1).with_values())
        .await
        .unwrap();
    let mark = timeline.loaded().await.unwrap().messages[0].mark;
    light.publish("it may write").await.unwrap();
    owner.shutdown().await;

    light.set(mark, "reaction", "yes").await.unwrap();
    let shown = light
        .values(old)
        .await
        .unwrap()
        .next()
        .await
        .unwrap()
        .unwrap();
    assert!(shown.values.list[0].is_pending && !shown.is_proven());
    let refusal = light.set(old, "reaction", "yes").await.unwrap_err();
    assert_matches!(refusal, Error::EntryOutOfReach(_));
    member.shutdown().await;
}

/// `VAL-12`.
#[tokio::test(flavor = "multi_thread")]
async fn a_spaces_unread_messages_are_counted_in_one_call() {
    let (_folder, owner, member) = two_nodes().await;
    let space = owner.create_space("club").await.unwrap();
    let mut topics = Vec::new();
    for name in ["read", "never opened"] {
        let topic = space.create_topic(Writing::Open, name).await.unwrap();
        topic.publish_many(vec!["old".into(); 1_200]).await.unwrap();
        topics.push(topic);
    }
    let joined = member
        .join_space_with(&space.ticket().unwrap(), JoinOptions::new().light())
        .await
        .unwrap();
    joined.follow().await.unwrap();
    let has_both = async {
        while topics.iter().any(|topic| member.topic(topic.id()).is_err()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(30), has_both).await.unwrap();
    let read = member.topic(topics[0].id()).unwrap();
    let timeline = read.timeline(Window::newest(10)).await.unwrap();
    let marks = BTreeMap::from([(read.id(), timeline.loaded().await.unwrap().read_mark)]);
    let sent = topics[0].publish_many(vec!["new".into(); 3]).await.unwrap();
    topics[0].retract(sent[0]).await.unwrap();
    topics[0].set(sent[1], "edit", "no message").await.unwrap();

    let mut counts = BTreeMap::new();
    for (topic, unread) in joined.unread(&marks, 1_000).await.unwrap() {
        assert!(
            unread.unproven.is_none() && !unread.is_by_date,
            "{unread:?}"
        );
        counts.insert(topic.name().to_owned(), (unread.count, unread.has_more));
    }
    assert_eq!(
        (counts["read"], counts["never opened"]),
        ((2, false), (1_000, true))
    );
    member.shutdown().await;
    owner.shutdown().await;
}

async fn until_counted(badges: &mut UnreadWatch, count: u32, is_proven: bool) {
    let found = async {
        loop {
            let update = badges.next().await.expect("it is open").expect("it counts");
            let counts = update.topics.iter().map(|topic| topic.unread.count);
            if update.unproven.is_none() == is_proven && counts.eq([count]) {
                return;
            }
        }
    };
    let found = timeout(Duration::from_secs(30), found).await;
    found.unwrap_or_else(|_| panic!("the count is never {count}, proven: {is_proven}"));
}

/// `VAL-16`, `VAL-17`.
#[tokio::test(flavor = "multi_thread")]
async fn a_live_count_follows_its_saved_mark_and_is_not_proven_without_the_archive() {
    let (folder, owner, member) = two_nodes().await;
    let space = owner.create_space("club").await.unwrap();
    let topic = space.create_topic(Writing::Open, "general").await.unwrap();
    topic.publish_many(vec!["old".into(); 1_200]).await.unwrap();
    let joined = member
        .join_space_with(&space.ticket().unwrap(), JoinOptions::new().light())
        .await
        .unwrap();
    let mut badges = joined.watch_unread(99).await.unwrap();
    until_counted(&mut badges, 99, true).await;

    let read = member.topic(topic.id()).unwrap();
    let timeline = read.timeline(Window::newest(10)).await.unwrap();
    let mark = timeline.loaded().await.unwrap().read_mark;
    drop(timeline);
    assert_eq!(read.mark_read(&mark).await.unwrap(), mark);
    until_counted(&mut badges, 0, true).await;
    topic.publish("new").await.unwrap();
    until_counted(&mut badges, 1, true).await;
    owner.shutdown().await;
    until_counted(&mut badges, 1, false).await;

    member.shutdown().await;
    let ended = async { while badges.next().await.is_some() {} };
    timeout(Duration::from_secs(30), ended).await.unwrap();
    let builder = Osier::builder().data_dir(folder.path().join("member"));
    let member = builder.open().await.unwrap();
    let saved = member.topic(topic.id()).unwrap().read_mark().await.unwrap();
    assert_eq!(saved, mark);
    member.shutdown().await;
}
