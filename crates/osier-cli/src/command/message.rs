//! `osier log --tail` and `osier retract`: the commands that deal with messages, not with the log.

use osier_api::{MessagePage, Phase, TimelineMessage, Written};

use super::Context;
use crate::{
    args::LogArgs,
    client::{escape, topic_path},
    failure::Result,
    output::{Output, Tone},
    text,
};

const AFTERMATH: &str = "Members remove the content as they sync. Nodes of releases without \
                         retractions keep it, as may anybody who has read it.";

pub(crate) fn tail(context: &Context, args: &LogArgs) -> Result {
    let out = context.out;
    let mut query = Vec::new();
    query.extend(args.tail.map(|count| format!("limit={count}")));
    query.extend((args.before.iter()).map(|before| format!("before={}", escape(before.trim()))));
    query.extend((args.thread.iter()).map(|parent| format!("thread={}", escape(parent.trim()))));
    let path = format!("{}/messages?{}", topic_path(&args.topic), query.join("&"));
    let page: MessagePage = context.connect()?.get(&path)?;
    for message in &page.messages {
        out.print(message, line(out, message))?;
    }
    if !page.status.proven || !page.status.away.is_empty() || page.status.lost_before.is_some() {
        out.note(text::details(&page.status.details, &page.status.text));
    }
    Ok(())
}

/// The hash is printed in full, because `--before` and `osier retract` take it.
fn line(out: Output, message: &TimelineMessage) -> String {
    let time = out.paint(Tone::Faint, osier_api::time(message.time_ms));
    let hash = out.paint(Tone::Faint, &message.hash);
    let content = match (&message.removed, message.unsaved_bytes) {
        (_, Some(bytes)) => format!("({bytes} bytes, not saved on this node)"),
        (Some(why), None) => format!("({why})"),
        (None, None) => text::content(&message.items, message.reply_to.as_ref()),
    };
    format!("{time} {hash} {}  {content}", message.author.short())
}

pub(crate) fn retract(context: &Context, topic: &str, hash: &str) -> Result {
    let path = format!(
        "{}/entries/{}/retract",
        topic_path(topic),
        escape(hash.trim())
    );
    let written: Written = context.connect()?.post(&path, &serde_json::json!({}))?;
    context
        .out
        .print(&written, format!("Retracted. {AFTERMATH}"))
}

pub(crate) fn retract_all(context: &Context, topic: &str, author: &str) -> Result {
    let path = format!("{}/authors/{}/retract", topic_path(topic), escape(author));
    let node = context.connect()?;
    // A node without room does not wait for the entries that it refuses.
    let may_lack_some = node.topic(topic)?.phase == Phase::Failed;
    let written: Written = node.post(&path, &serde_json::json!({}))?;
    let count = match &written {
        Written::Hashes { hashes } => hashes.len() as u64,
        Written::Lines { entries, .. } => *entries,
    };
    let mut text = match count {
        0 => "That node has no message or value here that is not retracted.".to_owned(),
        1 => format!("Retracted 1 message or value. {AFTERMATH}"),
        _ => format!("Retracted {count} messages and values. {AFTERMATH}"),
    };
    if may_lack_some {
        text.push_str(
            "\nThe history was not complete. Run this again once it is, since more may arrive.",
        );
    }
    context.out.print(&written, text)
}
