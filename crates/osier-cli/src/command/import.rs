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
    let out = context.out;
    let (input, size) = open(&args.file)?;
    // Before the first read, which can wait long for a pipe. Plain text is never served.
    let announce = || {
        if args.plain {
            return Ok(None);
        }
        Lease::take(context, &args.topic)
    };
    let early_lease = announce()?;
    let bar = match size {
        Some(size) => progress::bytes(out, "import", size),
        None => progress::spinner(out, "import"),
    };
    let unreadable =
        |error| Failure::other(format!("cannot read {}", args.file.display())).because(error);
    let input = decode::decode(bar.wrap_read(input)).map_err(unreadable)?;
    let mut records = Scanner::new(input, !args.plain);
    let node = connect(context, &args.topic)?;
    let topic = node.topic(&args.topic)?;
    // The node may have started meanwhile.
    let _lease = match early_lease {
        None if node.is_running() => announce()?,
        lease => lease,
    };

    let mut report = Report::new(out, bar, args);
    let mut events = EventWriter::new(&node, &topic);
    let mut text = (args.plain || args.keep_text).then(|| {
        let dir = &context.config.data_dir;
        let file = size.map(|size| ProgressFile::new(dir, topic.id.as_str(), &args.file, size));
        TextWriter::new(&node, &topic, file, args.restart, &report)
    });
    let read = loop {
        let Record { line, content } = match records.next() {
            Some(Ok(record)) => record,
            Some(Err(error)) => break Err(unreadable(error)),
            None => break Ok(()),
        };
        match (content, &mut text) {
            (Content::Event(json), _) => events.push(line, &json, &mut report)?,
            (Content::Text(bytes), Some(text)) => text.push(line, bytes, &mut report)?,
            (Content::Text(bytes), None) => report.leave_out(line, &bytes),
            (Content::Invalid(why), _) => report.refuse(line, &why),
        }
    };
    events.flush(&mut report)?;
    if let Some(text) = &mut text {
        text.flush(&mut report)?;
        if read.is_ok() {
            text.remove_saved_progress()?;
        }
    }
    report.finish(read)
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
