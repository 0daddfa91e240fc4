//! `values`: what a light node waits for to show profiles, edits, reactions and unread counts.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use osier::{JoinOptions, Selection, Topic, Window};
use osier_core::SubjectId;
use osier_session::{LinkedDevices, Lookup, ValueQuery};
use tokio::time::sleep;

use super::{
    put,
    timeline::{
        AUTHORS, CHANNELS, FAR, NEAR, Node, SCREEN, milliseconds, only_through, screen,
        until_synced,
    },
};
use crate::{
    args::Args,
    dataset::secret,
    link::{self, Link},
    report::{Report, Threshold, median},
};

const CROWD: u64 = 10_000;
const MESSAGES: u64 = 1_000;
const UNREAD: u32 = 100;

/// Long enough for a join's last packets, which are not part of what follows.
const SETTLE: Duration = Duration::from_secs(2);

pub(super) async fn run(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    let mut first_lookup = None;
    for size in args.sizes(sizes) {
        let lookup = old_profile(size, args, report).await?;
        let ratio = lookup / *first_lookup.get_or_insert(lookup);
        report
            .add(
                size,
                "profile: the archive's time, against the first size",
                ratio,
                "x",
            )
            .require(Threshold::AtMost(2.0));
    }
    screens(args, report).await?;
    unread_counts(args, report).await
}

/// Returns the archive's time for the lookup, in microseconds.
async fn old_profile(size: u64, args: &Args, report: &mut Report) -> Result<f64> {
    let archive = Node::open(FAR).await?;
    let topic = archive.topic_with("bench", AUTHORS, |store, mut generator| {
        let profiles = (0..AUTHORS).map(|author| generator.value(author, None, "name"));
        put(store, profiles.collect())?;
        generator
            .batches(size)
            .try_for_each(|batch| put(store, batch))
    });
    let topic = topic.await?;
    let member = secret(7).node_id();
    for _ in 0..args.rounds {
        let link = Link::to(archive.address()?)?;
        let light = Node::open(NEAR).await?;
        let ticket = only_through(&topic.ticket()?, link.address)?;
        let joined = light
            .osier
            .join_with(&ticket, JoinOptions::new().light())
            .await?;
        until_synced(&joined).await?;
        let read = async {
            let view = joined
                .values(Selection::of("profile").members([member]))
                .await?;
            let update = view.loaded().await?;
            ensure!(
                update.is_proven() && update.values.list.len() == 1,
                "{update:?}"
            );
            Ok(())
        };
        measure(&link, (size, "profile", 10.0), read, report).await?;
        light.osier.shutdown().await;
    }
    let lookup = Lookup::of_query(&ValueQuery {
        subject: SubjectId::of_name("profile"),
        members: Some(vec![member]),
        upto: None,
        limit: 10,
    });
    let store = archive.osier.store()?;
    let mut times = Vec::new();
    for _ in 0..1_000 {
        let begun = Instant::now();
        ensure!(
            lookup
                .read(&store.snapshot(topic.id())?, &LinkedDevices::default())?
                .count()
                == 1,
            "it is not found"
        );
        times.push(milliseconds(begun.elapsed()) * 1e3);
    }
    drop(store);
    archive.osier.shutdown().await;
    let time = median(times);
    report.add(size, "profile: the archive's time", time, "us");
    Ok(time)
}

/// Reports the round trips and the bytes of one call.
async fn measure(
    link: &Link,
    (size, what, kilobytes_max): (u64, &str, f64),
    call: impl Future<Output = Result<()>>,
    report: &mut Report,
) -> Result<()> {
    sleep(SETTLE).await;
    let before = link.bytes();
    let begun = Instant::now();
    call.await?;
    let round_trips = begun.elapsed().div_duration_f64(link::ROUND_TRIP);
    // The acknowledgements and the ends of the streams count too.
    sleep(2 * link::ROUND_TRIP).await;
    let kilobytes = (link.bytes() - before) as f64 / 1e3;
    report
        .add(size, format!("{what}: round trips"), round_trips, "x")
        .require(Threshold::AtMost(1.5));
    report
        .add(size, format!("{what}: bytes"), kilobytes, "KB")
        .require(Threshold::AtMost(kilobytes_max));
    Ok(())
}

async fn screens(args: &Args, report: &mut Report) -> Result<()> {
    let archive = Node::open(FAR).await?;
    let plain = archive.filled_topic("plain", MESSAGES, AUTHORS).await?;
    let lively = with_reactions(&archive, "lively", (SCREEN.into(), 2)).await?;
    let crowded = with_reactions(&archive, "crowded", (1, CROWD)).await?;
    for _ in 0..args.rounds {
        for (what, topic, count) in [
            ("no values", &plain, 0),
            ("an edit and two reactions each", &lively, 3),
            ("an edit and 10,000 reactions", &crowded, CROWD + 1),
        ] {
            let near = first_screen(topic, count, archive.address()?, FAR).await?;
            report.add(MESSAGES, format!("screen, {what}: on loopback"), near, "ms");
            let link = Link::to(archive.address()?)?;
            let far = first_screen(topic, count, link.address, NEAR).await?;
            report.add(
                MESSAGES,
                format!("screen, {what}: over the link"),
                far,
                "ms",
            );
        }
    }
    archive.osier.shutdown().await;
    Ok(())
}

/// Each of the newest `messages` has an edit, and then so many reactions.
async fn with_reactions(
    archive: &Node,
    name: &str,
    (messages, reactions): (u64, u64),
) -> Result<Topic> {
    let filled = archive.topic_with(name, CROWD + MESSAGES, |store, mut generator| {
        let mut entries: Vec<_> = (0..MESSAGES).map(|_| generator.entry()).collect();
        for author in MESSAGES - messages..MESSAGES {
            let message = entries[usize::try_from(author)?].clone();
            entries.push(generator.value(author, Some(&message), "edit"));
            for reactor in MESSAGES..MESSAGES + reactions {
                entries.push(generator.value(reactor, Some(&message), "reaction/+1"));
            }
        }
        put(store, entries)
    });
    filled.await
}

/// The milliseconds from joining to the proven screen, whose last message has `count` values.
async fn first_screen(
    topic: &Topic,
    count: u64,
    address: SocketAddr,
    listen: IpAddr,
) -> Result<f64> {
    let light = Node::open(listen).await?;
    let ticket = only_through(&topic.ticket()?, address)?;
    let mut window = Window::newest(SCREEN);
    if count > 0 {
        window = window.with_values();
    }
    let begun = Instant::now();
    let joined = light
        .osier
        .join_with(&ticket, JoinOptions::new().light())
        .await?;
    let update = joined.timeline(window).await?.loaded().await?;
    let time = milliseconds(begun.elapsed());
    let last = update.messages.last().context("the screen is empty")?;
    let is_edited = last.values.get(last.author(), "edit").is_some();
    ensure!(
        update.status.is_proven() && update.messages.len() == SCREEN as usize,
        "{:?}",
        update.status
    );
    let reactions = last.reactions.iter().flatten();
    let counted: u64 = reactions.map(|reaction| reaction.count).sum();
    ensure!(
        counted == count.saturating_sub(1),
        "reactions are miscounted"
    );
    ensure!(
        last.values.count == count && is_edited == (count > 0),
        "values are missing"
    );
    light.osier.shutdown().await;
    Ok(time)
}

async fn unread_counts(args: &Args, report: &mut Report) -> Result<()> {
    let archive = Node::open(FAR).await?;
    let space = archive.osier.create_space("bench").await?;
    let mut marks = BTreeMap::new();
    for n in 0..CHANNELS {
        let topic = archive
            .filled_topic(&format!("channel {n}"), MESSAGES, AUTHORS)
            .await?;
        space.add(&topic).await?;
        marks.insert(topic.id(), screen(&topic).await?.1.read_mark);
        topic
            .publish_many(vec!["unread".into(); UNREAD as usize])
            .await?;
    }
    for _ in 0..args.rounds {
        let link = Link::to(archive.address()?)?;
        let light = Node::open(NEAR).await?;
        let ticket = only_through(&space.ticket()?, link.address)?;
        let joined = light
            .osier
            .join_space_with(&ticket, JoinOptions::new().light())
            .await?;
        joined.follow().await?;
        for id in marks.keys() {
            for _ in 0..1_000 {
                if light.osier.topic(*id).is_err() {
                    sleep(Duration::from_millis(10)).await;
                }
            }
            until_synced(&light.osier.topic(*id)?).await?;
        }
        let count = async {
            let counted = joined.unread(&marks, 1_000).await?;
            ensure!(counted.len() == CHANNELS, "a channel is missing");
            for (_, unread) in counted {
                let is_exact = unread.unproven.is_none() && !unread.is_by_date;
                ensure!(is_exact && unread.count == UNREAD, "{unread:?}");
            }
            Ok(())
        };
        measure(
            &link,
            (MESSAGES, "unread counts of 20 channels", 20.0),
            count,
            report,
        )
        .await?;
        light.osier.shutdown().await;
    }
    archive.osier.shutdown().await;
    Ok(())
}
