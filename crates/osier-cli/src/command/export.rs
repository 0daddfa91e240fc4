//! `osier export`: prints a topic's items in arrival order, without the events that the relay hides.

use osier_api::Item;

use super::Context;
use crate::{exit::Exit, failure::Result, progress, text};

pub(crate) fn run(context: &Context, topic: &str) -> Result {
    let out = context.out;
    let node = context.connect()?;
    let bar = progress::count(out, "export", node.topic(topic)?.entries);
    let mut multiline = 0_u64;
    let mut hidden = 0_u64;
    let mut values = 0_u64;
    for page in node.visible_pages(topic) {
        // Falling back to the whole log would export deleted events.
        let page = page.map_err(|failure| match failure.exit {
            Exit::Usage => failure.hint("The running node is an older version: restart it"),
            _ => failure,
        });
        for entry in page? {
            bar.inc(1);
            if out.json {
                out.json_line(&entry)?;
            } else if text::is_value(&entry) {
                values += u64::from(!text::is_import_record(&entry));
            } else if !text::is_control(&entry)
                && !text::is_moderation(&entry)
                && !text::is_retraction(&entry)
            {
                for item in entry.items.iter().map(Item::bytes) {
                    let Some(mut line) = item else {
                        hidden += 1;
                        continue;
                    };
                    multiline += u64::from(line.contains(&b'\n'));
                    line.push(b'\n');
                    out.bytes(&line)?;
                }
            }
        }
    }
    bar.finish_and_clear();
    super::log::note_if_partial(context, &node.topic(topic)?);
    if multiline > 0 {
        out.note(format!(
            "items that span several lines: {multiline}; --json keeps each whole"
        ));
    }
    if hidden > 0 {
        out.note(format!(
            "items left out as deleted, replaced, expired or invalid: {hidden}"
        ));
    }
    if values > 0 {
        out.note(format!(
            "values left out, such as edits and reactions: {values}; --json has their entries"
        ));
    }
    out.flush()
}
