//! Reads the `data` field of server-sent events.

use std::io::{self, BufRead, Read};

/// Fits a 1 MiB entry in which every byte needs a six-character JSON escape.
const MESSAGE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Returns `None` at the end of the stream. A partial message is dropped: resuming repeats it.
pub(super) fn read_message(reader: &mut impl BufRead) -> io::Result<Option<String>> {
    let mut data = Vec::new();
    let mut reader = reader.take(MESSAGE_BYTES_MAX);
    while let Some(line) = reader.by_ref().lines().next().transpose()? {
        match line.strip_prefix("data:") {
            Some(part) => data.push(part.strip_prefix(' ').unwrap_or(part).to_owned()),
            // Keep-alive comments must not use up the limit of an idle stream.
            None if data.is_empty() => reader.set_limit(MESSAGE_BYTES_MAX),
            None if line.is_empty() => return Ok(Some(data.join("\n"))),
            None => {}
        }
    }
    if reader.limit() == 0 {
        return Err(io::Error::other("an event is too long"));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skips_comments_other_fields_and_a_partial_message() {
        let mut text: &[u8] =
            b": hello\n\nid: 7\ndata: {\"a\":\ndata: 1}\n\nevent: x\ndata:b\n\nid:9\ndata: cut";
        for expected in [Some("{\"a\":\n1}"), Some("b"), None] {
            assert_eq!(read_message(&mut text).unwrap().as_deref(), expected);
        }
    }

    #[test]
    fn an_endless_message_is_an_error() {
        let mut endless = io::BufReader::new(b"data:".chain(io::repeat(b'x')));
        assert!(read_message(&mut endless).is_err());
    }
}
