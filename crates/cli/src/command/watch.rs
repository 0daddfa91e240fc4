//! `osier watch`: the stream that an app would see.

use std::io;

use indicatif::ProgressBar;
use serde_json::Value;

use super::Context;
use crate::{
    args::WatchArgs,
    config::Config,
    connection::NodeConnection,
    exit::Exit,
    failure::{Failure, Result},
    interrupt,
    output::Output,
    progress, text,
};

pub(crate) fn run(context: &Context, args: &WatchArgs) -> Result {
    let connection = NodeConnection::running(&context.config)?;
    interrupt::exit_on_ctrl_c();
    let mut screen = Screen::new(context.out);
    let mut ending = UntilSynced::default();
    for message in connection.api.events(&args.topic, &args.from)? {
        let message = match message {
            Ok(message) => message,
            Err(error) => return Err(screen.over(&context.config, Some(&error))),
        };
        let event: Value = serde_json::from_str(&message.data)
            .map_err(|error| Failure::other("the node sent what is no event").because(error))?;
        screen.show(&event)?;
        if args.until_synced
            && let Some(end) = ending.judge(&event)
        {
            screen.clear();
            return end;
        }
    }
    Err(screen.over(&context.config, None))
}

/// Why a stream of events ended that has no end; `from` are the arguments to go on with.
pub(super) fn over(config: &Config, broke: Option<&io::Error>, from: Option<&str>) -> Failure {
    let go_on = from.map_or_else(String::new, |from| format!(", and go on with {from}"));
    if let Err(failure) = NodeConnection::running(config) {
        let stopped = Failure::new(failure.exit, "the node has stopped");
        return stopped.hint(format!("Start it with `osier run`{go_on}"));
    }
    let failure = Failure::other("the stream of events ended");
    match broke {
        Some(error) => failure.because(error).hint(format!("Call it again{go_on}")),
        None => failure
            .because("the node does not follow the topic any more, or follows it anew")
            .hint(format!("See `osier topic ls`{go_on}")),
    }
}

/// Prints events: JSON a line, or sentences with a bar while a session moves.
struct Screen {
    out: Output,
    bar: Option<ProgressBar>,
    /// Where a later watch goes on.
    position: Option<String>,
}

impl Screen {
    fn new(out: Output) -> Self {
        Self {
            out,
            bar: None,
            position: None,
        }
    }

    fn show(&mut self, event: &Value) -> Result {
        if let Some(at) = event["position"].as_str() {
            self.position = Some(at.to_owned());
        }
        if self.out.json {
            return self.out.json_line(event);
        }
        match event["type"].as_str() {
            Some("progress") if self.out.shows_progress() => {
                self.draw(event);
                return Ok(());
            }
            Some("entry" | "progress") => {}
            _ => self.clear(),
        }
        let line = text::event(self.out, event);
        match &self.bar {
            Some(bar) => bar.suspend(|| self.out.line(&line)),
            None => self.out.line(&line),
        }
    }

    fn draw(&mut self, event: &Value) {
        let out = self.out;
        let bar = self
            .bar
            .get_or_insert_with(|| progress::spinner(out, "sync"));
        if let Some(expected) = event["expected"].as_u64() {
            if bar.length().is_none() {
                bar.finish_and_clear();
                *bar = progress::count(out, "sync", expected);
            }
            bar.set_length(expected);
        }
        bar.set_position(event["received"].as_u64().unwrap_or(0));
    }

    /// Why the stream ended, and how to go on behind what was shown.
    fn over(&mut self, config: &Config, broke: Option<&io::Error>) -> Failure {
        self.clear();
        let from = self.position.as_ref().map(|at| format!("--from {at}"));
        over(config, broke, from.as_deref())
    }

    fn clear(&mut self) {
        if let Some(bar) = self.bar.take() {
            bar.finish_and_clear();
        }
    }
}

/// Decides when `--until-synced` ends, and how.
#[derive(Debug, Default)]
struct UntilSynced {
    /// A state said how it ends: once the entries up to this place have been shown.
    settled: Option<(u64, Result)>,
}

impl UntilSynced {
    fn judge(&mut self, event: &Value) -> Option<Result> {
        match event["type"].as_str()? {
            "state" => self.judge_state(event),
            "entry" => self.judge_place(place(event)),
            "history_synced" => {
                self.settled = None;
                // Those who are still asked may say more, or never a word.
                Some(end(event["coverage"] == "complete"))
            }
            "history_sync_failed" | "diverged" => {
                let why = text::event(Output::detect(true), event);
                Some(Err(incomplete().because(why.trim_start_matches("== "))))
            }
            "broken" => {
                let why = event["error"].as_str().unwrap_or_default().to_owned();
                Some(Err(
                    Failure::new(Exit::Store, "the stream broke off").because(why)
                ))
            }
            _ => None,
        }
    }

    fn judge_state(&mut self, state: &Value) -> Option<Result> {
        let outcome = match state["phase"].as_str()? {
            "synced" => end(state["synced"]["coverage"] == "complete"),
            "diverged" => Err(incomplete().because("trusted providers disagree")),
            "failed" => Err(incomplete()
                .because("no trusted provider could complete it")
                .hint("`osier status` says why")),
            _ => {
                self.settled = None;
                return None;
            }
        };
        let upto = state["upto"].as_u64().unwrap_or(0);
        self.settled = Some((upto, outcome));
        self.judge_place(place(state))
    }

    fn judge_place(&self, place: u64) -> Option<Result> {
        let (upto, outcome) = self.settled.as_ref()?;
        (place >= *upto).then(|| outcome.clone())
    }
}

fn place(event: &Value) -> u64 {
    event["position"]
        .as_str()
        .and_then(|at| at.parse().ok())
        .unwrap_or(0)
}

fn end(complete: bool) -> Result {
    if complete {
        return Ok(());
    }
    let next = "Ask a node that archives the topic: `osier trust add`, or wait for it to appear";
    Err(incomplete()
        .because("it reaches back to a floor only")
        .hint(next))
}

fn incomplete() -> Failure {
    Failure::new(Exit::Incomplete, "history is not complete")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn exit(ending: &mut UntilSynced, event: &Value) -> Option<Exit> {
        let outcome = ending.judge(event)?;
        Some(outcome.err().map_or(Exit::Ok, |failure| failure.exit))
    }

    #[test]
    fn ends_with_the_word_on_history() {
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
