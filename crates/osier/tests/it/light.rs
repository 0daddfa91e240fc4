//! A light node's budget, and what its application reads.

use std::time::Duration;

use osier::{Event, JoinOptions, Order, Osier, Position, TimeMark, Topic, Watch, Window};
use tokio::time::{sleep, timeout};

const BUDGET: u64 = 400_000;
const MESSAGE_BYTES: usize = 5_000;

async fn write(topic: &Topic, count: usize) {
    for _ in 0..count {
        topic
            .publish(vec![b'x'; MESSAGE_BYTES])
            .await
            .expect("it may write");
        sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_caches_share_one_budget_and_timelines_reach_beyond_it() {
    let folder = tempfile::tempdir().unwrap();
    let builder = |name| Osier::builder().data_dir(folder.path().join(name));
    let owner = builder("owner").open().await.unwrap();
    let member = builder("member").cache_bytes(BUDGET).open().await.unwrap();
    let mut joined = Vec::new();
    for name in ["one", "two", "three"] {
        let topic = owner.create_topic(name).await.unwrap();
        write(&topic, 100).await;
        let light = member
            .join_with(&topic.ticket().unwrap(), JoinOptions::new().light())
            .await
            .unwrap();
        until_synced(&light).await;
        let page = light
            .page(
                Order::Time {
                    after: TimeMark::START,
                },
                100,
            )
            .await
            .unwrap();
        // The three share half of the budget, and a refresh fills four fifths of that (`LGT-3`).
        assert!(
            (9..80).contains(&page.entries.len()),
            "{}",
            page.entries.len()
        );
        joined.push(light);
    }
    let fits = async {
        loop {
            let mut entries = 0;
            for topic in &joined {
                entries += topic.info().await.unwrap().entries;
            }
            if entries * MESSAGE_BYTES as u64 <= BUDGET {
                return;
            }
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(Duration::from_mins(1), fits)
        .await
        .expect("the earlier caches make room");

    let timeline = joined[0].timeline(Window::newest(100)).await.unwrap();
    let update = timeline.loaded().await.unwrap();
    assert_eq!((update.messages.len(), update.status.unproven), (100, None));
}

/// `LGT-22`.
#[tokio::test(flavor = "multi_thread")]
async fn a_return_takes_no_stream_for_each_topic_and_misses_no_message() {
    const TOPICS: u64 = 12;
    let folder = tempfile::tempdir().unwrap();
    let builder = |name| Osier::builder().data_dir(folder.path().join(name));
    let owner = builder("owner").open().await.unwrap();
    let member = builder("member").open().await.unwrap();
    let mut topics = Vec::new();
    for number in 0..TOPICS {
        let topic = owner.create_topic(&number.to_string()).await.unwrap();
        write(&topic, 1).await;
        let ticket = topic.ticket().unwrap();
        let light = member.join_with(&ticket, JoinOptions::new().light()).await;
        until_synced(&light.unwrap()).await;
        topics.push(topic);
    }
    member.shutdown().await;
    write(&topics[0], 1).await;

    let member = builder("member").open().await.unwrap();
    for topic in &topics {
        until_synced(&member.topic(topic.id()).unwrap()).await;
    }
    // A refresh and a subscription for each would be twice as many. On a busy machine, each may need a standby of its own.
    let streams = member.metrics().unwrap().sessions_opened;
    assert!(streams <= TOPICS + 2, "{streams} streams");

    write(&topics[1], 1).await;
    let have_arrived = async {
        for topic in &topics[..2] {
            let light = member.topic(topic.id()).unwrap();
            while light.info().await.unwrap().entries < 2 {
                sleep(Duration::from_millis(10)).await;
            }
        }
    };
    timeout(Duration::from_mins(1), have_arrived).await.unwrap();
}

pub(crate) async fn until_synced(topic: &Topic) {
    let is_synced = async {
        while topic
            .info()
            .await
            .expect("a state")
            .state
            .is_none_or(|state| state.synced.is_none())
        {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_mins(1), is_synced)
        .await
        .expect("it syncs");
}

async fn next_seq(watch: &mut Watch) -> u64 {
    loop {
        let event = timeout(Duration::from_mins(1), watch.next())
            .await
            .expect("an event comes");
        if let Event::Entry { entry, .. } = event.expect("it is open") {
            return entry.header().seq().get();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_the_log_keeps_its_order_and_disturbs_no_open_stream() {
    let folder = tempfile::tempdir().unwrap();
    let builder = |name| Osier::builder().data_dir(folder.path().join(name));
    let owner = builder("owner").open().await.unwrap();
    let member = builder("member").replay_entries(80).open().await.unwrap();
    let topic = owner.create_topic("chat").await.unwrap();
    write(&topic, 100).await;
    let light = member
        .join_with(&topic.ticket().unwrap(), JoinOptions::new().light())
        .await
        .unwrap();
    until_synced(&light).await;
    let mut from_now = light
        .watch(light.before_last(0).await.unwrap())
        .await
        .unwrap();

    let mut history = light.watch(Position::START).await.unwrap();
    for seq in 21..=100 {
        assert_eq!(next_seq(&mut history).await, seq);
    }
    write(&topic, 1).await;
    assert_eq!(next_seq(&mut history).await, 101);
    assert_eq!(next_seq(&mut from_now).await, 101);
}
