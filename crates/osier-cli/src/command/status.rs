//! `osier status`: topics, their providers, and how complete their history is.

use indicatif::HumanBytes;
use osier_api::{
    Coverage, IrohRelayNumbers, NextAction, Phase, Problem, Provider, Relay, RevokedEntries, Space,
    Spaces, Topic,
};
use serde_json::json;

use super::{Context, closed, pending};
use crate::{
    failure::Result,
    output::{Output, Tone},
    table,
    text::{self, one_line, or_dash},
};

pub(crate) fn run(context: &Context, topic: Option<&str>) -> Result {
    let node = context.connect()?;
    let out = context.out;
    if let Some(topic) = topic {
        let topic = node.topic(topic)?;
        show_topic(context, &topic)?;
        for found in node.info()?.problems {
            if found.part == "relay" && found.topic.is_none_or(|id| id == topic.id) && !out.json {
                out.note(context.with_note_on_commands(&one_line(&found.text)));
            }
        }
        return Ok(());
    }
    let info = node.info()?;
    let topics = node.topics()?.topics;
    let Relay { iroh_relay, .. } = node.get("/v1/relay")?;
    let mut heading = if node.is_running() {
        let addresses = or_dash(text::list(&info.addresses));
        format!("node {}, running at {addresses}", info.node)
    } else {
        format!("node {}, not running", info.node)
    };
    if let Some(relay) = &iroh_relay {
        heading = format!("{heading}\n{}", iroh_relay_line(relay));
    }
    let Spaces { spaces } = node.get("/v1/spaces")?;
    let mut paragraphs = vec![heading, topic_table(out, &topics, &spaces)];
    let declaration = joint_declaration(&topics);
    for topic in &topics {
        if declaration.is_none() || !needs_declaration(topic) {
            paragraphs.extend(obstacles(out, topic));
        }
    }
    paragraphs.extend(declaration);
    for topic in &topics {
        let name = one_line(&topic.name);
        paragraphs.extend(caveats(topic).map(|(label, text)| format!("{name}: {label}: {text}")));
        if spaces
            .iter()
            .any(|space| space.id == topic.id && space.closed)
        {
            paragraphs.extend(closed::notices(&node, topic));
        }
    }
    paragraphs.extend(
        info.problems
            .iter()
            .filter_map(|found| problem(found, &topics)),
    );
    let json = json!({
        "problems": info.problems,
        "node": info.node,
        "running": node.is_running(),
        "addresses": info.addresses,
        "iroh_relay": iroh_relay,
        "version": info.version,
        "data_dir": info.data_dir,
        "topics": topics,
    });
    out.print(
        &json,
        context.with_note_on_commands(&paragraphs.join("\n\n")),
    )?;
    if topics.iter().any(needs_declaration) {
        super::store::advise_replaced_stores(context);
    }
    Ok(())
}

/// One status for all topics that only a declaration can complete, if there are several.
fn joint_declaration(topics: &[Topic]) -> Option<String> {
    let asking: Vec<_> = topics
        .iter()
        .filter(|topic| needs_declaration(topic))
        .collect();
    if asking.len() < 2 {
        return None;
    }
    let names = text::list(asking.iter().map(|topic| one_line(&topic.name)))?;
    let state = if asking
        .iter()
        .any(|topic| topic.status.completion.recovering)
    {
        "These are not confirmed; writes are held back during recovery."
    } else {
        "These are not confirmed."
    };
    Some(format!(
        "{names}: {state} If all their nodes have connected, waiting will not help; to accept them as they are, \
         run `osier topic declare-complete --all`."
    ))
}

/// Whether a declaration is all that its status has to say.
fn needs_declaration(topic: &Topic) -> bool {
    let completion = &topic.status.completion;
    let action = completion.next_step.as_ref().map(|step| step.action);
    action == Some(NextAction::DeclareComplete)
        && topic.why.is_some()
        && !completion.duplicate_key
        && topic.buckets.iter().all(|bucket| bucket.problem.is_none())
}

fn iroh_relay_line(relay: &IrohRelayNumbers) -> String {
    let refused: u64 = relay.refused.iter().map(|refused| refused.total).sum();
    format!(
        "iroh relay {}: {} connected, {refused} refused, {} forwarded",
        relay.url,
        relay.connections,
        HumanBytes(relay.forwarded_bytes_total)
    )
}

/// A background problem, unless the lines about its topic have it already.
fn problem(problem: &Problem, topics: &[Topic]) -> Option<String> {
    let topic = topics
        .iter()
        .find(|topic| problem.topic.as_ref() == Some(&topic.id));
    let buckets = topic.into_iter().flat_map(|topic| &topic.buckets);
    let mut told = buckets.filter_map(|bucket| bucket.problem.as_ref());
    if told.any(|text| text.contains(&problem.text)) {
        return None;
    }
    let subject = topic.map_or(&problem.part, |topic| &topic.name);
    let since = osier_api::time(problem.since);
    Some(one_line(&format!(
        "{subject}: problem since {since}: {}",
        problem.text
    )))
}

pub(super) fn topic_table(out: Output, topics: &[Topic], spaces: &[Space]) -> String {
    let headings = [
        "topic", "id", "phase", "entries", "authors", "role", "writing", "coverage",
    ];
    let rows = topics.iter().map(|topic| {
        let is_space = spaces.iter().any(|space| space.id == topic.id);
        let cells = [
            topic.name.clone() + if is_space { " (space)" } else { "" },
            topic.id.short().to_owned(),
            topic.phase.to_string(),
            topic.entries.to_string(),
            topic.authors.to_string(),
            topic.role.joined_as(topic.light),
            writing(topic),
            or_dash(topic.synced.as_ref().map(|synced| &synced.coverage)),
        ];
        (topic.status.badge.kind.tone().into(), cells)
    });
    table::render(out, headings, rows)
}

/// The ticket of a closed topic says "open", whoever may write.
fn writing(topic: &Topic) -> String {
    match topic.closed {
        Some(_) => "by roster".to_owned(),
        None => topic.writing.to_string(),
    }
}

pub(super) fn show_topic(context: &Context, topic: &Topic) -> Result {
    let out = context.out;
    let own = if topic.owned { " (this node)" } else { "" };
    let owner = match topic.closed {
        Some(_) => "none: it belongs to a closed space".to_owned(),
        None => format!("{}{own}", topic.owner),
    };
    let read_only = if topic.may_write {
        ""
    } else {
        " (not by this node)"
    };
    let tone = topic.status.badge.kind.tone().into();
    let mut facts = vec![
        ("topic", one_line(&topic.name)),
        ("id", topic.id.to_string()),
        ("owner", owner),
        ("writing", format!("{}{read_only}", writing(topic))),
        ("role", topic.role.joined_as(topic.light)),
        ("rule", topic.rule.clone()),
        ("phase", out.paint(tone, topic.phase)),
        ("entries", topic.entries.to_string()),
        ("authors", topic.authors.to_string()),
        ("holes", topic.holes.to_string()),
        ("held", held(topic)),
        ("state", topic.state_hash.to_string()),
    ];
    facts.extend(
        topic
            .synced
            .as_ref()
            .map(|synced| ("synced", synced.to_string())),
    );
    facts.extend(topic.why.as_ref().map(|why| ("why", one_line(why))));
    facts.extend(topic.buckets.iter().map(|bucket| {
        (
            "bucket",
            format!("{} (by {})", bucket.url, bucket.writer.short()),
        )
    }));
    if topic.offloaded.is_some() {
        let text = "older entries are only in the bucket, so keep the bucket";
        facts.push(("disk", text.to_owned()));
    }
    facts.extend(caveats(topic));
    let lines: Vec<String> = facts
        .iter()
        .map(|(label, value)| format!("{label:<8} {value}\n"))
        .collect();
    let text = lines.concat() + "\n" + &provider_table(out, topic);
    out.print(topic, context.with_note_on_commands(text.trim_end()))?;
    if needs_declaration(topic) {
        super::store::advise_replaced_stores(context);
    }
    Ok(())
}

/// A store that has dropped nothing may still lack entries, so its coverage alone says too much.
fn held(topic: &Topic) -> String {
    let status = &topic.status;
    // An older node sends no status, and gives a reason only if the topic is not complete.
    let is_complete = status.complete || status.text.is_empty() && topic.why.is_none();
    match (&topic.coverage, status.completion.complete_until) {
        (Coverage::From { .. }, _) => topic.coverage.to_string(),
        (Coverage::Complete, _) if is_complete => topic.coverage.to_string(),
        (Coverage::Complete, Some(until)) => format!("proven up to {}", osier_api::time(until)),
        (Coverage::Complete, None) => "not confirmed".to_owned(),
    }
}

/// Why a topic is incomplete, with the providers that it depends on.
fn obstacles(out: Output, topic: &Topic) -> Option<String> {
    if topic.phase == Phase::Offline {
        return None;
    }
    let why = one_line(&format!("{}: {}", topic.name, topic.why.as_ref()?));
    let text = format!("{why}\n{}", provider_table(out, topic));
    Some(text.trim_end().to_owned())
}

/// Labelled facts that matter even when a topic is complete.
fn caveats(topic: &Topic) -> impl Iterator<Item = (&'static str, String)> {
    let away = text::list(topic.synced.iter().flat_map(|synced| &synced.away));
    let declared = topic.declared_complete.map(|at| {
        format!(
            "complete by a person or a restore, at {}",
            osier_api::time(at)
        )
    });
    let forks = text::list(&topic.forks).map(|forks| match topic.more_forks {
        0 => forks,
        more => format!("{forks} and {more} more"),
    });
    let forks = forks.map(|forks| format!("{forks}; an author has used a number twice, as after losing its data, and both entries are kept"));
    // A history can be complete as of a bucket's last upload, and still wait for a step.
    let has_step = topic.why.is_none() && topic.status.completion.next_step.is_some();
    let next = has_step.then(|| one_line(topic.status.for_operator()));
    // A status always mentions a recovery, but has no room for every other detail.
    let told = topic.why.as_deref().or(next.as_deref()).unwrap_or_default();
    let problems = topic
        .buckets
        .iter()
        .filter_map(|bucket| bucket.problem.as_ref());
    let bucket = text::list(problems.filter(|problem| !told.contains(*problem)));
    let mut warnings: Vec<_> = topic.status.completion.warnings().collect();
    if !told.is_empty() {
        warnings.retain(|(label, text)| *label != "recovery" && !told.contains(text));
    }
    [
        ("pending", pending::describe(topic, topic.status.pending)),
        ("undelivered", pending::describe_undelivered(topic)),
        ("bucket", bucket),
        ("away", away),
        ("declared", declared),
        ("loss", loss(topic)),
        ("forks", forks),
        ("next", next),
    ]
    .into_iter()
    .filter_map(|(label, text)| Some((label, text?)))
    .chain(warnings)
    .chain(
        topic
            .set_aside
            .iter()
            .map(|found| ("aside", set_aside(topic, found))),
    )
}

fn set_aside(topic: &Topic, found: &RevokedEntries) -> String {
    let RevokedEntries {
        author,
        entries,
        last,
    } = found;
    let fact = format!(
        "entries of the revoked writer {} that are kept and not shown: {entries}",
        author.short()
    );
    if !topic.owned {
        return fact;
    }
    format!(
        "{fact}. If you trust them, run `osier revoke {} {author} --after {last}`",
        topic.id.short()
    )
}

/// A closed space says it once for all its topics.
fn loss(topic: &Topic) -> Option<String> {
    let before = topic
        .status
        .lost_before
        .filter(|_| topic.closed.is_none())?;
    let fact = format!(
        "messages from before {} may have been lost",
        osier_api::time(before)
    );
    if topic.declared_complete.is_none() {
        return Some(fact);
    }
    Some(format!(
        "{fact}. Members see this until you run `osier topic dismiss-loss {}`",
        topic.id.short()
    ))
}

fn provider_table(out: Output, topic: &Topic) -> String {
    if topic.providers.is_empty() {
        return String::new();
    }
    let headings = [
        "provider", "rank", "role", "link", "fetched", "deadline", "outcome",
    ];
    table::render(out, headings, topic.providers.iter().map(provider_row))
}

fn provider_row(provider: &Provider) -> (Tone, [String; 7]) {
    let rank = provider.rank.map(|rank| rank.to_string());
    let expected = provider.expected.map(|total| format!("/{total}"));
    let cells = [
        provider.node.short().to_owned(),
        rank.unwrap_or_else(|| "not trusted".to_owned()),
        provider.role.to_string(),
        if provider.connected { "up" } else { "down" }.to_owned(),
        format!("{}{}", provider.received, expected.unwrap_or_default()),
        or_dash(provider.deadline_ms.map(|ms| format!("{ms} ms"))),
        provider.why.clone(),
    ];
    (Tone::Plain, cells)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::response;

    #[test]
    fn only_a_complete_topic_is_held_complete() {
        let held_with = |complete: bool, until: Option<u64>| {
            let status = json!({
                "complete": complete, "complete_until": until, "brief": "", "text": "Words.",
                "badge": { "kind": "failed", "text": "" },
            });
            held(&response(&json!({ "status": status })))
        };
        assert_eq!(held_with(true, Some(1)), "complete");
        assert_eq!(held_with(false, None), "not confirmed");
        assert_eq!(
            held_with(false, Some(1_700_000_000_000)),
            "proven up to 2023-11-14T22:13:20.000Z"
        );
    }

    #[test]
    fn a_complete_topic_shows_its_warnings() {
        let mut topic = json!({ "why": null, "status": {
            "complete": true, "duplicate_key": true, "withheld_items": 2, "brief": "", "text": "",
            "badge": { "kind": "synced", "text": "" },
        }});
        let labels =
            |topic: &_| -> Vec<_> { caveats(&response(topic)).map(|(label, _)| label).collect() };
        assert_eq!(labels(&topic), ["key", "withheld"]);
        topic["why"] = json!(osier_api::DUPLICATE_KEY);
        assert_eq!(labels(&topic), ["withheld"]);
    }

    #[test]
    fn only_an_incomplete_topic_lists_its_providers() {
        let mut topic = json!({
            "name": "photos", "why": "No trusted provider could complete it.",
            "providers": [{
                "node": "aabbccddee", "rank": 100, "role": "archive", "connected": false,
                "outcome": "silent", "why": "it said nothing for too long after it was asked",
                "received": 0, "expected": null, "deadline_ms": null,
            }],
        });
        assert_eq!(
            obstacles(Output::default(), &response(&topic)).unwrap(),
            "photos: No trusted provider could complete it.\n\
             PROVIDER  RANK  ROLE     LINK  FETCHED  DEADLINE  OUTCOME\n\
             aabbccdd  100   archive  down  0        -         it said nothing for too long \
             after it was asked"
        );
        topic["why"] = json!(null);
        assert_eq!(obstacles(Output::default(), &response(&topic)), None);
    }
}
