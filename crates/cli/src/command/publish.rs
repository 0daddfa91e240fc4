//! `osier publish`: appends a file or standard input to a topic.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom},
    path::Path,
};

use osier_api::{Hex, Written};
use serde_json::json;

use super::Context;
use crate::{
    args::PublishArgs,
    client::{Client, topic_path},
    exit::Exit,
    failure::{Failure, Result},
};

/// A batch of lines is sent once it reaches this size.
const BATCH_BYTES: usize = 1024 * 1024;

/// The node's limit. Reading stops there, so that endless input cannot fill memory.
const ENTRY_BYTES_MAX: u64 = 1024 * 1024;

type Input = BufReader<Box<dyn Read>>;

/// Reads lines up to the first that is too long for an entry.
pub(super) struct Lines<R> {
    input: R,
    number: u64,
    /// Deferred until the lines before the oversized one have been sent.
    failed: Option<Failure>,
}

impl<R: BufRead> Lines<R> {
    pub(super) fn of(input: R) -> Self {
        Self {
            input,
            number: 0,
            failed: None,
        }
    }

    /// Appends the next line with its terminator. Returns `false` at the end of the input, or
    /// before an oversized line, in which case the next call fails.
    pub(super) fn add_to(&mut self, batch: &mut Vec<u8>) -> Result<bool> {
        if let Some(failure) = self.failed.take() {
            return Err(failure);
        }
        let before = batch.len();
        let mut limited = (&mut self.input).take(ENTRY_BYTES_MAX + 2);
        let read = limited.read_until(b'\n', batch);
        let read = read.map_err(|error| read_failed(&error))?;
        if trimmed(&batch[before..]).len() as u64 <= ENTRY_BYTES_MAX {
            self.number += u64::from(read > 0);
            return Ok(read > 0);
        }
        batch.truncate(before);
        let what = format!(
            "line {} is larger than an entry can be, 1 MiB",
            self.number + 1
        );
        let failure = Failure::usage(what).hint("The lines before it are published");
        if before == 0 {
            return Err(failure);
        }
        self.failed = Some(failure);
        Ok(false)
    }
}

impl Lines<BufReader<File>> {
    pub(super) fn file(&self) -> &File {
        self.input.get_ref()
    }

    /// Seeks to offset `bytes`, which is the end of line `number`.
    pub(super) fn go_to(&mut self, bytes: u64, number: u64) -> Result {
        let at = self.input.seek(SeekFrom::Start(bytes));
        at.map_err(|error| read_failed(&error))?;
        (self.number, self.failed) = (number, None);
        Ok(())
    }
}

pub(crate) fn run(context: &Context, args: &PublishArgs) -> Result {
    let input = open(args.file.as_deref())?;
    let node = context.connect()?;
    let path = format!("{}/entries", topic_path(&args.topic));
    // Report a wrong topic before blocking on standard input.
    node.topic(&args.topic)?;
    let (count, last) = if args.lines {
        publish_lines(&node, &path, input)?
    } else {
        publish_whole(&node, &path, input)?
    };
    let value = json!({ "entries": count, "last": last });
    let plural = if count == 1 { "entry" } else { "entries" };
    let last = crate::text::or_dash(last);
    context.out.print(
        &value,
        format!("published {count} {plural}; the last is {last}"),
    )
}

fn open(file: Option<&Path>) -> Result<Input> {
    let source: Box<dyn Read> = match file {
        None => Box::new(io::stdin()),
        Some(path) if path == Path::new("-") => Box::new(io::stdin()),
        Some(path) => Box::new(open_file(path)?),
    };
    Ok(BufReader::with_capacity(BATCH_BYTES, source))
}

pub(super) fn open_file(path: &Path) -> Result<File> {
    File::open(path).map_err(|error| {
        let exit = match error.kind() {
            io::ErrorKind::NotFound => Exit::NotFound,
            _ => Exit::Failure,
        };
        Failure::new(exit, format!("cannot open {}", path.display())).because(error)
    })
}

fn publish_whole(node: &Client, path: &str, input: Input) -> Result<(u64, Option<Hex>)> {
    let mut bytes = Vec::new();
    input
        .take(ENTRY_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| read_failed(&error))?;
    if bytes.len() as u64 > ENTRY_BYTES_MAX {
        let failure = Failure::usage("the input is larger than an entry can be, 1 MiB");
        return Err(failure.hint("Use --lines for an entry a line, or split it"));
    }
    send(node, path, "application/octet-stream", &bytes)
}

/// Returns the number of entries written and the hash of the last.
fn send(node: &Client, path: &str, media: &str, body: &[u8]) -> Result<(u64, Option<Hex>)> {
    Ok(match node.post_bytes(path, media, body)? {
        Written::Hashes { mut hashes } => (hashes.len() as u64, hashes.pop()),
        Written::Lines { entries, last, .. } => (entries, last),
    })
}

fn publish_lines(node: &Client, path: &str, input: Input) -> Result<(u64, Option<Hex>)> {
    let (mut count, mut last) = (0, None);
    let mut lines = Lines::of(input);
    loop {
        let batch = read_batch(&mut lines)?;
        if batch.is_empty() {
            return Ok((count, last));
        }
        let (entries, hash) = send(node, path, "text/plain", &batch)?;
        count += entries;
        last = hash.or(last);
    }
}

/// Blocks for the first line only, so that a slow writer's lines are published as they arrive.
fn read_batch(lines: &mut Lines<Input>) -> Result<Vec<u8>> {
    let mut batch = Vec::new();
    while batch.len() < BATCH_BYTES {
        let more = lines.add_to(&mut batch)?;
        if !more || !lines.input.buffer().contains(&b'\n') {
            break;
        }
    }
    Ok(batch)
}

pub(super) fn trimmed(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn read_failed(error: &io::Error) -> Failure {
    Failure::other("cannot read the input").because(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_too_long_comes_after_those_before_it() {
        let long = "x".repeat(1024 * 1024 + 1);
        let text = format!("a\nb\n{long}\nc\n");
        let mut lines = Lines::of(text.as_bytes());
        let mut batch = Vec::new();
        while lines.add_to(&mut batch).unwrap() {}
        assert_eq!(batch, b"a\nb\n");
        let failure = lines.add_to(&mut Vec::new()).unwrap_err();
        assert!(
            failure.to_string().starts_with("line 3 is larger"),
            "{failure}"
        );
        let mut fits = Lines::of(&text.as_bytes()[5..]);
        batch.clear();
        assert!(fits.add_to(&mut batch).unwrap(), "1 MiB is an entry");
    }
}
