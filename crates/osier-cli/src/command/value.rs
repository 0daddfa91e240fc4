//! `osier value`: sets, clears and lists values.

use std::slice;

use osier_api::{Draft, SetValue, Value, ValuePage, Written};

use super::Context;
use crate::{
    args::{ValueCommand, ValueListArgs, ValuePlace},
    client::{escape, topic_path},
    failure::Result,
    output::{Output, Tone},
    text,
};

pub(crate) fn run(context: &Context, command: ValueCommand) -> Result {
    match command {
        ValueCommand::Set { place, text } => write(context, place, Some(text)),
        ValueCommand::Clear(place) => write(context, place, None),
        ValueCommand::List(args) => list(context, &args),
    }
}

fn write(context: &Context, place: ValuePlace, text: Option<String>) -> Result {
    let done = if text.is_some() { "Set." } else { "Cleared." };
    let path = format!("{}/values?force={}", topic_path(&place.topic), place.force);
    let request = SetValue {
        subject: place.subject,
        key: place.key,
        value: text.map(Draft::Plain),
    };
    let written: Written = context.connect()?.post(&path, &request)?;
    context.out.print(&written, done)
}

fn list(context: &Context, args: &ValueListArgs) -> Result {
    let out = context.out;
    let mut query = vec![format!("subject={}", escape(&args.subject))];
    if !args.member.is_empty() {
        query.push(format!("members={}", escape(&args.member.join(","))));
    }
    query.extend(args.limit.map(|limit| format!("limit={limit}")));
    query.extend((args.upto.iter()).map(|upto| format!("upto={}", escape(upto.trim()))));
    let path = format!("{}/values?{}", topic_path(&args.topic), query.join("&"));
    let page: ValuePage = context.connect()?.get(&path)?;
    for value in &page.values {
        out.print(value, line(out, value))?;
    }
    if page.totals.has_more {
        let listed = format!("These are {} of {}.", page.values.len(), page.totals.count);
        match &page.totals.older {
            Some(older) => out.note(format!("{listed} For older ones, add --upto {older}")),
            None => out.note(listed),
        }
    }
    let status = &page.status;
    let is_whole = status.away.is_empty() && status.withheld_labels + page.totals.withheld == 0;
    if !status.proven || !is_whole || page.totals.count == 0 {
        out.note(text::details(&status.details, &status.text));
    }
    Ok(())
}

fn line(out: Output, value: &Value) -> String {
    let time = out.paint(Tone::Faint, osier_api::time(value.time_ms));
    let hash = out.paint(Tone::Faint, &value.hash);
    let key = text::one_line(&value.key);
    let content = text::content(slice::from_ref(&value.item), None);
    let author = value.author.short();
    let pending = if value.pending { "  (pending)" } else { "" };
    format!("{time} {hash} {author}  {key} = {content}{pending}")
}
