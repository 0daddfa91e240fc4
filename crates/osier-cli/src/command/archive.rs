//! `osier archive`, and `osier restore` from a bucket.

use std::path::Path;

use indicatif::HumanBytes;
use osier::{BucketUrl, RestoredTopic};
use osier_api::{ArchiveDestination, ArchiveReport, CheckArchive, entries, time};
use percent_encoding::percent_decode_str;
use serde_json::json;

use super::{Context, store::recovery_note};
use crate::{
    args::ArchiveArgs,
    client::{Client, topic_path},
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    progress,
    text::{one_line, or_dash},
};

pub(crate) fn run(context: &Context, args: &ArchiveArgs) -> Result {
    let node = context.connect()?;
    let out = context.out;
    let Some(topic) = &args.topic else {
        return check_all(out, &node, args);
    };
    let path = format!("{}/archive", topic_path(topic));
    if args.check {
        return check(out, &node, topic, topic, args);
    } else if args.stop {
        let former: ArchiveDestination = node.delete(&path)?;
        let url = or_dash(former.url.as_ref());
        return out.print(
            &former,
            format!("stopped archiving {topic}; its objects stay at {url}"),
        );
    }
    refuse_files_of_root(context, &node, topic, args)?;
    let request = ArchiveDestination {
        url: args.url.as_ref().map(ToString::to_string),
        read_url: args.read_url.as_ref().map(ToString::to_string),
    };
    let report: ArchiveReport =
        progress::during(out, "archive", || node.post_slow(&path, &request))?;
    out.print(&report, describe(topic, &report, "sent"))?;
    if args.url.is_some() {
        let key = context.home().key_path();
        out.note(if node.topic(topic)?.closed.is_some() {
            "only this node can read the bucket, and it updates it whenever it runs; each topic of \
             the space needs this command, unless bucket.url is set"
        } else {
            "new tickets name the bucket, and this node updates it whenever it runs"
        });
        out.note(format!(
            "keep a copy of {}: `osier restore` needs it",
            key.display()
        ));
    }
    require_intact(&report)
}

/// The service could not replace such files, and root must not give away files wherever a setting points.
fn refuse_files_of_root(
    context: &Context,
    node: &Client,
    topic: &str,
    args: &ArchiveArgs,
) -> Result {
    if node.is_running() || !osier_fs::is_root_for_another(&context.config.data_dir) {
        return Ok(());
    }
    let chosen = node.topic(topic)?.id.as_str().parse().ok();
    let chosen = chosen.and_then(|id| context.home().bucket_url(id));
    let url = args.url.as_ref().or(chosen.as_ref());
    if !url.is_some_and(is_directory_of_another) {
        return Ok(());
    }
    let what =
        "nothing was uploaded: the node's user could not update a bucket that root has written";
    let hint = "Run this command as the owner of the data directory, with `sudo -u`";
    Err(Failure::new(Exit::Denied, what).hint(hint))
}

/// Whether the bucket is, or would be created in, a directory of another user than root.
fn is_directory_of_another(url: &BucketUrl) -> bool {
    let url = url.to_string();
    let Some(encoded) = url.strip_prefix("file://") else {
        return false;
    };
    let path = percent_decode_str(encoded).decode_utf8_lossy();
    let nearest = Path::new(&*path).ancestors().find(|dir| dir.exists());
    nearest.is_some_and(osier_fs::is_root_for_another)
}

fn check_all(out: Output, node: &Client, args: &ArchiveArgs) -> Result {
    let mut intact = 0;
    let mut failed = 0;
    for topic in node.topics()?.topics {
        match check(out, node, topic.id.as_str(), &topic.name, args) {
            Ok(()) => intact += 1,
            Err(failure) if failure.exit == Exit::NotFound => {}
            Err(failure) => {
                out.note(format!("{}: {failure}", one_line(&topic.name)));
                failed += 1;
            }
        }
    }
    match (intact, failed) {
        (0, 0) => Err(Failure::new(Exit::NotFound, "no topic has a bucket")
            .hint("`osier archive TOPIC URL` sets one")),
        (_, 0) => Ok(()),
        _ => Err(Failure::other(format!(
            "{failed} of {} checks failed",
            intact + failed
        ))),
    }
}

fn check(out: Output, node: &Client, topic: &str, name: &str, args: &ArchiveArgs) -> Result {
    let path = format!("{}/archive/check", topic_path(topic));
    let request = CheckArchive {
        url: args.url.as_ref().map(ToString::to_string),
        full: Some(args.full),
    };
    let report: ArchiveReport = progress::during(out, "check", || node.post_slow(&path, &request))?;
    out.print(&report, describe(name, &report, "verified"))?;
    require_intact(&report)
}

fn require_intact(report: &ArchiveReport) -> Result {
    if report.faults.is_empty() {
        return Ok(());
    }
    Err(Failure::other("the bucket is damaged")
        .hint("See \"A bucket needs repair\" in docs/troubleshooting.md"))
}

fn describe(name: &str, report: &ArchiveReport, transferred: &str) -> String {
    let segments = if report.segments == 1 {
        "segment"
    } else {
        "segments"
    };
    let mut lines = vec![
        one_line(&format!(
            "{name}: {} at {}",
            entries(report.entries),
            report.url
        )),
        format!(
            "{} in {} {segments}, {} {transferred}; signed by {} at {}",
            HumanBytes(report.bytes),
            report.segments,
            HumanBytes(report.transferred_bytes),
            report.writer.short(),
            time(report.as_of),
        ),
    ];
    if report.behind > 0 {
        lines.push(format!(
            "stale: it lacks {} that this node holds",
            entries(report.behind)
        ));
    }
    if !report.complete {
        lines
            .push("it confirms nothing until its writer has synced with the other archives".into());
    }
    lines.extend(report.faults.iter().map(|fault| format!("fault: {fault}")));
    lines.join("\n")
}

pub(super) fn restore(context: &Context, url: &str, key: Option<&Path>) -> Result {
    let Context { out, config, .. } = context;
    let url: BucketUrl = url.parse().map_err(osier::Error::from)?;
    if key.is_none() && !context.home().is_initialised() {
        return Err(Failure::usage("a bucket does not contain the node's key").hint(
            "Pass your copy of the key file with --key. Without one, `osier topic join TICKET --role \
             archive --bucket URL` recovers a topic under a new identity",
        ));
    }
    let runtime = super::runtime()?;
    let results = progress::during(*out, "restore", || {
        runtime.block_on(osier_daemon::restore(config, &url, key))
    })?;
    let mut topics = Vec::new();
    let mut faults = Vec::new();
    let mut lines = Vec::new();
    for result in results {
        match result {
            Ok(topic) => {
                lines.push(describe_restored(&topic));
                topics.push(topic);
            }
            Err(error) => faults.push(error.to_string()),
        }
    }
    lines.extend(faults.iter().map(|fault| format!("fault: {fault}")));
    out.print(
        &json!({ "topics": topics, "faults": faults }),
        lines.join("\n"),
    )?;
    if !faults.is_empty() {
        return Err(
            Failure::new(Exit::Incomplete, "not everything was restored")
                .hint("Run it again to resume, or start the node to sync from its peers"),
        );
    }
    if topics.iter().any(|topic| topic.declared) {
        out.note(
            "The bucket does not know members that joined after its last upload. Let those \
             connect before you write, or a write may fork this node's chain for good.",
        );
    }
    if topics.iter().any(|topic| topic.recovering) {
        out.note(recovery_note(context));
    } else {
        out.note(format!("start the node with {}", context.run_command()));
    }
    Ok(())
}

fn describe_restored(topic: &RestoredTopic) -> String {
    let held = format!("{}: {}", one_line(&topic.name), entries(topic.entries));
    let Some(as_of) = topic.as_of.map(|as_of| time(as_of.as_millis())) else {
        return format!("{held}; the bucket was not needed");
    };
    let outlook = match (topic.declared, topic.recovering) {
        (true, true) => "; it is complete once it has met its members",
        (true, false) => ", declared complete",
        (false, _) => "; `osier status` says what can confirm it, once the node runs",
    };
    format!("{held} as of {as_of}{outlook}")
}
