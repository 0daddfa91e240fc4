//! Renders a counterexample, one line per step.

use osier_status::SyncEvent;

use super::{End, Fixture, NAMES, Setup, Slot, Step, System};
use crate::clock::MS;

impl System {
    /// Must be called before the step is taken.
    fn describe(&self, step: Step) -> String {
        let slot = |slot: Slot| (self.item(slot), self.direction(slot), slot.at);
        match step {
            Step::Deliver(at) => match slot(at) {
                (what, direction, 0) => format!("{what} {direction} arrives"),
                (what, direction, before) => {
                    format!("{what} {direction} arrives before {before} others")
                }
            },
            Step::Lose(at) => format!("{} {} is lost", self.item(at), self.direction(at)),
            Step::Duplicate(at) => format!("{} {} is doubled", self.item(at), self.direction(at)),
            Step::Store => "the client's disk has written".to_owned(),
            Step::FailStore => "the client's disk fails to write".to_owned(),
            Step::Crash(provider) => format!("{} dies", NAMES[provider]),
            Step::Restart(provider) => format!("{} is there again", NAMES[provider]),
            Step::Write(provider) => format!("{} gets an entry", NAMES[provider]),
            Step::Wait => "time passes".to_owned(),
        }
    }

    fn direction(&self, slot: Slot) -> String {
        let provider = NAMES[self.provider_at(slot.stream)];
        match slot.to {
            End::Client => format!("from {provider}"),
            End::Provider => format!("to {provider}"),
        }
    }
}

/// Replays `path` and describes each step and the final violation.
pub fn render_path(setup: &Setup, fixture: &std::sync::Arc<Fixture>, path: &[Step]) -> String {
    let mut system = System::new(setup, fixture);
    let mut lines = vec![" 0       0 ms  the client opens the topic".to_owned()];
    for (number, step) in (1..).zip(path) {
        let start = system.now;
        let mut line = format!(
            "{number:>2}  {:>6} ms  {}",
            start / MS,
            system.describe(*step)
        );
        system.take(*step);
        if system.now > start {
            line = format!("{line} ({} ms)", (system.now - start) / MS);
        }
        if !system.events.is_empty() {
            let names: Vec<_> = system.events.iter().map(variant_name).collect();
            line = format!("{line} -> {}", names.join(", "));
        }
        lines.push(line);
    }
    lines.extend(
        system
            .properties()
            .failure
            .iter()
            .map(|failure| format!("    {failure}")),
    );
    lines.join("\n")
}

fn variant_name(event: &SyncEvent) -> String {
    let text = format!("{event:?}");
    text.chars().take_while(char::is_ascii_alphabetic).collect()
}
