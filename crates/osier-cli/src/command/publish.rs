//! `osier publish`: appends text, a file or standard input to a topic.

mod source;

use std::{
    fs::File,
    io::{self, BufRead, BufReader, IsTerminal, Read},
    path::Path,
};

use osier_api::{Hex, Written};
use serde_json::{Value, json};

use self::source::InputSource;
use super::Context;
use crate::{
    args::PublishArgs,
    client::{Client, escape, topic_path},
    exit::Exit,
    failure::{Failure, Result},
    text,
};

/// A batch of lines is sent once it reaches this size.
const BATCH_BYTES: usize = 1024 * 1024;

/// The node's limit. Reading stops there, so that endless input cannot fill memory.
const ENTRY_BYTES_MAX: u64 = 1024 * 1024;

type Input = BufReader<Box<dyn Read>>;

const NOSTR_HINT: &str = "The relay serves events only if they are added with `osier import TOPIC \
                          FILE` (`-` for standard input); these were stored as plain data";

pub(crate) fn run(context: &Context, args: &PublishArgs) -> Result {
    let source = InputSource::choose(args)?;
    let mut input = BufReader::with_capacity(BATCH_BYTES, source.open()?);
    let node = context.connect()?;
    let out = context.out;
    // Report a wrong topic before blocking on standard input.
    node.topic(&args.topic)?;
    if source == InputSource::Stdin && io::stdin().is_terminal() {
        out.note("reading standard input; Ctrl-D ends it");
    }
    let mut query = Vec::from_iter(args.force.then(|| "force=true".to_owned()));
    query
        .extend((args.reply_to.iter()).map(|parent| format!("reply_to={}", escape(parent.trim()))));
    let path = format!("{}/entries?{}", topic_path(&args.topic), query.join("&"));
    let (is_nostr, (count, last)) = if args.lines {
        let start = input.fill_buf().map_err(|error| read_failed(&error))?;
        (
            starts_with_nostr_event(start),
            publish_lines(&node, &path, input)?,
        )
    } else {
        let bytes = read_entry(input)?;
        let entry = entry_content(&bytes, source == InputSource::Stdin && !args.raw)?;
        (
            starts_with_nostr_event(entry),
            send(&node, &path, "application/octet-stream", entry)?,
        )
    };
    if is_nostr && !args.raw {
        out.note(format!("this looks like Nostr events. {NOSTR_HINT}."));
    }
    let json = json!({ "entries": count, "last": last });
    let plural = if count == 1 { "entry" } else { "entries" };
    let last = text::or_dash(last);
    out.print(
        &json,
        format!("published {count} {plural} from {source}; the last is {last}"),
    )
}

fn entry_content(mut bytes: &[u8], is_piped: bool) -> Result<&[u8]> {
    if is_piped {
        bytes = without_final_newline(bytes);
    }
    if bytes.len() as u64 > ENTRY_BYTES_MAX {
        let failure = Failure::usage("the input is larger than an entry can be, 1 MiB");
        return Err(failure.hint("Use --lines for one entry per line, or split it"));
    }
    Ok(bytes)
}

/// Reads lines up to the first that is too long for an entry.
struct Lines<R> {
    input: R,
    number: u64,
    /// Deferred until the lines before the oversized one have been sent.
    failed: Option<Failure>,
}

impl<R: BufRead> Lines<R> {
    fn of(input: R) -> Self {
        Self {
            input,
            number: 0,
            failed: None,
        }
    }

    /// Appends the next line with its terminator. Returns `false` at the end of the input, or
    /// before an oversized line, in which case the next call fails.
    fn add_to(&mut self, batch: &mut Vec<u8>) -> Result<bool> {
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
        let failure = Failure::usage(what).hint(match self.number {
            0 => "Nothing was published",
            _ => "The lines before it are published",
        });
        if before == 0 {
            return Err(failure);
        }
        self.failed = Some(failure);
        Ok(false)
    }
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

fn read_entry(input: Input) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    // Leave room for a line ending, and one more byte to detect oversized input.
    let read = input.take(ENTRY_BYTES_MAX + 3).read_to_end(&mut bytes);
    read.map_err(|error| read_failed(&error))?;
    Ok(bytes)
}

/// Removes the line ending that `echo` appends to text. Binary data is left alone.
fn without_final_newline(bytes: &[u8]) -> &[u8] {
    let is_binary = |c: char| c.is_control() && !c.is_whitespace();
    match str::from_utf8(bytes) {
        Ok(text) if text.ends_with('\n') && !text.contains(is_binary) => trimmed(bytes),
        _ => bytes,
    }
}

/// Looks at the first JSON object only, so that it also recognises arrays and `["EVENT", ...]`.
fn starts_with_nostr_event(bytes: &[u8]) -> bool {
    let bytes = bytes.trim_ascii_start();
    let (Some(b'[' | b'{'), Some(start)) = (bytes.first(), bytes.iter().position(|b| *b == b'{'))
    else {
        return false;
    };
    let mut objects = serde_json::Deserializer::from_slice(&bytes[start..]).into_iter::<Value>();
    let Some(Ok(object)) = objects.next() else {
        return false;
    };
    ["id", "pubkey", "created_at", "kind", "sig"]
        .iter()
        .all(|field| object.get(field).is_some())
}

/// Returns the number of entries written and the hash of the last.
fn send(node: &Client, path: &str, media: &str, body: &[u8]) -> Result<(u64, Option<Hex>)> {
    Ok(match node.post_bytes(path, media, body)? {
        Written::Hashes { mut hashes } => (hashes.len() as u64, hashes.pop()),
        Written::Lines { entries, last, .. } => (entries, last),
    })
}

fn publish_lines(node: &Client, path: &str, input: Input) -> Result<(u64, Option<Hex>)> {
    let mut count = 0;
    let mut last = None;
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

fn trimmed(line: &[u8]) -> &[u8] {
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
