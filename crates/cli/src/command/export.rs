//! `osier export`: a topic's items, one a line, in the order in which they came.

use osier_api::{Entry, Item};

use super::Context;
use crate::{failure::Result, output::Output, progress, text};

pub(crate) fn run(context: &Context, topic: &str) -> Result {
    let out = context.out;
    let node = context.connect()?;
    let shown = node.topic(topic)?;
    let bar = progress::count(out, "export", shown.entries);
    let mut odd = Odd::default();
    let mut pages = node.pages(topic, "arrival", None);
    while let Some(entries) = pages.next().transpose()? {
        for entry in &entries {
            if out.json {
                out.json_line(entry)?;
            } else {
                items(out, entry, &mut odd)?;
            }
        }
        bar.inc(entries.len() as u64);
    }
    bar.finish_and_clear();
    out.flush()?;
    odd.tell(context);
    Ok(())
}

/// Writes each item of an entry as a line.
fn items(out: Output, entry: &Entry, odd: &mut Odd) -> Result {
    // What an owner says to nodes is no line of anybody's, and would be none when imported.
    if text::is_control(entry) {
        return Ok(());
    }
    for item in &entry.items {
        let Some(mut bytes) = item_bytes(item) else {
            odd.dropped += 1;
            continue;
        };
        odd.line_ends += u64::from(bytes.contains(&b'\n'));
        bytes.push(b'\n');
        out.bytes(&bytes)?;
    }
    Ok(())
}

/// What a line a piece cannot show.
#[derive(Debug, Default)]
struct Odd {
    line_ends: u64,
    dropped: u64,
}

impl Odd {
    fn tell(&self, context: &Context) {
        if self.line_ends > 0 {
            let items = self.line_ends;
            context.out.note(format!(
                "{items} items hold line ends, so they take more than one line here; --json keeps \
                 them apart"
            ));
        }
        if self.dropped > 0 {
            let items = self.dropped;
            context.out.note(format!(
                "{items} items were dropped earlier and are left out"
            ));
        }
    }
}

/// The bytes of an item; none if it was dropped.
pub(super) fn item_bytes(item: &Item) -> Option<Vec<u8>> {
    match item {
        Item::Text(text) => Some(text.as_bytes().to_vec()),
        Item::Base64(text) => data_encoding::BASE64.decode(text.as_bytes()).ok(),
        Item::Dropped(_) | Item::Gone(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_return_byte_for_byte() {
        let item_bytes = |json| item_bytes(&serde_json::from_value(json).unwrap());
        assert_eq!(
            item_bytes(json!({ "text": "h\u{e9}" })).unwrap(),
            "h\u{e9}".as_bytes()
        );
        assert_eq!(item_bytes(json!({ "base64": "AP8=" })).unwrap(), [0, 255]);
        assert_eq!(item_bytes(json!({ "dropped": "aa" })), None);
    }
}
