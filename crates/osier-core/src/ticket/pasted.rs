//! Finds a ticket in the text around it (`ENT-207`). Its checksum shows where it ends.

use data_encoding::BASE32_NOPAD;

use super::{PREFIX, TicketInvalid};
use crate::limit::TICKET_BYTES_MAX;

/// Occurrences of the prefix that are tried, since a host name may have it too.
const STARTS_MAX: usize = 8;

/// Line ends and blanks after the prefix at which a ticket may end.
const BREAKS_MAX: usize = 256;

/// Returns the content of the first whole ticket.
pub(super) fn find(pasted: &str) -> Result<Vec<u8>, TicketInvalid> {
    let (text, breaks) = without_insertions(pasted);
    let mut error = TicketInvalid::Prefix;
    for (at, _) in text.match_indices(PREFIX).take(STARTS_MAX) {
        error = TicketInvalid::Damaged;
        let start = at + PREFIX.len();
        let end = start
            + text[start..]
                .bytes()
                .take_while(u8::is_ascii_alphanumeric)
                .count();
        let earlier = breaks
            .iter()
            .copied()
            .filter(|at| (start..end).contains(at));
        for end in std::iter::once(end).chain(earlier.take(BREAKS_MAX)) {
            if let Some(content) = decode(&text[start..end]) {
                return Ok(content);
            }
        }
    }
    Err(error)
}

/// The text in lower case, and the places at which something was left out.
pub(super) fn without_insertions(pasted: &str) -> (String, Vec<usize>) {
    let mut text = String::with_capacity(pasted.len());
    let mut breaks = Vec::new();
    for letter in pasted.chars() {
        if !is_inserted(letter) {
            text.push(letter.to_ascii_lowercase());
        } else if breaks.last() != Some(&text.len()) {
            breaks.push(text.len());
        }
    }
    (text, breaks)
}

/// Mail wraps long lines, quotes them with `>` and marks soft breaks with `=`. Chat programs add soft
/// hyphens and marks of zero width.
fn is_inserted(letter: char) -> bool {
    let has_no_width = matches!(letter, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}');
    letter.is_whitespace() || letter == '>' || letter == '=' || has_no_width
}

fn decode(body: &str) -> Option<Vec<u8>> {
    if body.len() > TICKET_BYTES_MAX * 2 {
        return None;
    }
    let bytes = BASE32_NOPAD
        .decode(body.to_ascii_uppercase().as_bytes())
        .ok()?;
    let (content, check) = bytes.split_last_chunk::<4>()?;
    (blake3::hash(content).as_bytes()[..4] == check[..]).then(|| content.to_vec())
}
