//! `osier space members`: the roster as tables.

use osier_api::{Hex, Roster, Writing};

use crate::{
    command::{Context, space, watch},
    failure::Result,
    output::{Output, Tone},
    table,
    text::{list, one_line, or_dash},
};

pub(super) fn run(context: &Context, space: &str, follow: bool) -> Result {
    let out = context.out;
    let path = space::path(space) + "/roster";
    let describe = |roster: &Roster| context.with_note_on_commands(&render(out, space, roster));
    if !follow {
        let roster: Roster = context.connect()?.get(&path)?;
        return out.print(&roster, describe(&roster));
    }
    let handle = |roster: Roster| {
        out.print(&roster, describe(&roster) + "\n")?;
        Ok(false)
    };
    watch::follow(context, &(path + "/events"), |_| None, handle)
}

fn render(out: Output, space: &str, roster: &Roster) -> String {
    let summary = format!(
        "{}\nThe server is {}. The archives, which can read every topic: {}.",
        one_line(roster.for_operator()),
        roster.server.short(),
        short_ids(&roster.archives)
    );
    let mut parts = vec![summary, members(out, roster)];
    if !roster.invites.is_empty() {
        parts.push(invites(out, roster));
    }
    if !roster.topics.is_empty() {
        parts.push(topics(out, roster));
    }
    if !roster.lost.is_empty() {
        let rows = roster.lost.iter().map(|change| {
            let tone = if change.removal {
                Tone::Bad
            } else {
                Tone::Warn
            };
            (tone, [change.text.clone()])
        });
        parts.push(table::render(out, ["lost with a server"], rows));
    }
    if !roster.set_aside.is_empty() {
        parts.push(set_aside(out, roster));
    }
    // The status stops saying this when the owner dismisses the loss.
    if roster.awaits_old_server {
        parts.push("The server waits for a former one to hand over its history. If that still exists, run it, and do not delete it yet.".to_owned());
    }
    parts.extend(super::notice::of_roster(space, roster));
    parts.join("\n\n")
}

fn set_aside(out: Output, roster: &Roster) -> String {
    let rows = roster.set_aside.iter().map(|listed| {
        let topic = roster.topics.iter().find(|topic| topic.id == listed.topic);
        let (tone, state) = if listed.dismissed {
            (Tone::Plain, "dismissed")
        } else {
            (Tone::Warn, "undecided")
        };
        (
            tone,
            [
                listed.entries.to_string(),
                or_dash(topic.map(|topic| topic.name.clone())),
                listed.device.short().to_owned(),
                listed.member.short().to_owned(),
                state.to_owned(),
                listed.erases.len().to_string(),
            ],
        )
    });
    table::render(
        out,
        ["set aside", "topic", "device", "member", "state", "erases"],
        rows,
    )
}

fn members(out: Output, roster: &Roster) -> String {
    let rows = roster.members.iter().map(|member| {
        let is_me = roster.me.as_ref() == Some(&member.id);
        let id = format!("{}{}", member.id.short(), if is_me { " (you)" } else { "" });
        (
            Tone::Plain,
            [id, member.role.to_string(), short_ids(&member.devices)],
        )
    });
    table::render(out, ["member", "role", "devices"], rows)
}

fn invites(out: Output, roster: &Roster) -> String {
    let rows = roster.invites.iter().map(|invite| {
        let cells = [
            invite.key.short().to_owned(),
            invite.maker.short().to_owned(),
            format!("{} of {}", invite.used, invite.uses),
            invite
                .expires_ms
                .map_or_else(|| "never".to_owned(), osier_api::time),
        ];
        (Tone::Plain, cells)
    });
    table::render(out, ["invite", "made by", "used", "expires"], rows)
}

fn topics(out: Output, roster: &Roster) -> String {
    let rows = roster.topics.iter().map(|topic| {
        let writers = match topic.writing {
            Writing::Open => "readers",
            Writing::Granted => "admins",
        };
        let cells = [
            topic.name.clone(),
            topic.id.short().to_owned(),
            topic
                .readers
                .as_deref()
                .map_or_else(|| "all".to_owned(), short_ids),
            writers.to_owned(),
        ];
        (Tone::Plain, cells)
    });
    table::render(out, ["topic", "id", "readers", "writers"], rows)
}

fn short_ids(ids: &[Hex]) -> String {
    or_dash(list(ids.iter().map(Hex::short)))
}
