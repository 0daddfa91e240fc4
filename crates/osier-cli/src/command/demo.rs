//! `osier demo`: shows that partial history is never reported as complete.
//!
//! An archive writes history, a replay node keeps the newest part, and the archive stops. A joiner
//! that reaches only the replay node is synced from a floor until the archive returns.

use std::time::{Duration, Instant};

use osier::{Event, NodeId, Osier, Position, Rank, Role, SyncEvent, Synced, Topic, Watch};
use osier_api::Message;
use serde_json::json;
use tokio::time::timeout;

use super::Context;
use crate::{
    failure::{Failure, Result},
    output::{Output, Tone},
    progress,
};

const ENTRIES: usize = 1000;
const REPLAY_ENTRIES: u64 = 250;

/// Small enough for the progress bar to move.
const WRITE_BATCH: usize = 250;

/// Far more than loopback needs, so that a timeout indicates a fault.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// After this long without an event, the spinner says what the node is waiting for.
const QUIET_MAX: Duration = Duration::from_secs(1);

/// The data is temporary, so a clean shutdown is not worth a longer wait.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(200);

pub(crate) fn run(context: &Context) -> Result {
    let runtime = super::runtime()?;
    let result = runtime.block_on(play(context.out));
    // Dropping the runtime would wait for nodes that are still shutting down.
    std::mem::forget(runtime);
    result
}

async fn play(out: Output) -> Result {
    let started = Instant::now();
    let dir = tempfile::tempdir().map_err(|error| {
        Failure::other("cannot create a temporary directory")
            .because(error)
            .hint("Set TMPDIR to a writable directory")
    })?;
    let node = |name: &str| Osier::builder().data_dir(dir.path().join(name));
    let say = |text: &str| narrate(out, text);
    say("Three nodes share one topic, on this machine only.")?;

    let archive = node("archive").open().await?;
    let archive_id = archive.id();
    let id = archive_id.short();
    say(&format!(
        "1. The archive {id} writes {ENTRIES} entries and keeps all of them."
    ))?;
    let original = archive.create_topic("demo").await?;
    write_entries(out, &original).await?;

    let replay = node("replay").replay_entries(REPLAY_ENTRIES).open().await?;
    let id = replay.id().short();
    say(&format!(
        "2. The replay node {id} syncs, and keeps only the newest entries."
    ))?;
    let recent = replay.join_as(&original.ticket()?, Role::Replay).await?;
    let mut watch = recent.watch(Position::START).await?;
    next_synced(out, "replay", replay.id(), &recent, &mut watch).await?;

    say("3. The archive goes offline.")?;
    let restart = match archive.listens_on() {
        Some(address) => node("archive").listen(address),
        None => node("archive"),
    };
    archive.shutdown().await;
    drop((archive, original, watch));

    let joiner = node("joiner").open().await?;
    say("4. A newcomer joins through the replay node, and trusts it.")?;
    let topic = joiner.join(&recent.ticket()?).await?;
    topic
        .trust(replay.id(), Rank::DEFAULT, Role::Replay)
        .await?;
    let mut watch = topic.watch(Position::START).await?;
    let id = archive_id.short();
    say(&format!(
        "   It waits for the archive {id}, which is not connected."
    ))?;
    let mut synced = next_synced(out, "joiner", joiner.id(), &topic, &mut watch).await?;
    if synced.coverage.is_complete() {
        return Err(Failure::other("partial history was reported as complete"));
    }
    let verdict = out.paint(Tone::Warn, "Not complete");
    let held = topic.info().await?.entries;
    say(&format!(
        "   {verdict}: it has {held} entries, and the replay node cannot vouch for older ones."
    ))?;

    say("5. The archive comes back.")?;
    let archive = restart.open().await?;
    while !synced.coverage.is_complete() {
        synced = next_synced(out, "joiner", joiner.id(), &topic, &mut watch).await?;
    }
    let verdict = out.paint(Tone::Good, "Complete");
    let held = topic.info().await?.entries;
    say(&format!(
        "   {verdict}: it has {held} of {ENTRIES} entries, checked against the archive's signature."
    ))?;

    let seconds = started.elapsed().as_secs_f32();
    say(&format!(
        "Done in {seconds:.1} s. `osier run` starts a node of your own."
    ))?;
    let shutdown = async { tokio::join!(archive.shutdown(), replay.shutdown(), joiner.shutdown()) };
    drop(timeout(SHUTDOWN_TIMEOUT, shutdown).await);
    Ok(())
}

fn narrate(out: Output, text: &str) -> Result {
    out.print(&json!({ "type": "demo", "text": text }), text)
}

async fn write_entries(out: Output, topic: &Topic) -> Result {
    let bar = progress::count(out, "write", ENTRIES as u64);
    for first in (1..=ENTRIES).step_by(WRITE_BATCH) {
        let entries = (first..first + WRITE_BATCH).map(|n| format!("entry {n}").into());
        topic.publish_many(entries.collect()).await?;
        bar.inc(WRITE_BATCH as u64);
    }
    Ok(())
}

/// Waits for a node's next `HistorySynced`, and says why if that takes long.
async fn next_synced(
    out: Output,
    node: &str,
    me: NodeId,
    topic: &Topic,
    watch: &mut Watch,
) -> Result<Synced> {
    let bar = progress::spinner(out, node);
    let started = Instant::now();
    let mut last_reason = String::new();
    while started.elapsed() < SYNC_TIMEOUT {
        let Ok(next) = timeout(QUIET_MAX, watch.next()).await else {
            let status = osier_api::Topic::read(topic, me).await?.status;
            // The sentences depend on timing, so they are not part of the story.
            bar.set_message(status.brief);
            last_reason = status.details;
            continue;
        };
        let Some(event) = next else { break };
        match &event {
            Event::Entry { .. } => bar.inc(1),
            Event::Sync(SyncEvent::ProviderUp { .. } | SyncEvent::ProviderDown { .. }) => {}
            // Programs get the events. They would only bury the story for a person.
            _ if out.json => {
                let at = watch.cursor();
                let detail = watch.completion();
                let mut json = json!(Message::read(topic, me, at, detail, &event).await);
                json["node"] = node.into();
                out.json_line(&json)?;
            }
            _ => {}
        }
        if let Event::Sync(SyncEvent::HistorySynced(synced)) = event {
            return Ok(synced);
        }
    }
    Err(Failure::other(format!("the {node} did not sync in time")).because(last_reason))
}
