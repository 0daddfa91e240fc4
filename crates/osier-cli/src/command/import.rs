//! `osier import`: stores the Nostr events, and on request the text, of a file or standard input.
//!
//! Input flows through [`decode`] and [`scan`] to the writers in [`events`] and [`text`]. Text is
//! opt-in: an entry replicates to every node and cannot be taken back.

mod decode;
mod events;
mod lease;
mod record;
mod repair;
mod report;
mod saved_progress;
mod scan;
mod text;
mod zstd;

use std::{
    io::{self, Read},
    path::Path,
};

use osier_daemon::nostr::destination::FIRST_TOPIC;

use self::{
    events::EventWriter,
    lease::Lease,
    record::{Content, Record},
    report::Report,
    saved_progress::ProgressFile,
    scan::Scanner,
    text::TextWriter,
};
use super::{Context, publish::open_file};
use crate::{
    args::ImportArgs,
    client::Client,
    failure::{Failure, Result},
    progress,
};

/// Bytes after which a batch is sent: small enough for smooth progress, large enough that a request
/// costs little beside its signatures.
const BATCH_BYTES: usize = 512 * 1024;

pub(crate) fn run(context: &Context, args: &ImportArgs) -> Result {
    let Some(path) = &args.file else {
        return lease::give_up(
            context,
            &args.topic,
            args.give_up.as_deref().unwrap_or_default(),
        );
    };
    let out = context.out;
    let (input, size) = open(path)?;
    let mut lease = Lease::new(context, &args.topic, size)?;
    // Plain text is never served.
    let may_take_long = !args.plain && size.is_none_or(|size| size >= BATCH_BYTES as u64);
    // Before the first read, which can wait long for a pipe.
    let running = context.connect_running().ok().filter(|_| may_take_long);
    if let Some(node) = &running {
        lease.announce(node)?;
    }
    let bar = match size {
        Some(size) => progress::bytes(out, "import", size),
        None => progress::spinner(out, "import"),
    };
    let unreadable =
        |error| Failure::other(format!("cannot read {}", path.display())).because(error);
    let records = match decode::decode(bar.wrap_read(input)) {
        Ok(input) => Scanner::new(input, !args.plain).map(|record| record.map_err(unreadable)),
        Err(error) => {
            if let Some(node) = &running {
                lease.fail(node);
            }
            return Err(unreadable(error));
        }
    };
    let node = connect(context, &args.topic)?;
    let topic = node.topic(&args.topic)?;
    if may_take_long && running.is_none() {
        lease.announce(&node)?;
    }
    let report = Report::new(out, bar.clone(), args);
    let text = (args.plain || args.keep_text).then(|| {
        let dir = &context.config.data_dir;
        let file = size.map(|size| ProgressFile::new(dir, topic.id.as_str(), path, size));
        TextWriter::new(&node, &topic, file, args.restart, &report)
    });
    let mut import = Import {
        node: &node,
        lease,
        events: EventWriter::new(&node, &topic),
        text,
        report,
    };
    let stored = import.store(records);
    import.lease.note_read(bar.position());
    match &stored {
        Ok(()) => import.lease.end(&node)?,
        Err(_) => import.lease.fail(&node),
    }
    import.report.finish(stored)
}

struct Import<'a> {
    node: &'a Client,
    lease: Lease<'a>,
    events: EventWriter<'a>,
    text: Option<TextWriter<'a>>,
    report: Report,
}

impl Import<'_> {
    /// Stores what comes before a damaged end, and then fails.
    fn store(&mut self, records: impl Iterator<Item = Result<Record>>) -> Result {
        let mut read = Ok(());
        for record in records {
            match record {
                Ok(Record {
                    line,
                    content: Content::CutOff,
                }) => {
                    let what =
                        format!("the input ends within the event of line {line}, or its list");
                    read = Err(Failure::other(what)
                        .hint("It was cut off; get the whole of it, and import that"));
                }
                Ok(record) => self.push(record)?,
                Err(failure) => {
                    read = Err(failure);
                    break;
                }
            }
        }
        self.events.flush(&mut self.report)?;
        if let Some(text) = &mut self.text {
            text.flush(&mut self.report)?;
            if read.is_ok() {
                text.remove_saved_progress()?;
            }
        }
        read
    }

    fn push(&mut self, Record { line, content }: Record) -> Result {
        let report = &mut self.report;
        match (content, &mut self.text) {
            (Content::Event(json), _) => {
                self.lease.note_event(self.node, &json)?;
                self.events.push(line, &json, report)?;
            }
            (Content::Text(bytes), _) if decode::has_event_in_other_encoding(&bytes) => {
                return Err(Failure::usage(format!("the input changes between UTF-8 and UTF-16 at line {line}")).hint("Convert the files that it was joined from, as with `iconv -f UTF-16 -t UTF-8`, and join them again"));
            }
            // Text is permanent, and a guess could be wrong.
            (Content::Text(bytes), Some(_)) if is_legacy_text(&bytes) => {
                return Err(not_utf8(line));
            }
            (Content::Text(bytes) | Content::Item(bytes), Some(text)) => {
                text.push(line, bytes, report)?;
            }
            (Content::Text(bytes) | Content::Item(bytes), None) => report.leave_out(line, &bytes),
            (Content::Invalid(why), _) => report.refuse(line, &why),
            (Content::CutOff, _) => {}
        }
        Ok(())
    }
}

/// Binary items, which `osier export` prints as they are, mostly have control bytes.
fn is_legacy_text(line: &[u8]) -> bool {
    str::from_utf8(line).is_err()
        && line
            .iter()
            .all(|byte| *byte == b'\t' || !byte.is_ascii_control())
}

fn not_utf8(line: u64) -> Failure {
    Failure::usage(format!("line {line} is not UTF-8, but perhaps Windows-1252"))
        .hint("Convert the lines that are not imported, as with `iconv -f WINDOWS-1252 -t UTF-8`. For binary items, use `osier export --json`")
}

/// The input, and its size if it is a regular file. Only such a file can be resumed.
fn open(path: &Path) -> Result<(Box<dyn Read>, Option<u64>)> {
    if path == Path::new("-") || path == Path::new("/dev/stdin") {
        return Ok((Box::new(io::stdin()), None));
    }
    let file = open_file(path)?;
    let regular = file.metadata().ok().filter(std::fs::Metadata::is_file);
    Ok((Box::new(file), regular.map(|metadata| metadata.len())))
}

/// Makes the topic that the first start would, so that a new relay is never public while it is empty.
fn connect(context: &Context, topic: &str) -> Result<Client> {
    if topic != FIRST_TOPIC {
        return context.connect();
    }
    let node = context.connect_or_create()?;
    if node.topics()?.topics.is_empty() {
        let dir = context.config.data_dir.display();
        context
            .out
            .note(format!("creating the topic {FIRST_TOPIC} in {dir}"));
        node.post::<osier_api::Topic>("/v1/topics", &serde_json::json!({ "name": FIRST_TOPIC }))?;
    }
    Ok(node)
}
