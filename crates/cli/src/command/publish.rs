//! `osier publish`: append what a file or standard input holds.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom},
    path::Path,
};

use serde_json::json;

use super::Context;
use crate::{
    args::PublishArgs,
    client::{Client, topic_path},
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
};

/// Bytes of lines sent together, at most; a longer line goes alone.
const BATCH_BYTES: usize = 1024 * 1024;

/// Bytes of one entry: the node refuses more, so more is not read.
const ENTRY_BYTES_MAX: u64 = 1024 * 1024;

/// What is published, read ahead by a batch.
type Input = BufReader<Box<dyn Read>>;

/// Lines of an input, up to the first that is too long for an entry.
pub(super) struct Lines<R> {
    input: R,
    /// How many have been read.
    number: u64,
    /// A line that is too long comes after those that were given.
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

    /// Adds the next line with its end to a batch. False at the end of the input, and where the
    /// batch must go first because the line after it is too long: that is told next.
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
        let failure = Failure::new(Exit::Usage, what).hint("The lines before it are published");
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

    /// Goes to a place where so many lines have been read.
    pub(super) fn go_to(&mut self, bytes: u64, number: u64) -> Result {
        let at = self.input.seek(SeekFrom::Start(bytes));
        at.map_err(|error| read_failed(&error))?;
        (self.number, self.failed) = (number, None);
        Ok(())
    }
}

pub(crate) fn run(context: &Context, args: &PublishArgs) -> Result {
    let input = open(args.file.as_deref())?;
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let path = format!("{}/entries", topic_path(&args.topic));
    // A wrong topic is told before standard input is waited for.
    connection.api.get(&topic_path(&args.topic))?;
    let (count, last) = if args.lines {
        publish_lines(&connection.api, &path, input)?
    } else {
        publish_whole(&connection.api, &path, input)?
    };
    let value = json!({ "entries": count, "last": last });
    let plural = if count == 1 { "entry" } else { "entries" };
    let last = last.unwrap_or_default();
    context.out.print(
        &value,
        &format!("published {count} {plural}; the last is {last}"),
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

/// Opens a file that a person named.
pub(super) fn open_file(path: &Path) -> Result<File> {
    File::open(path).map_err(|error| {
        let exit = match error.kind() {
            io::ErrorKind::NotFound => Exit::NotFound,
            _ => Exit::Failure,
        };
        Failure::new(exit, format!("cannot open {}", path.display())).because(error)
    })
}

fn publish_whole(api: &Client, path: &str, input: Input) -> Result<(u64, Option<String>)> {
    let mut bytes = Vec::new();
    input
        .take(ENTRY_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| read_failed(&error))?;
    if bytes.len() as u64 > ENTRY_BYTES_MAX {
        let failure = Failure::new(
            Exit::Usage,
            "the input is larger than an entry can be, 1 MiB",
        );
        return Err(failure.hint("Use --lines for an entry a line, or split it"));
    }
    let answer = api.post_bytes(path, "application/octet-stream", &bytes)?;
    Ok((1, answer["hashes"][0].as_str().map(str::to_owned)))
}

fn publish_lines(api: &Client, path: &str, input: Input) -> Result<(u64, Option<String>)> {
    let (mut count, mut last) = (0, None);
    let mut lines = Lines::of(input);
    loop {
        let batch = read_batch(&mut lines)?;
        if batch.is_empty() {
            return Ok((count, last));
        }
        let answer = api.post_bytes(path, "text/plain", &batch)?;
        count += answer["entries"].as_u64().unwrap_or(0);
        last = answer["last"].as_str().map(str::to_owned).or(last);
    }
}

/// Whole lines: at least one, and no more than have already come, so that the lines of a slow
/// writer are published as they come.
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

/// A line without its end.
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

    /// What comes before a line that is too long is published first, as it says.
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
