//! `silent-bucket`: what a bucket that never answers costs the writes to another topic, and the
//! disk.
//!
//! The node follows a busy topic as a replay node, and uploads its own topic. The control has no
//! bucket, and keeps the busy topic whole, as a replay node must while its bucket is silent.

use std::{
    net::TcpListener,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use osier::{BucketSettings, BucketUrl, Destination, Osier, Role};
use tokio::time::sleep;

use super::idle_topics::open;
use crate::report::{Report, Threshold};

const WRITES: u64 = 5_000;

/// The busy topic gets a batch of entries of 2 KB after so many writes.
const BATCH_EVERY: u64 = 50;
const BATCH_ENTRIES: u64 = 120;

const PAIRS: usize = 5;

pub(super) fn run(report: &mut Report) -> Result<()> {
    // The system accepts connections, and nobody reads them.
    let service = TcpListener::bind("127.0.0.1:0")?;
    let endpoint = format!("http://{}", service.local_addr()?);
    let mut times = Vec::new();
    let mut sizes = Vec::new();
    for _ in 0..PAIRS {
        let with = measure(&endpoint, true)?;
        let without = measure(&endpoint, false)?;
        times.push(with.writing_s / without.writing_s);
        sizes.push(with.disk_kib / without.disk_kib);
    }
    service.set_nonblocking(true)?;
    ensure!(service.accept().is_ok(), "the bucket was never asked");
    for (what, mut ratios) in [("time of the writes", times), ("size of the store", sizes)] {
        ratios.sort_by(f64::total_cmp);
        let figure = report.add(WRITES, what, ratios[PAIRS / 2], "of the control");
        figure.require(Threshold::AtMost(1.1));
    }
    Ok(())
}

struct WriteCost {
    writing_s: f64,
    disk_kib: f64,
}

/// Runs in a child process, because the S3 endpoint is read from the environment.
fn measure(endpoint: &str, has_bucket: bool) -> Result<WriteCost> {
    let output = Command::new(std::env::current_exe()?)
        .args(["--silent-bucket", &has_bucket.to_string()])
        .env("AWS_ENDPOINT_URL_S3", endpoint)
        .env("AWS_ACCESS_KEY_ID", "bench")
        .env("AWS_SECRET_ACCESS_KEY", "bench")
        .env("NO_PROXY", "127.0.0.1")
        .output()?;
    let stdout = String::from_utf8(output.stdout)?;
    let stderr = String::from_utf8(output.stderr)?;
    let (seconds, kib) = stdout.trim().split_once(' ').context(stderr)?;
    Ok(WriteCost {
        writing_s: seconds.parse()?,
        disk_kib: kib.parse()?,
    })
}

pub(crate) async fn child(has_bucket: bool) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("node");
    let url = "s3://silent/osier".parse::<BucketUrl>()?;
    let owner = open(&folder.path().join("owner")).await?;
    let busy = owner.create_topic("busy").await?;
    let mut buckets = BucketSettings::default();
    buckets.interval = Duration::from_secs(1);
    buckets.destination = has_bucket.then(|| Destination {
        url: url.clone(),
        read_url: None,
    });
    let builder = Osier::builder()
        .data_dir(&data)
        .mdns(false)
        .buckets(buckets);
    let node = builder
        .replay_entries(100)
        .listen(([127, 0, 0, 1], 0).into())
        .open()
        .await?;
    let followed = if has_bucket {
        let ticket = node.home().allow_bucket(&busy.ticket()?, &url)?;
        node.join_as(&ticket, Role::Replay).await?
    } else {
        node.join_as(&busy.ticket()?, Role::Peer).await?
    };
    let other = node.create_topic("other").await?;
    other.publish("first").await?;
    sleep(Duration::from_secs(2)).await;

    let mut writing = Duration::ZERO;
    for n in 0..WRITES {
        if n % BATCH_EVERY == 0 {
            let batch = (0..BATCH_ENTRIES).map(|_| Bytes::from(vec![7; 2_000]));
            busy.publish_many(batch.collect()).await?;
        }
        let started = Instant::now();
        other.publish("hello").await?;
        writing += started.elapsed();
    }
    let limit = Instant::now() + Duration::from_mins(2);
    while followed.info().await?.entries < WRITES / BATCH_EVERY * BATCH_ENTRIES {
        ensure!(
            Instant::now() < limit,
            "the busy topic did not sync in time"
        );
        sleep(Duration::from_millis(100)).await;
    }
    println!("{} {}", writing.as_secs_f64(), disk_kib(&data)?);
    // A shutdown would wait for the last upload.
    std::fs::remove_dir_all(folder.path())?;
    std::process::exit(0)
}

fn disk_kib(dir: &Path) -> Result<u64> {
    let stdout = String::from_utf8(Command::new("du").arg("-sk").arg(dir).output()?.stdout)?;
    Ok(stdout
        .split_whitespace()
        .next()
        .context("du printed no size")?
        .parse()?)
}
