//! `osier nostr`: events from and to other relays.

use std::{
    env, thread,
    time::{Duration, Instant},
};

use osier_api::{MirrorDirection, MirrorReport, MirrorRequest};
use osier_daemon::{
    config::RelayConfig,
    nostr::{destination, parse_key, reconnect_delay, with_hex_keys},
};
use osier_relay::{Counted, EventKey, Filter, RelayUrl};
use serde_json::json;

use super::Context;
use crate::{
    args::{CountArgs, MirrorArgs, NostrCommand},
    client::{Client, topic_path},
    exit::Exit,
    failure::{Failure, Result},
    interrupt, label,
    output::Output,
    progress,
};

/// The environment variable with the key for NIP-42 authentication.
const KEY: &str = "OSIER_NOSTR_KEY";

pub(crate) fn run(context: &Context, command: NostrCommand) -> Result {
    match command {
        NostrCommand::Pull(args) => transfer(context, &args, MirrorDirection::Pull),
        NostrCommand::Push(args) => transfer(context, &args, MirrorDirection::Push),
        NostrCommand::Sync(args) => transfer(context, &args, MirrorDirection::Sync),
        NostrCommand::Mirror(args) => mirror(context, &args),
        NostrCommand::Count(args) => count(context, &args),
    }
}

fn transfer(context: &Context, args: &MirrorArgs, direction: MirrorDirection) -> Result {
    let request = request(args, direction)?;
    let node = context.connect()?;
    let path = path(context, &node, args)?;
    let spinner = progress::spinner(context.out, direction.into());
    let result = node.post_slow(&path, &request);
    spinner.finish_and_clear();
    let report: MirrorReport = result?;
    for reason in &report.reasons {
        context.out.note(reason);
    }
    context.out.print(&report, summary(&report, direction))?;
    if let Some(why) = report.incomplete_because {
        let what = format!("the transfer with {} is not complete", args.url);
        let hint = if report.paged_because.is_some() && report.rejected == 0 {
            "Narrow the filter by authors or kinds, or ask for a relay with NIP-77"
        } else {
            "What was transferred stays; run it again once the cause has ended"
        };
        return Err(Failure::new(Exit::Incomplete, what).because(why).hint(hint));
    }
    Ok(())
}

fn mirror(context: &Context, args: &MirrorArgs) -> Result {
    let mut request = request(args, MirrorDirection::Pull)?;
    request.follow = Some(true);
    let path = path(context, &context.connect_running()?, args)?;
    interrupt::exit_on_ctrl_c();
    let mut delay = Duration::ZERO;
    loop {
        let started = Instant::now();
        // Look the node up each time: a restart changes its address and token.
        let node = context.connect_running();
        if let Err(failure) = node.and_then(|node| node.post_slow::<MirrorReport>(&path, &request))
        {
            if matches!(failure.exit, Exit::Usage | Exit::NotFound | Exit::Denied) {
                return Err(failure);
            }
            context.out.note(&failure);
        }
        delay = reconnect_delay(delay, started.elapsed());
        context
            .out
            .note(format!("connecting again in {} s", delay.as_secs()));
        thread::sleep(delay);
    }
}

/// Validates the arguments here, so that mistakes are usage errors and are not retried.
fn request(args: &MirrorArgs, direction: MirrorDirection) -> Result<MirrorRequest> {
    check_url(&args.url)?;
    parse_filter(args.filter.as_deref())?;
    key()?;
    Ok(MirrorRequest {
        url: args.url.clone(),
        direction,
        filter: args.filter.clone(),
        key: env::var(KEY).ok(),
        patience_s: Some(args.patience),
        again: Some(args.again),
        follow: None,
        routed: Some(args.topic.is_none()),
        private_groups: Some(args.private_groups),
    })
}

fn path(context: &Context, node: &Client, args: &MirrorArgs) -> Result<String> {
    let id = match &args.topic {
        Some(named) => node.topic(named)?.id.to_string(),
        None => default_topic(node, &context.config.relay)?,
    };
    Ok(format!("{}/nostr/mirror", topic_path(&id)))
}

/// Resolves `relay.topic` the way the relay does.
fn default_topic(node: &Client, relay: &RelayConfig) -> Result<String> {
    let wanted = &relay.topic;
    let topics = label::without_spaces(&node.get("/v1/topics")?, &node.get("/v1/spaces")?);
    let missing = |what: String| {
        let hint = "Name a topic with --topic, or set relay.topic; `osier topic ls` lists them";
        Failure::new(Exit::NotFound, what).hint(hint)
    };
    let found = destination::default_topic(&topics, &relay.topics, wanted);
    let found = found.map_err(|why| missing(format!("relay.topic is {wanted:?}")).because(why))?;
    let id = found.ok_or_else(|| missing("no topic takes published events".to_owned()))?;
    Ok(id.to_string())
}

fn check_url(url: &str) -> Result {
    let invalid = || {
        Failure::new(Exit::Usage, format!("{url:?} is not the URL of a relay"))
            .hint("It begins with ws:// or wss://")
    };
    RelayUrl::parse(url).map(drop).ok_or_else(invalid)
}

fn key() -> Result<Option<EventKey>> {
    let Ok(hex) = env::var(KEY) else {
        return Ok(None);
    };
    let invalid = || Failure::new(Exit::Usage, format!("{KEY} is not a key of 64 hex digits"));
    parse_key(&hex).map(Some).ok_or_else(invalid)
}

fn parse_filter(filter: Option<&str>) -> Result<Filter> {
    Filter::parse(&with_hex_keys(filter.unwrap_or("{}"))).map_err(|error| {
        Failure::new(Exit::Usage, "--filter is not a NIP-01 filter").because(error)
    })
}

fn summary(report: &MirrorReport, direction: MirrorDirection) -> String {
    let mut lines = Vec::new();
    if let Some(why) = &report.paged_because {
        lines.push(format!("negentropy was not used: {why}"));
    }
    if report.resumed {
        lines.push("skipped time spans read earlier (--again rereads them)".to_owned());
    }
    if direction != MirrorDirection::Push {
        lines.push(format!(
            "received {}: {} new, {} held already, {} not taken",
            report.received, report.stored, report.held, report.refused
        ));
    }
    if report.withheld > 0 {
        lines.push(format!(
            "skipped {} that the relay offers but does not serve, such as other people's private messages",
            report.withheld
        ));
    }
    if let Some(warning) = &report.warning {
        lines.push(format!("warning: {warning}"));
    }
    if direction != MirrorDirection::Pull {
        lines.push(format!(
            "sent {}: {} new there, {} not taken there",
            report.sent, report.taken, report.rejected
        ));
    }
    if report.protected > 0 {
        lines.push(format!(
            "left out {} protected (NIP-70): {KEY} must be the author's key",
            report.protected
        ));
    }
    lines.join("\n")
}

fn count(context: &Context, args: &CountArgs) -> Result {
    let filter = parse_filter(Some(&args.filter))?;
    for url in &args.urls {
        check_url(url)?;
    }
    let key = key()?;
    let runtime = super::runtime()?;
    let counted = runtime.block_on(osier_relay::count(&args.urls, &filter, key.as_ref()));
    show_count(context.out, &counted)?;
    if counted.total.is_none() {
        return Err(Failure::other("no relay answered").hint("The reasons are above"));
    }
    Ok(())
}

fn show_count(out: Output, counted: &Counted) -> Result {
    let mut answers = Vec::new();
    let mut text = Vec::new();
    for answer in &counted.answers {
        let url = &answer.url;
        answers.push(match &answer.outcome {
            Ok(count) => {
                text.push(format!("{:>12}  {url}", count.count));
                let sketch = count.sketch.is_some();
                json!({
                    "url": url, "count": count.count, "approximate": count.approximate, "hll": sketch,
                })
            }
            Err(error) => {
                out.note(error);
                json!({ "url": url, "error": error.to_string() })
            }
        });
    }
    let Some(total) = &counted.total else {
        return out.print(&json!({ "count": null, "relays": answers }), "no count");
    };
    let mut total_line = vec![format!("{:>12}  together", total.count)];
    if total.approximate {
        total_line.push("approximate".to_owned());
    }
    if total.partial {
        total_line.push("not all relays answered".to_owned());
    }
    text.push(total_line.join("; "));
    let value = json!({
        "count": total.count, "approximate": total.approximate, "partial": total.partial,
        "relays": answers,
    });
    out.print(&value, text.join("\n"))
}
