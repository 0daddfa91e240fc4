//! Renders a counterexample, one line per step.

use osier_engine::SyncEvent;

use super::{Cast, End, NAMES, Place, Scene, Setup, Step};
use crate::clock::MS;

impl Scene {
    /// Must be called before the step is taken.
    fn words(&self, step: Step) -> String {
        let place = |place: Place| (self.item(place), self.way(place), place.at);
        match step {
            Step::Deliver(at) => match place(at) {
                (what, way, 0) => format!("{what} {way} arrives"),
                (what, way, before) => format!("{what} {way} arrives before {before} others"),
            },
            Step::Lose(at) => format!("{} {} is lost", self.item(at), self.way(at)),
            Step::Double(at) => format!("{} {} is doubled", self.item(at), self.way(at)),
            Step::Store => "the client's disk has written".to_owned(),
            Step::FailStore => "the client's disk fails to write".to_owned(),
            Step::Crash(server) => format!("{} dies", NAMES[server]),
            Step::Restart(server) => format!("{} is there again", NAMES[server]),
            Step::Write(server) => format!("{} gets an entry", NAMES[server]),
            Step::Wait => "time passes".to_owned(),
        }
    }

    fn way(&self, place: Place) -> String {
        let server = NAMES[self.server_at(place.line)];
        match place.to {
            End::Client => format!("from {server}"),
            End::Server => format!("to {server}"),
        }
    }
}

/// Replays `path` and describes each step and the final violation.
pub fn tell(setup: &Setup, cast: &std::sync::Arc<Cast>, path: &[Step]) -> String {
    let mut scene = Scene::new(setup, cast);
    let mut lines = vec![" 0       0 ms  the client opens the topic".to_owned()];
    for (number, step) in (1..).zip(path) {
        let start = scene.now;
        let mut line = format!("{number:>2}  {:>6} ms  {}", start / MS, scene.words(*step));
        scene.take(*step);
        if scene.now > start {
            line = format!("{line} ({} ms)", (scene.now - start) / MS);
        }
        if !scene.events.is_empty() {
            let names: Vec<_> = scene.events.iter().map(variant_name).collect();
            line = format!("{line} -> {}", names.join(", "));
        }
        lines.push(line);
    }
    lines.extend(scene.facts().broken.iter().map(|it| format!("    {it}")));
    lines.join("\n")
}

fn variant_name(event: &SyncEvent) -> String {
    let text = format!("{event:?}");
    text.chars().take_while(char::is_ascii_alphabetic).collect()
}
