//! `osier watch`: follows a topic's event stream.

use indicatif::ProgressBar;
use osier_api::{Coverage, Event, Message, Phase, State, Synced};
use serde::de::DeserializeOwned;

use super::Context;
use crate::{
    args::WatchArgs,
    client::{escape, topic_path},
    exit::Exit,
    failure::{Failure, Result},
    interrupt,
    output::Output,
    progress, text,
};

pub(crate) fn run(context: &Context, args: &WatchArgs) -> Result {
    let path = events_path(&args.topic, &args.from);
    let resume = |message: &Message| Some(format!("--from {}", message.resume_point()));
    let mut bar = None;
    let mut until_synced = UntilSynced::default();
    follow(context, &path, resume, |message| {
        show(context.out, &mut bar, &message)?;
        Ok(args.until_synced && until_synced.is_last(&message)?)
    })
}

pub(super) fn events_path(topic: &str, from: &str) -> String {
    format!("{}/events?from={}", topic_path(topic), escape(from))
}

/// Passes each message to `handle` until it returns `true`. If the stream ends first, the error
/// names the arguments that `resume` returned for the last message.
pub(super) fn follow<T: DeserializeOwned>(
    context: &Context,
    path: &str,
    resume: impl Fn(&T) -> Option<String>,
    mut handle: impl FnMut(T) -> Result<bool>,
) -> Result {
    interrupt::exit_on_ctrl_c();
    let mut messages = context.connect_running()?.stream(path)?;
    let mut arguments = None;
    let cause = loop {
        let message = match messages.next() {
            Some(Ok(message)) => message,
            Some(Err(error)) => break error.to_string(),
            None => break "the node left or rejoined the topic".to_owned(),
        };
        arguments = resume(&message);
        if handle(message)? {
            return Ok(());
        }
    };
    let with = arguments.map_or_else(String::new, |arguments| format!(" with {arguments}"));
    let start = context.run_command();
    let repeat = format!("repeat this command{with}");
    Err(match context.connect_running() {
        Ok(_) => Failure::other("the event stream ended")
            .because(cause)
            .hint(repeat),
        Err(failure) => Failure::new(failure.exit, "the node has stopped")
            .hint(format!("Start it with {start}, then {repeat}")),
    })
}

/// On a terminal, progress events drive `bar` instead of being printed.
fn show(out: Output, bar: &mut Option<ProgressBar>, message: &Message) -> Result {
    if out.json {
        return out.json_line(message);
    }
    match message.event {
        Event::Progress {
            received, expected, ..
        } if out.shows_progress() => {
            let bar = bar.get_or_insert_with(|| progress::spinner(out, "sync"));
            match (expected, bar.length()) {
                (Some(expected), None) => *bar = progress::count(out, "sync", expected),
                (Some(expected), Some(_)) => bar.set_length(expected),
                (None, _) => {}
            }
            bar.set_position(received);
            return Ok(());
        }
        Event::Entry { .. } => {}
        _ => *bar = None,
    }
    let line = text::event(out, message);
    match bar {
        Some(bar) => bar.suspend(|| out.line(line)),
        None => out.line(line),
    }
}

/// Decides when `--until-synced` exits, and with which result.
#[derive(Debug, Default)]
struct UntilSynced {
    /// A state precedes the entries that it counts, so its result waits for this log position.
    pending: Option<(u64, Result)>,
}

impl UntilSynced {
    fn is_last(&mut self, message: &Message) -> Result<bool> {
        match &message.event {
            Event::State(state) => {
                self.pending = settled(state, message).map(|result| (state.upto, result));
            }
            Event::Entry { .. } => {}
            // Providers that are still pending may never answer, so do not wait for them.
            Event::HistorySynced { synced, .. } => return require_complete(synced).map(|()| true),
            Event::HistorySyncFailed { .. } | Event::Diverged { .. } => {
                return Err(incomplete(&text::sentence(message)));
            }
            Event::Broken { error } => return Err(broken(error)),
            _ => return Ok(false),
        }
        let position = message.position.parse().unwrap_or(0);
        match self.pending.take_if(|(upto, _)| *upto <= position) {
            Some((_, result)) => result.map(|()| true),
            None => Ok(false),
        }
    }
}

fn settled(state: &State, message: &Message) -> Option<Result> {
    match state.phase {
        Phase::Synced => state.synced.as_ref().map(require_complete),
        Phase::Diverged | Phase::Failed => Some(Err(incomplete(&text::sentence(message)))),
        Phase::Syncing | Phase::Behind | Phase::Offline => None,
    }
}

fn require_complete(synced: &Synced) -> Result {
    match synced.coverage {
        Coverage::Complete => Ok(()),
        Coverage::From { .. } => Err(incomplete("it reaches back to a floor only")
            .hint("Wait for an archive of the topic, or trust one with `osier trust add`")),
    }
}

fn incomplete(cause: &str) -> Failure {
    Failure::new(Exit::Incomplete, "history is not complete")
        .because(cause)
        .hint("`osier status` says why")
}

pub(super) fn broken(cause: &str) -> Failure {
    Failure::new(Exit::Store, "the stream broke off").because(cause)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn exit(ending: &mut UntilSynced, event: &Value) -> Option<Exit> {
        match ending.is_last(&crate::tests::response(event)) {
            Ok(last) => last.then_some(Exit::Ok),
            Err(failure) => Some(failure.exit),
        }
    }

    #[test]
    fn a_verdict_ends_the_watch() {
        let floor = json!({ "from": { "floor": { "time": 1, "hash": "aa" } } });
        let synced = |coverage: &Value| {
            let kind = "history_synced";
            json!({ "type": kind, "coverage": coverage, "still_pending": 1 })
        };
        let complete = json!("complete");
        let new = UntilSynced::default;
        assert_eq!(exit(&mut new(), &synced(&complete)), Some(Exit::Ok));
        assert_eq!(exit(&mut new(), &synced(&floor)), Some(Exit::Incomplete));
        let failed = json!({ "type": "history_sync_failed", "reasons": [] });
        assert_eq!(exit(&mut new(), &failed), Some(Exit::Incomplete));
        let diverged = json!({ "type": "diverged", "camps": [] });
        assert_eq!(exit(&mut new(), &diverged), Some(Exit::Incomplete));
        let degraded = json!({ "type": "history_sync_degraded" });
        assert_eq!(exit(&mut new(), &degraded), None);
    }

    #[test]
    fn a_state_that_is_synced_ends_once_its_entries_were_shown() {
        let mut ending = UntilSynced::default();
        let state = json!({
            "type": "state", "phase": "synced", "upto": 2, "position": "0",
            "synced": { "coverage": "complete" },
        });
        let entry = |at: &str| json!({ "type": "entry", "position": at });
        assert_eq!(exit(&mut ending, &state), None);
        assert_eq!(exit(&mut ending, &entry("1")), None);
        assert_eq!(exit(&mut ending, &entry("2")), Some(Exit::Ok));
        let empty = json!({
            "type": "state", "phase": "synced", "upto": 0, "position": "0",
            "synced": { "coverage": "complete" },
        });
        assert_eq!(exit(&mut UntilSynced::default(), &empty), Some(Exit::Ok));
    }

    #[test]
    fn a_state_that_is_failed_or_diverged_ends_once_its_entries_were_shown() {
        for phase in ["failed", "diverged"] {
            let mut ending = UntilSynced::default();
            let state = json!({ "type": "state", "phase": phase, "upto": 1, "position": "0" });
            assert_eq!(exit(&mut ending, &state), None, "{phase}");
            let entry = json!({ "type": "entry", "position": "1" });
            assert_eq!(exit(&mut ending, &entry), Some(Exit::Incomplete), "{phase}");
        }
    }

    #[test]
    fn a_state_that_syncs_is_waited_for() {
        let mut ending = UntilSynced::default();
        for phase in ["failed", "syncing", "behind"] {
            let state = json!({ "type": "state", "phase": phase, "upto": 1, "position": "0" });
            assert_eq!(exit(&mut ending, &state), None, "{phase}");
        }
        let entry = json!({ "type": "entry", "position": "1" });
        assert_eq!(exit(&mut ending, &entry), None);
    }
}
