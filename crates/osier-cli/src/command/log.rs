//! `osier log`: prints a topic's history.

use osier_api::{Coverage, Entry, Event, Message, Phase, Topic};

use super::{Context, message, watch};
use crate::{
    args::{LogArgs, LogOrder},
    failure::{Failure, Result},
    text,
};

pub(crate) fn run(context: &Context, args: &LogArgs) -> Result {
    if args.tail.is_some() || args.before.is_some() || args.thread.is_some() {
        return message::tail(context, args);
    }
    let out = context.out;
    let order = order(args)?;
    let after = args.after.as_deref();
    let mut remaining = args.limit.unwrap_or(u64::MAX);
    // Returns whether the limit is reached.
    let mut print = |entries: &[Entry]| -> Result<bool> {
        for (entry, _) in entries.iter().zip(0..remaining) {
            out.print(entry, text::entry(out, entry))?;
            remaining -= 1;
        }
        Ok(remaining == 0)
    };
    if args.follow {
        let path = watch::events_path(&args.topic, after.unwrap_or("start"));
        let resume = |message: &Message| Some(format!("--after {}", message.resume_point()));
        return watch::follow(context, &path, resume, |message| match message.event {
            Event::Entry { mut entry, .. } => {
                entry.position = Some(message.position);
                print(&[*entry])
            }
            // Other retractions are entries, and are printed as such.
            Event::Retracted { .. } => out
                .print(&message, text::event(out, &message))
                .map(|()| false),
            _ => print(&[]),
        });
    }
    let node = context.connect()?;
    for page in node.pages(&args.topic, order, after) {
        if print(&page?)? {
            break;
        }
    }
    note_if_partial(context, &node.topic(&args.topic)?);
    Ok(())
}

pub(super) fn note_if_partial(context: &Context, topic: &Topic) {
    match topic.phase {
        Phase::Syncing | Phase::Behind => context.out.note(format!(
            "entries may be left out: the topic is still syncing; {} waits for that",
            context.command("watch --until-synced")
        )),
        Phase::Failed | Phase::Diverged => context.out.note(format!(
            "entries may be left out: the topic's history is not confirmed; {} says why",
            context.command("status")
        )),
        Phase::Synced | Phase::Offline => {}
    }
    if topic.status.lost_before.is_some() {
        context.out.note(format!(
            "entries may be left out: some may have been lost with a server; {} says when",
            context.command("status")
        ));
    }
    if topic.coverage != Coverage::Complete {
        let setting = if topic.light {
            "limits.cache_bytes"
        } else {
            "limits.replay_entries"
        };
        context.out.note(format!("older entries are left out: this node keeps only the newest, within {setting}; the role `peer` keeps all"));
    }
}

/// Positions and live entries exist in arrival order only.
fn order(args: &LogArgs) -> Result<&'static str> {
    let by_arrival = args.follow || args.after.is_some();
    match args.order {
        Some(LogOrder::Arrival) => Ok("arrival"),
        Some(_) if by_arrival => {
            let what = "--follow and --after go by order of arrival";
            Err(Failure::usage(what).hint("Leave out --order"))
        }
        None if by_arrival => Ok("arrival"),
        None | Some(LogOrder::Causal) => Ok("causal"),
        Some(LogOrder::Time) => Ok("time"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    fn args(order: Option<LogOrder>, after: Option<&str>, follow: bool) -> LogArgs {
        LogArgs {
            topic: "lobby".to_owned(),
            order,
            after: after.map(str::to_owned),
            limit: None,
            follow,
            tail: None,
            before: None,
            thread: None,
        }
    }

    #[test]
    fn history_is_causal_unless_it_goes_by_arrival() {
        assert_eq!(order(&args(None, None, false)), Ok("causal"));
        assert_eq!(order(&args(Some(LogOrder::Time), None, false)), Ok("time"));
        assert_eq!(order(&args(None, Some("1"), false)), Ok("arrival"));
        assert_eq!(order(&args(None, None, true)), Ok("arrival"));
        for asked in [LogOrder::Time, LogOrder::Causal] {
            let refused = order(&args(Some(asked), Some("1"), false)).unwrap_err();
            assert_eq!(refused.exit, Exit::Usage);
            assert!(refused.to_string().contains("--order"), "{refused}");
        }
    }
}
