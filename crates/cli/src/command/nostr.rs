//! `osier nostr`: events from and to other relays.

use std::{env, thread, time::Duration};

use osier_relay::{Counted, EventKey, Filter, RelayUrl};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::Context;
use crate::{
    args::{CountArgs, MirrorArgs, NostrCommand},
    bridge::event_key,
    client::{Client, topic_path},
    config::RelayConfig,
    destination,
    exit::Exit,
    failure::{Failure, Result},
    interrupt,
    output::Output,
    progress,
};

/// First wait before a relay is connected to again; doubles up to [`AGAIN_AFTER_MAX`].
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Longest wait.
const AGAIN_AFTER_MAX: Duration = Duration::from_mins(1);

/// Holds the key by which this node authenticates.
const KEY: &str = "OSIER_NOSTR_KEY";

pub(crate) fn run(context: &Context, command: NostrCommand) -> Result {
    match command {
        NostrCommand::Pull(args) => transfer(context, &args, "pull"),
        NostrCommand::Push(args) => transfer(context, &args, "push"),
        NostrCommand::Sync(args) => transfer(context, &args, "sync"),
        NostrCommand::Mirror(args) => mirror(context, &args),
        NostrCommand::Count(args) => count(context, &args),
    }
}

fn transfer(context: &Context, args: &MirrorArgs, direction: &str) -> Result {
    check(args)?;
    let node = context.connect()?;
    let path = path(context, &node, args)?;
    let bar = progress::spinner(context.out, direction);
    let done = node.post_slow(&path, &order(args, direction, false));
    bar.finish_and_clear();
    let done: Value = done?;
    for reason in done["reasons"].as_array().into_iter().flatten() {
        context.out.note(reason.as_str().unwrap_or_default());
    }
    context.out.print(&done, text(&done, direction))?;
    if let Some(why) = done["incomplete_because"].as_str() {
        let what = format!("not everything of {} could be read", args.url);
        return Err(Failure::new(Exit::Incomplete, what)
            .because(why)
            .hint("Narrow the filter by authors or kinds, or ask for a relay with NIP-77"));
    }
    Ok(())
}

/// Goes on until it is stopped.
fn mirror(context: &Context, args: &MirrorArgs) -> Result {
    check(args)?;
    let path = path(context, &context.connect_running()?, args)?;
    interrupt::exit_on_ctrl_c();
    let mut wait = AGAIN_AFTER;
    loop {
        let begun = std::time::Instant::now();
        if let Err(failure) = follow(context, &path, args) {
            if matches!(failure.exit, Exit::Usage | Exit::NotFound | Exit::Denied) {
                return Err(failure);
            }
            context.out.note(&failure);
        }
        if begun.elapsed() > AGAIN_AFTER_MAX {
            wait = AGAIN_AFTER;
        }
        context
            .out
            .note(format!("connecting again in {} s", wait.as_secs()));
        thread::sleep(wait);
        wait = (wait * 2).min(AGAIN_AFTER_MAX);
    }
}

/// Until the connection to the relay ends, or the node does. One that was started again since has
/// another address and another token.
fn follow(context: &Context, path: &str, args: &MirrorArgs) -> Result {
    let node = context.connect_running()?;
    node.post_slow::<Value>(path, &order(args, "pull", true))
        .map(drop)
}

fn order(args: &MirrorArgs, direction: &str, follow: bool) -> Value {
    let mut order = json!({ "url": args.url, "direction": direction, "follow": follow });
    order["patience_s"] = json!(args.patience);
    order["again"] = json!(args.again);
    // Who names no topic means those to which published events go.
    order["routed"] = json!(args.topic.is_none());
    if let Some(filter) = &args.filter {
        order["filter"] = json!(filter);
    }
    if let Ok(key) = env::var(KEY) {
        order["key"] = json!(key);
    }
    order
}

fn path(context: &Context, node: &Client, args: &MirrorArgs) -> Result<String> {
    let id = match &args.topic {
        Some(named) => {
            let topic = node.topic(named)?;
            topic.id.to_string()
        }
        None => published_to(node, &context.config.relay)?,
    };
    Ok(format!("{}/nostr/mirror", topic_path(&id)))
}

/// The topic of published events, as the relay finds it.
fn published_to(node: &Client, relay: &RelayConfig) -> Result<String> {
    let wanted = &relay.topic;
    let topics = destination::listed(&node.get("/v1/topics")?, &node.get("/v1/spaces")?);
    let missing = |what: String| {
        let next = "Name a topic with --topic, or set relay.topic; `osier topic ls` lists them";
        Failure::new(Exit::NotFound, what).hint(next)
    };
    let found = destination::default_topic(&topics, &relay.topics, wanted);
    let found = found.map_err(|why| missing(format!("relay.topic is {wanted:?}")).because(why))?;
    let id = found.ok_or_else(|| missing("no topic takes published events".to_owned()))?;
    Ok(id.to_string())
}

/// What no node need be asked about.
fn check(args: &MirrorArgs) -> Result {
    check_url(&args.url)?;
    check_filter(args.filter.as_deref())?;
    Ok(())
}

fn check_url(url: &str) -> Result {
    let invalid = || {
        Failure::new(Exit::Usage, format!("{url:?} is not the URL of a relay"))
            .hint("It begins with ws:// or wss://")
    };
    RelayUrl::parse(url).map(drop).ok_or_else(invalid)
}

/// The key by which this node says who it is, if there is one.
fn key() -> Result<Option<EventKey>> {
    let Ok(hex) = env::var(KEY) else {
        return Ok(None);
    };
    let invalid = || Failure::new(Exit::Usage, format!("{KEY} is not a key of 64 hex digits"));
    event_key(&hex).map(Some).ok_or_else(invalid)
}

fn check_filter(filter: Option<&str>) -> Result<Filter> {
    Filter::parse(filter.unwrap_or("{}")).map_err(|error| {
        Failure::new(Exit::Usage, "--filter is not a filter of NIP-01").because(error)
    })
}

fn text(done: &Value, direction: &str) -> String {
    let mut lines = Vec::new();
    if let Some(why) = done["paged_because"].as_str() {
        lines.push(format!("read by pages, not compared: {why}"));
    }
    if done["resumed"] == true {
        lines.push("what was read before was not asked for again (--again asks)".to_owned());
    }
    let number = |key: &str| done[key].as_u64().unwrap_or(0);
    if direction != "push" {
        lines.push(format!(
            "received {}: {} new, {} held already, {} not taken",
            number("received"),
            number("stored"),
            number("held"),
            number("refused"),
        ));
    }
    if direction != "pull" {
        lines.push(format!(
            "sent {}: {} new there, {} not taken there",
            number("sent"),
            number("taken"),
            number("rejected"),
        ));
    }
    lines.join("\n")
}

fn count(context: &Context, args: &CountArgs) -> Result {
    let filter = check_filter(Some(&args.filter))?;
    for url in &args.urls {
        check_url(url)?;
    }
    let key = key()?;
    let runtime = Runtime::new()
        .map_err(|error| Failure::other("cannot start worker threads").because(error))?;
    let counted = runtime.block_on(osier_relay::count(&args.urls, &filter, key.as_ref()));
    show_count(context.out, &counted)?;
    if counted.total.is_none() {
        return Err(Failure::other("no relay answered").hint("The reasons are above"));
    }
    Ok(())
}

fn show_count(out: Output, counted: &Counted) -> Result {
    let mut answers = Vec::new();
    for answer in &counted.answers {
        let url = &answer.url;
        answers.push(match &answer.outcome {
            Ok(it) => {
                let sketch = it.sketch.is_some();
                json!({
                    "url": url, "count": it.count, "approximate": it.approximate, "hll": sketch,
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
    let mut text: Vec<String> = answers
        .iter()
        .filter(|it| it["count"].is_u64())
        .map(|it| {
            format!(
                "{:>12}  {}",
                it["count"],
                it["url"].as_str().unwrap_or_default()
            )
        })
        .collect();
    let mut words = vec![format!("{:>12}  together", total.count)];
    if total.approximate {
        words.push("about: relays hold copies of each other's events".to_owned());
    }
    if total.partial {
        words.push("not all relays answered".to_owned());
    }
    text.push(words.join("; "));
    let value = json!({
        "count": total.count, "approximate": total.approximate, "partial": total.partial,
        "relays": answers,
    });
    out.print(&value, text.join("\n"))
}
