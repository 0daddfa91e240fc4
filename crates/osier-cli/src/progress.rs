//! Progress bars. They are drawn on a terminal only, and cleared when dropped.

use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use osier_daemon::Reporter;

use crate::output::Output;

const COUNT: &str = "{prefix} {wide_bar:.green} {human_pos}/{human_len} {per_sec} {eta}";
const BYTES: &str = "{prefix} {wide_bar:.green} {bytes}/{total_bytes} {binary_bytes_per_sec} {eta}";
const SPINNER: &str = "{prefix} {spinner} {human_pos} {per_sec} {wide_msg}";

/// The time between two lines about the event index, when there is no terminal.
const INDEX_REPORT_INTERVAL: Duration = Duration::from_secs(2);

impl Reporter for Output {
    fn note(&self, message: &str) {
        Output::note(*self, message);
    }

    fn index_progress(&self) -> Box<dyn FnMut(u64, u64)> {
        let out = *self;
        let bar = spinner(out, "event index");
        let mut reported = Instant::now();
        Box::new(move |done, total| {
            bar.set_length(total);
            bar.set_position(done);
            if !out.shows_progress() && reported.elapsed() >= INDEX_REPORT_INTERVAL {
                reported = Instant::now();
                out.note(format!(
                    "building the event index: {done} of {total} entries"
                ));
            }
        })
    }
}

pub(crate) fn count(out: Output, prefix: &str, len: u64) -> ProgressBar {
    bar(out, prefix, Some(len), COUNT)
}

pub(crate) fn bytes(out: Output, prefix: &str, len: u64) -> ProgressBar {
    bar(out, prefix, Some(len), BYTES)
}

pub(crate) fn spinner(out: Output, prefix: &str) -> ProgressBar {
    bar(out, prefix, None, SPINNER)
}

/// Shows a spinner while `work` runs.
pub(crate) fn during<T>(out: Output, prefix: &str, work: impl FnOnce() -> T) -> T {
    let _spinner = bar(out, prefix, None, "{prefix} {spinner} {elapsed}");
    work()
}

fn bar(out: Output, prefix: &str, len: Option<u64>, template: &str) -> ProgressBar {
    let target = if out.shows_progress() {
        ProgressDrawTarget::stderr()
    } else {
        ProgressDrawTarget::hidden()
    };
    let bar = ProgressBar::with_draw_target(len, target);
    let style = ProgressStyle::with_template(template).expect("the templates above are valid");
    bar.set_style(style.progress_chars("=> "));
    bar.set_prefix(prefix.to_owned());
    if out.shows_progress() {
        bar.enable_steady_tick(Duration::from_millis(200));
    }
    bar
}
