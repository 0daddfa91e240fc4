//! Undoes compression and text encoding. Both are recognised by content, so pipes work like files.

use std::io::{self, Cursor, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use infer::archive;

use super::zstd::ZstdReader;

/// Enough for every signature below; tar's is at offset 257.
const HEAD_BYTES: u64 = 512;

/// Returns the input decompressed, as UTF-8 if it was UTF-16, and without a byte order mark. All
/// other bytes pass unchanged.
pub(super) fn decode(input: impl Read + 'static) -> io::Result<impl Read> {
    let (head, input) = peek(input)?;
    let input: Box<dyn Read> = if archive::is_gz(&head) {
        Box::new(MultiGzDecoder::new(input))
    } else if archive::is_zst(&head) {
        Box::new(ZstdReader::new(input)?)
    } else {
        Box::new(input)
    };
    let (head, input) = peek(input)?;
    if let Some((format, unpack)) = unsupported_archive(&head) {
        return Err(io::Error::other(format!(
            "it is a {format} file; unpack it with `{unpack} FILE | osier import TOPIC -`"
        )));
    }
    // Its byte order mark begins with that of UTF-16.
    if matches!(head[..], [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..])
        || is_unmarked_utf32(&head)
    {
        return Err(io::Error::other(
            "it is UTF-32; convert it with `iconv -f UTF-32 -t UTF-8`",
        ));
    }
    Ok(DecodeReaderBytesBuilder::new()
        .encoding(unmarked_utf16(&head))
        .utf8_passthru(true)
        .strip_bom(true)
        .build(input))
}

fn peek(mut input: impl Read) -> io::Result<(Vec<u8>, impl Read)> {
    let mut head = Vec::new();
    (&mut input).take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok((head.clone(), Cursor::new(head).chain(input)))
}

/// The format's name, and a command that unpacks it to standard output.
fn unsupported_archive(head: &[u8]) -> Option<(&'static str, &'static str)> {
    match infer::get(head)?.extension() {
        "zip" => Some(("zip", "unzip -p")),
        "tar" => Some(("tar", "tar -xOf")),
        "xz" => Some(("compressed xz", "xzcat")),
        "bz2" => Some(("bzip2", "bzcat")),
        "7z" => Some(("7-Zip", "7z x -so")),
        _ => None,
    }
}

/// Without a byte order mark, the zero bytes of the first two characters give UTF-16 away
/// (RFC 4627, section 3). In other scripts than Latin, those of a space or a line feed do.
fn unmarked_utf16(head: &[u8]) -> Option<&'static Encoding> {
    match head {
        [1..=127, 0, 1..=127, 0, ..] => Some(UTF_16LE),
        [0, 1..=127, 0, 1..=127, ..] => Some(UTF_16BE),
        // Two ASCII characters also read as one of UTF-16.
        _ if head
            .iter()
            .take(16)
            .all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) =>
        {
            None
        }
        _ => [UTF_16LE, UTF_16BE].into_iter().find(|encoding| {
            let (text, _) = encoding.decode_without_bom_handling(head);
            // The head may end within a character.
            let text = text.trim_end_matches(char::REPLACEMENT_CHARACTER);
            head.len().is_multiple_of(2) && text.contains([' ', '\n']) && text.chars().all(is_text)
        }),
    }
}

fn is_unmarked_utf32(head: &[u8]) -> bool {
    let (units, rest) = head.as_chunks::<4>();
    let is_all_text = |read: fn([u8; 4]) -> u32| {
        units
            .iter()
            .all(|unit| char::from_u32(read(*unit)).is_some_and(is_text))
    };
    units.len() > 1
        && rest.is_empty()
        && (is_all_text(u32::from_le_bytes) || is_all_text(u32::from_be_bytes))
}

fn is_text(character: char) -> bool {
    character != char::REPLACEMENT_CHARACTER
        && (!character.is_control() || character.is_ascii_whitespace())
}

/// Whether a line has an event in another encoding than the input began with, as after `>>` in PowerShell.
pub(super) fn has_event_in_other_encoding(line: &[u8]) -> bool {
    let contains =
        |bytes: &[u8], part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    let text = String::from_utf8_lossy(line);
    let was_utf8 = |write: fn(u16) -> [u8; 2]| {
        contains(
            &text.encode_utf16().flat_map(write).collect::<Vec<u8>>(),
            b"\"pubkey\"",
        )
    };
    contains(line, b"\"\0p\0u\0b\0k\0e\0y\0\"")
        || !line.is_ascii() && (was_utf8(u16::to_le_bytes) || was_utf8(u16::to_be_bytes))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    const TEXT: &str = "men\u{fc} \u{1f33f}\n";

    fn read(bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        decode(Cursor::new(bytes.to_vec()))?.read_to_end(&mut text)?;
        Ok(text)
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::none());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    fn zstd(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.include_checksum(true).unwrap();
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn every_encoding_in_every_compression() {
        for text in [TEXT.to_owned(), format!("\u{feff}{TEXT}")] {
            for bytes in [
                text.as_bytes().to_vec(),
                text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            ] {
                for file in [gzip(&bytes), zstd(&bytes), bytes] {
                    assert_eq!(read(&file).unwrap(), TEXT.as_bytes(), "{file:?}");
                }
            }
        }
    }

    #[test]
    fn other_scripts_need_no_byte_order_mark() {
        let text = "\u{434}\u{430}\n\u{43d}\u{435}\u{442}\n";
        for write in [u16::to_le_bytes, u16::to_be_bytes] {
            let bytes: Vec<u8> = text.encode_utf16().flat_map(write).collect();
            assert_eq!(read(&bytes).unwrap(), text.as_bytes());
        }
        for write in [u32::to_le_bytes, u32::to_be_bytes] {
            let bytes: Vec<u8> = text.chars().map(u32::from).flat_map(write).collect();
            assert!(read(&bytes).unwrap_err().to_string().contains("UTF-32"));
        }
    }

    #[test]
    fn a_change_of_encoding_is_noticed() {
        let event = r#"{"pubkey":"12"} "#;
        let wide: Vec<u8> = event.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let is_mixed =
            |parts: [&[u8]; 2]| has_event_in_other_encoding(&read(&parts.concat()).unwrap());
        assert!(is_mixed([event.as_bytes(), &wide]) && is_mixed([&wide, event.as_bytes()]));
        assert!(!is_mixed([&wide, &wide]) && !is_mixed([event.as_bytes(), TEXT.as_bytes()]));
    }

    #[test]
    fn concatenated_streams_are_read_to_the_end() {
        assert_eq!(read(&[gzip(b"a"), gzip(b"b")].concat()).unwrap(), b"ab");
        // pzstd writes a skippable frame before each real one.
        let skip = b"\x50\x2a\x4d\x18\x04\0\0\0size".to_vec();
        let frames = [skip.clone(), zstd(b"a"), skip, zstd(b"b")];
        assert_eq!(read(&frames.concat()).unwrap(), b"ab");
    }

    #[test]
    fn truncation_and_corruption_are_errors() {
        // No byte repeats, so they are stored as they are and only the checksum notices a change.
        let bytes: Vec<u8> = (0..=255).collect();
        for mut file in [gzip(&bytes), zstd(&bytes)] {
            assert_eq!(read(&file).unwrap(), bytes);
            assert!(read(&file[..150]).is_err());
            file[150] ^= 1;
            assert!(read(&file).is_err());
        }
    }

    #[test]
    fn other_bytes_pass_unchanged() {
        for bytes in [&b""[..], b"a", b"men\xfc\n"] {
            assert_eq!(read(bytes).unwrap(), bytes);
        }
    }

    #[test]
    fn an_archive_is_refused_with_the_command_that_unpacks_it() {
        let error = read(b"PK\x03\x04 and so on").unwrap_err();
        assert!(error.to_string().contains("unzip -p"), "{error}");
    }
}
