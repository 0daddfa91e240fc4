//! `many-topics`: two nodes share many topics, and all of them become and stay complete.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use osier::{Topic, TopicPhase};
use tokio::time::sleep;

use super::idle_topics::open;
use crate::report::{Report, Threshold};

const TIMEOUT: Duration = Duration::from_mins(10);

/// Samples of the state after the join, and the pause before each.
const SAMPLES: usize = 5;
const PAUSE: Duration = Duration::from_secs(8);

pub(super) async fn run(sizes: &[u64], report: &mut Report) -> Result<()> {
    for &size in sizes {
        measure(size, report).await?;
    }
    Ok(())
}

async fn measure(size: u64, report: &mut Report) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let owner = open(&folder.path().join("owner")).await?;
    let mut tickets = Vec::new();
    for n in 0..size {
        let topic = owner.create_topic(&n.to_string()).await?;
        topic.publish("hello").await?;
        tickets.push(topic.ticket()?);
    }
    let mut member = open(&folder.path().join("member")).await?;
    let started = Instant::now();
    let mut topics = Vec::new();
    for ticket in &tickets {
        topics.push(member.join(ticket).await?);
    }
    until_complete(&topics).await?;
    report.add(size, "joining all", started.elapsed().as_secs_f64(), "s");

    member.shutdown().await;
    let started = Instant::now();
    member = open(&folder.path().join("member")).await?;
    topics = member.topics()?;
    until_complete(&topics).await?;
    report.add(
        size,
        "after a restart",
        started.elapsed().as_secs_f64(),
        "s",
    );

    let mut worst = 0;
    for _ in 0..SAMPLES {
        sleep(PAUSE).await;
        worst = worst.max(incomplete(&topics).await?);
    }
    let figure = report.add(size, "incomplete later, at most", worst as f64, "topics");
    figure.require(Threshold::AtMost(0.0));
    member.shutdown().await;
    owner.shutdown().await;
    Ok(())
}

async fn until_complete(topics: &[Topic]) -> Result<()> {
    let limit = Instant::now() + TIMEOUT;
    loop {
        let left = incomplete(topics).await?;
        if left == 0 {
            return Ok(());
        }
        ensure!(Instant::now() < limit, "{left} topics stay incomplete");
        eprintln!("{left} of {} topics are incomplete", topics.len());
        sleep(Duration::from_secs(2)).await;
    }
}

async fn incomplete(topics: &[Topic]) -> Result<usize> {
    let mut count = 0;
    for topic in topics {
        let state = topic.info().await?.state;
        let is_complete =
            state.is_some_and(|state| state.phase == TopicPhase::Synced && state.entries == 1);
        count += usize::from(!is_complete);
    }
    Ok(count)
}
