//! `large-space`: how a join and a return over the link depend on the number of topics in a closed space.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use osier::{JoinOptions, Space, SpaceEvent, Writing};
use tokio::time::{sleep, timeout};

use super::{
    closed_space::link_through,
    timeline::{FAR, NEAR, Node, SCREEN, TIMEOUT, milliseconds, screen},
};
use crate::{
    args::Args,
    link::Link,
    report::{OSIER, Report, Threshold, median},
};

const SIZES: [u64; 5] = [1, 20, 102, 200, 1_024];

/// The subscriptions follow the proofs.
const SUBSCRIBING_TAKES: Duration = Duration::from_millis(500);

/// The times count from the call that joins.
struct Visit {
    screen_ms: f64,
    synced_ms: f64,
    return_bytes: f64,
}

pub(super) async fn run(args: &Args, report: &mut Report) -> Result<()> {
    let server = Node::open(FAR).await?;
    let space = server.osier.create_closed_space("large", None).await?;
    let mut medians = Vec::new();
    let mut topics = 0;
    for size in SIZES {
        for n in topics..size {
            let topic = space
                .create_topic(Writing::Open, &format!("channel {n}."))
                .await?;
            for _ in 0..if n == 0 { SCREEN } else { 1 } {
                topic.publish("hello").await?;
            }
        }
        topics = size;
        let mut visits = Vec::new();
        for _ in 0..args.rounds {
            visits.push(visit(&server, &space).await?);
        }
        let middle = |figure: fn(&Visit) -> f64| median(visits.iter().map(figure).collect());
        let typical = Visit {
            screen_ms: middle(|visit| visit.screen_ms),
            synced_ms: middle(|visit| visit.synced_ms),
            return_bytes: middle(|visit| visit.return_bytes),
        };
        let mut column = report.column(OSIER, size);
        column.add("the join and the first screen", typical.screen_ms, "ms");
        column.add("until all are synced", typical.synced_ms, "ms");
        column.add("returning to no change", typical.return_bytes / 1e3, "KB");
        medians.push(typical);
    }
    if let [one, few, hundred, many, most] = &medians[..] {
        report
            .add(
                1_024,
                "first screen / that of 20",
                most.screen_ms / few.screen_ms,
                "x",
            )
            .require(Threshold::AtMost(2.0));
        report
            .add(
                1_024,
                "all synced / that of 102",
                most.synced_ms / hundred.synced_ms,
                "x",
            )
            .require(Threshold::AtMost(12.0));
        report
            .add(
                200,
                "returning / that of 1",
                many.return_bytes / one.return_bytes,
                "x",
            )
            .require(Threshold::AtMost(1.1));
    }
    server.osier.shutdown().await;
    Ok(())
}

async fn visit(server: &Node, space: &Space) -> Result<Visit> {
    let link = Link::to(server.address()?)?;
    let invite = space.invite(1, None).await?;
    let invite = link_through(&invite, server.osier.id(), &link.address.to_string())?;
    let member = Node::open(NEAR).await?;

    let begun = Instant::now();
    let joined = member
        .osier
        .join_link_with(&invite, JoinOptions::new().light())
        .await?;
    let shown = joined
        .topic("channel 0.")
        .await?
        .context("the roster lists it")?;
    screen(&shown).await?;
    let screen_ms = milliseconds(begun.elapsed());
    until_synced(&joined).await?;
    let synced_ms = milliseconds(begun.elapsed());

    let address = member.address()?;
    member.osier.shutdown().await;
    let before = link.bytes();
    let member = Node::open_in(member.folder, address).await?;
    until_synced(&member.osier.space(space.id())?).await?;
    sleep(SUBSCRIBING_TAKES).await;
    let return_bytes = (link.bytes() - before) as f64;
    member.osier.shutdown().await;
    Ok(Visit {
        screen_ms,
        synced_ms,
        return_bytes,
    })
}

async fn until_synced(space: &Space) -> Result<()> {
    let mut watch = space.watch().await?;
    loop {
        let event = timeout(TIMEOUT, watch.next()).await?;
        if let SpaceEvent::Synced { .. } = event.context("the space was left")? {
            return Ok(());
        }
    }
}
