//! The node's log and its panics, on the browser's console.

use std::{fmt::Write, panic};

use js_sys::{Function, Reflect};
use tracing::{
    Event, Level, Metadata, Subscriber,
    field::Field,
    level_filters::LevelFilter,
    span::{Attributes, Id, Record},
};
use wasm_bindgen::{JsCast, JsValue};
use web_sys::console;

/// The first call in a worker sets the level.
pub(crate) fn start(level: LevelFilter) {
    let _ = tracing::subscriber::set_global_default(Console(level));
    panic::set_hook(Box::new(|info| report_panic(&info.to_string())));
}

/// A panic aborts the module, and leaves every request unanswered. Only the worker can tell the tabs.
fn report_panic(message: &str) {
    let message = JsValue::from(message);
    console::error_1(&message);
    let listener = Reflect::get(&js_sys::global(), &"osierPanicked".into());
    if let Ok(Ok(listener)) = listener.map(JsCast::dyn_into::<Function>) {
        let _ = listener.call1(&JsValue::NULL, &message);
    }
}

/// Prints our own events, without spans. `tracing-subscriber` would make the download larger.
struct Console(LevelFilter);

impl Subscriber for Console {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // iroh warns of every attempt to reach a relay while the browser is offline.
        let is_wanted = metadata.target().starts_with("osier") || self.0 > LevelFilter::WARN;
        metadata.is_event() && is_wanted && *metadata.level() <= self.0
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = format!("{}:", event.metadata().target());
        event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(line, " {value:?}"),
                name => write!(line, " {name}={value:?}"),
            };
        });
        let line = JsValue::from(line);
        match *event.metadata().level() {
            Level::ERROR => console::error_1(&line),
            Level::WARN => console::warn_1(&line),
            _ => console::info_1(&line),
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
