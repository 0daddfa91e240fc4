//! `osier moderate`: removals, bans, reports and their log.

use osier_api::{
    Moderated, ModerationLog, ModerationRecord, ModerationRequest, ModerationRules, Reports,
};

use super::Context;
use crate::{
    args::{ActionArgs, ModerateCommand},
    client::Client,
    failure::{Failure, Result},
    output::{Output, Tone},
    progress, text,
};

const PATH: &str = "/v1/moderation";

pub(crate) fn run(context: &Context, command: ModerateCommand) -> Result {
    if let ModerateCommand::Remove(args) = &command
        && args.subject_type == "group"
    {
        return super::group::remove(context, args);
    }
    let node = context.connect()?;
    let out = context.out;
    let about_node = |id| ActionArgs {
        subject_type: "node".to_owned(),
        subjects: vec![id],
        reason: None,
        local: true,
    };
    let (action, args) = match command {
        ModerateCommand::Remove(args) => ("remove", args),
        ModerateCommand::Ban(args) => ("ban", args),
        ModerateCommand::Allow(args) => ("allow", args),
        ModerateCommand::Clear(args) => ("clear", args),
        ModerateCommand::Dismiss(args) => ("dismiss", args),
        ModerateCommand::Follow { node } => ("follow", about_node(node)),
        ModerateCommand::Unfollow { node } => ("clear", about_node(node)),
        ModerateCommand::Reports => return reports(out, &node),
        ModerateCommand::Ls => return rules(context, &node),
        ModerateCommand::Log => return log(out, &node),
    };
    act(context, &node, action, args)
}

fn act(context: &Context, node: &Client, action: &str, args: ActionArgs) -> Result {
    let out = context.out;
    let request = ModerationRequest {
        action: action.to_owned(),
        subject_type: args.subject_type,
        subjects: args.subjects,
        reason: args.reason,
        local: Some(args.local),
    };
    let done: Moderated = progress::during(out, "moderate", || node.post_slow(PATH, &request))?;
    let mut lines: Vec<String> = done
        .records
        .iter()
        .map(|record| line(out, record))
        .collect();
    if action == "remove" || done.removed > 0 {
        lines.push(format!("events removed here: {}", done.removed));
    }
    let shared = done.topics.iter().filter(|outcome| outcome.error.is_none());
    lines.push(
        match text::list(shared.map(|outcome| outcome.topic.short())) {
            Some(ids) if node.is_running() => {
                format!("shared in topic {ids}, for the nodes that follow this one")
            }
            Some(ids) => format!("written to topic {ids}; other nodes get it once this one runs"),
            None if action == "follow" => {
                "that node's removals, and its bans of keys and kinds, now apply here too"
                    .to_owned()
            }
            None => "applies to this node only".to_owned(),
        },
    );
    out.print(&done, lines.join("\n"))?;
    if action == "allow" && request.subject_type == "kind" {
        let undo = context.command("moderate clear kind KIND");
        out.note(format!(
            "only allowed kinds are accepted now; {undo} undoes this"
        ));
    }
    match done
        .topics
        .iter()
        .find_map(|outcome| Some((outcome.topic.short(), outcome.error.as_ref()?)))
    {
        Some((topic, error)) => Err(Failure::other(format!(
            "done here, but not shared in topic {topic}"
        ))
        .because(error)
        .hint("Repeat it on a node that may write there")),
        None => Ok(()),
    }
}

fn rules(context: &Context, node: &Client) -> Result {
    let out = context.out;
    let found: ModerationRules = node.get(PATH)?;
    let lines = found.rules.iter().map(|rule| line(out, rule));
    out.print(
        &found,
        join_or(lines, "no rules; `osier moderate log` shows removed events"),
    )?;
    for other in &found.unfollowed {
        let follow = context.command(&format!("moderate follow {}", other.node));
        let records = other.records;
        out.note(format!(
            "actions of another node that do not apply here: {records}; {follow} applies them"
        ));
    }
    Ok(())
}

fn log(out: Output, node: &Client) -> Result {
    let mut next = Some(format!("{PATH}/log"));
    while let Some(path) = next {
        let page: ModerationLog = node.get(&path)?;
        for record in &page.records {
            out.print(record, line(out, record))?;
        }
        next = page.next.map(|after| format!("{PATH}/log?after={after}"));
    }
    Ok(())
}

fn reports(out: Output, node: &Client) -> Result {
    let found: Reports = node.get(&format!("{PATH}/reports"))?;
    let mut lines = Vec::new();
    for report in &found.reports {
        let tally = format!(
            "reported by {}: {}",
            report.reporters,
            report.labels.join(", ")
        );
        lines.push(format!(
            "{} {}  {}",
            report.subject_type,
            report.subject,
            out.paint(Tone::Warn, tally)
        ));
        for (name, value) in [
            ("author", report.author.as_str()),
            ("content", &report.content),
            ("comment", &report.comment),
        ] {
            if !value.is_empty() && value != report.subject.as_str() {
                lines.push(format!("  {name:8} {}", text::one_line(value)));
            }
        }
    }
    out.print(&found, join_or(lines, "no open reports"))?;
    if found.truncated {
        out.note("there may be more: at most 200 are listed, from the newest 20,000 reports");
    }
    Ok(())
}

fn line(out: Output, record: &ModerationRecord) -> String {
    let ModerationRecord {
        action,
        subject_type,
        subject,
        ..
    } = record;
    let by = record
        .by
        .as_ref()
        .map(|key| format!(" for {}", key.short()));
    let time = osier_api::time(record.time_ms);
    let node = record.node.short();
    let origin = out.paint(
        Tone::Faint,
        format!("{time} {node}{}", by.unwrap_or_default()),
    );
    let reason = text::one_line(&record.reason);
    format!("{origin}  {action} {subject_type} {subject}  {reason}")
        .trim_end()
        .to_owned()
}

fn join_or(lines: impl IntoIterator<Item = String>, empty: &str) -> String {
    match Vec::from_iter(lines).as_slice() {
        [] => empty.to_owned(),
        lines => lines.join("\n"),
    }
}
