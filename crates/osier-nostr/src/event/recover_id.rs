//! Recovers the id of a malformed event, so that the refusal can name it (`NOS-216`).

use crate::key::EventId;

/// The id under the key `id` of the outermost object in `text`, however broken the rest is.
///
/// The result is a guess, and is only echoed to the sender.
pub(crate) fn recover_id(text: &str) -> Option<EventId> {
    EventId::from_hex(recover_id_text(text)?)
}

/// The same as it was written: 64 hex digits, also in upper case.
pub(crate) fn recover_id_text(text: &str) -> Option<&str> {
    let mut rest = text.get(text.find('{')? + 1..)?;
    let mut depth = 1_usize;
    let mut last = "";
    while let Some(at) = rest.find(['"', '{', '[', '}', ']', ':']) {
        let (found, after) = rest.get(at..)?.split_at_checked(1)?;
        rest = after;
        match found {
            "\"" => {
                let end = end_of_string(rest)?;
                last = rest.get(..end)?;
                rest = rest.get(end + 1..)?;
            }
            ":" if depth == 1 && last == "id" => {
                let value = rest.trim_start().strip_prefix('"')?;
                let (hex, tail) = value.split_at_checked(64)?;
                let is_hex = hex.bytes().all(|digit| digit.is_ascii_hexdigit());
                return (is_hex && tail.starts_with('"')).then_some(hex);
            }
            "{" | "[" => depth += 1,
            "}" | "]" => depth = depth.checked_sub(1).filter(|depth| *depth > 0)?,
            _ => {}
        }
    }
    None
}

/// The offset of the first unescaped quote.
fn end_of_string(text: &str) -> Option<usize> {
    let mut escaped = false;
    text.bytes().position(|byte| {
        let ends = byte == b'"' && !escaped;
        escaped = byte == b'\\' && !escaped;
        ends
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_recovered_from_malformed_events() {
        let hex = "5c".repeat(32);
        let id = EventId::from_hex(&hex);
        for text in [
            format!(r#"{{"id":"{hex}""#),
            format!(r#"{{"content":"\ud800 \" {{","tags":[["id","x"]],"id" : "{hex}","kind":-1}}"#),
            format!("{{\"content\":\"a\nb\",\"id\":\"{hex}\"}}"),
            format!(
                r#"["EVENT",{{"a":{{"id":"{}"}},"id":"{hex}"}}]"#,
                "00".repeat(32)
            ),
        ] {
            assert_eq!(recover_id(&text), id, "{text}");
        }
        for text in [
            "",
            "{",
            r#"{"id":"abc"}"#,
            r#"{"a":{"id":"x"}}"#,
            r#"{"id""#,
            "{\"id\":\"\u{e9}",
        ] {
            assert_eq!(recover_id(text), None, "{text}");
        }
    }
}
