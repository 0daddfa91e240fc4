//! `osier import`: every line of a file as an entry, going on where an import was stopped. A file
//! of Nostr events is taken in as such: see `events`.
//!
//! Each batch of lines is written only if this node has written nothing else since what was
//! accounted for; how far that is, is noted in the data directory before the batch is sent. So an
//! import that was killed finds out from the log which lines arrived, and a batch that arrives late
//! is refused: no line is lost, none is written twice.

mod events;
mod mark;

use std::{
    fs::File,
    io::{self, BufRead, BufReader},
};

use indicatif::ProgressBar;
use osier::Position;
use serde_json::json;

use self::mark::{Anchor, Mark};
use super::{
    Context,
    publish::{Lines, open_file, trimmed},
};
use crate::{
    args::ImportArgs,
    client::{Client, topic_path},
    failure::{Failure, Result},
    output::Output,
    progress,
};

/// Bytes of lines in one request: small enough that progress moves, large enough that a request
/// costs nothing beside its signatures.
const BATCH_BYTES: usize = 512 * 1024;

/// Lines in one request.
const BATCH_LINES: u64 = 2048;

pub(crate) fn run(context: &Context, args: &ImportArgs) -> Result {
    let mut file = open_file(&args.file)?;
    let node = context.connect()?;
    let topic = node.topic(&args.topic)?;
    let id = topic.id.to_string();
    if !args.plain && events::begins_with_one(&mut file)? {
        return events::run(context.out, &node, &id, file);
    }
    let path = std::path::absolute(&args.file).unwrap_or_else(|_| args.file.clone());
    let mark = Mark::at(&context.config.data_dir, &id, &path);
    let mut import = Import {
        api: &node,
        topic: id,
        input: Lines::of(BufReader::with_capacity(BATCH_BYTES, file)),
        mark,
        skipped: 0,
        written: 0,
    };
    if args.restart {
        import.mark.clear()?;
    }
    let bar = import.resume(context.out)?;
    import.copy(&bar)?;
    bar.finish_and_clear();
    import.mark.clear()?;
    report(context.out, &import)
}

fn report(out: Output, import: &Import<'_>) -> Result {
    let (written, before) = (import.written, import.skipped);
    let text = match before {
        0 => format!("imported {written} lines"),
        _ => format!("imported {written} lines; {before} were there from an earlier import"),
    };
    out.print(
        &json!({ "entries": written, "lines_before": before }),
        &text,
    )
}

struct Import<'a> {
    api: &'a Client,
    topic: String,
    input: Lines<BufReader<File>>,
    mark: Mark,
    /// Lines that an earlier import had done.
    skipped: u64,
    written: u64,
}

impl Import<'_> {
    /// Goes to where the last import of this file into this topic stopped, and says so.
    fn resume(&mut self, out: Output) -> Result<ProgressBar> {
        let bytes = self
            .input
            .file()
            .metadata()
            .map_err(|error| unreadable(&error))?
            .len();
        let bar = progress::bytes(out, "import", bytes);
        if self.mark.load(bytes) {
            self.account()?;
            self.skipped = self.mark.lines;
            out.note(format!(
                "an earlier import of this file was stopped after line {}; going on there \
                 (--restart begins at line 1)",
                self.mark.lines,
            ));
        } else {
            self.mark.anchor = self.present_end()?;
        }
        bar.set_position(self.mark.bytes);
        Ok(bar)
    }

    /// Sends the rest of the file.
    fn copy(&mut self, bar: &ProgressBar) -> Result {
        loop {
            let (batch, lines) = self.read_batch()?;
            if lines == 0 {
                return Ok(());
            }
            self.mark.save()?;
            let own_seq = self.mark.anchor.own_seq;
            let path = format!("{}/entries?own_seq={own_seq}", topic_path(&self.topic));
            let Some(answer) = self.api.post_bytes_if::<serde_json::Value>(
                &path,
                "application/x-ndjson",
                &batch,
            )?
            else {
                self.find_out()?;
                continue;
            };
            let entries = answer["entries"].as_u64().unwrap_or(0);
            self.written += entries;
            self.mark.lines += lines;
            self.mark.bytes += batch.len() as u64;
            self.mark.anchor.own_seq += entries;
            if let Some(at) = answer["position"].as_str() {
                at.clone_into(&mut self.mark.anchor.position);
            }
            bar.set_position(self.mark.bytes);
        }
    }

    fn read_batch(&mut self) -> Result<(Vec<u8>, u64)> {
        let (mut batch, mut lines) = (Vec::new(), 0);
        while lines < BATCH_LINES && batch.len() < BATCH_BYTES && self.input.add_to(&mut batch)? {
            lines += 1;
        }
        Ok((batch, lines))
    }

    /// This node has written what is not accounted for: by an import that was stopped, or by
    /// somebody else.
    fn find_out(&mut self) -> Result {
        let (before, lines) = (self.mark.anchor.clone(), self.mark.lines);
        self.account()?;
        self.skipped += self.mark.lines - lines;
        if self.mark.anchor == before {
            // The log is not the one that was noted: it was removed, or restored from a backup.
            self.mark.anchor = self.present_end()?;
        }
        Ok(())
    }

    /// Passes over the lines that this node has written behind the anchor, and moves it there. In
    /// another log than the one that was noted there is no such place, and nothing to pass over.
    fn account(&mut self) -> Result {
        self.seek()?;
        if place(&self.mark.anchor) > place(&self.present_end()?) {
            return Ok(());
        }
        let me = self.api.info()?.node;
        let after = self.mark.anchor.position.clone();
        let mut pages = self.api.pages(&self.topic, "arrival", Some(&after));
        let mut next = self.next_line()?;
        while let Some(entries) = pages.next().transpose()? {
            for entry in entries.iter().filter(|entry| entry.author == me) {
                let seq = entry.seq;
                if seq <= self.mark.anchor.own_seq {
                    continue;
                }
                self.mark.anchor.own_seq = seq;
                let at = entry.position.as_deref().unwrap_or_default();
                at.clone_into(&mut self.mark.anchor.position);
                let item = entry.items.first().and_then(super::export::item_bytes);
                if let Some(line) = next
                    .as_ref()
                    .filter(|line| item.as_deref() == Some(line.text()))
                {
                    self.mark.lines += line.lines;
                    self.mark.bytes += line.bytes.len() as u64;
                    next = self.next_line()?;
                }
            }
        }
        self.seek()
    }

    fn next_line(&mut self) -> Result<Option<Line>> {
        Line::read(&mut self.input)
    }

    fn seek(&mut self) -> Result {
        self.input.go_to(self.mark.bytes, self.mark.lines)
    }

    fn present_end(&self) -> Result<Anchor> {
        let topic = self.api.topic(&self.topic)?;
        Ok(Anchor {
            position: topic.position,
            own_seq: topic.own_seq,
        })
    }
}

/// Where an anchor is in the log; the start if that was not noted well.
fn place(anchor: &Anchor) -> Position {
    anchor.position.parse().unwrap_or_default()
}

/// A line that makes an entry, with the empty ones before it.
struct Line {
    bytes: Vec<u8>,
    lines: u64,
    start: usize,
}

impl Line {
    fn read(input: &mut Lines<impl BufRead>) -> Result<Option<Self>> {
        let (mut bytes, mut lines) = (Vec::new(), 0);
        loop {
            let start = bytes.len();
            if !input.add_to(&mut bytes)? {
                return Ok(None);
            }
            lines += 1;
            if !trimmed(&bytes[start..]).is_empty() {
                let line = Self {
                    bytes,
                    lines,
                    start,
                };
                return Ok(Some(line));
            }
        }
    }

    /// What its entry holds.
    fn text(&self) -> &[u8] {
        trimmed(&self.bytes[self.start..])
    }
}

fn unreadable(error: &io::Error) -> Failure {
    Failure::other("cannot read the file").because(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends() {
        for line in [&b"a"[..], b"a\n", b"a\r\n"] {
            assert_eq!(trimmed(line), b"a");
        }
    }

    #[test]
    fn empty_lines_go_with_the_next_that_is_not() {
        let mut input = Lines::of(&b"a\n\n\r\nb\n\n"[..]);
        let line = Line::read(&mut input).unwrap().unwrap();
        assert_eq!((line.text(), line.lines), (&b"a"[..], 1));
        let line = Line::read(&mut input).unwrap().unwrap();
        assert_eq!(
            (line.text(), line.lines, line.bytes.len()),
            (&b"b"[..], 3, 5)
        );
        assert!(Line::read(&mut input).unwrap().is_none());
    }
}
