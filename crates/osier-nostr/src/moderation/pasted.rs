//! The forms in which clients let users copy an event or a key: NIP-19, NIP-21, web links and raw JSON.

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::{ActionInvalid, Category, Subject, subject::tlv_field};
use crate::{Address, PublicKey, UnverifiedEvent};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Pasted {
    Subject(Subject),
    /// The present version of a replaceable or addressable event, such as an article.
    Version(Address),
}

impl Pasted {
    pub fn parse(category: Category, text: &str) -> Result<Self, ActionInvalid> {
        let parsed = Subject::parse(category, text).map(Self::Subject);
        parsed.or_else(|error| Self::find(category, text.trim()).ok_or(error))
    }

    fn find(category: Category, text: &str) -> Option<Self> {
        match category {
            Category::Event if text.starts_with('{') => Some(Self::Subject(Subject::Event(
                UnverifiedEvent::parse(text).ok()?.claimed_id(),
            ))),
            // A whole message, from a browser's tools or a log.
            Category::Event if text.starts_with('[') && text.contains("\"EVENT\"") => {
                let message: Vec<Value> = serde_json::from_str(text).ok()?;
                Self::find(
                    category,
                    &message.last().filter(|last| last.is_object())?.to_string(),
                )
            }
            Category::Event => Address::from_text(text)
                .map(Self::Version)
                .or_else(|| Self::in_link(category, text)),
            Category::Key => Self::in_link(category, text),
            Category::Kind | Category::Address | Category::Node => None,
        }
    }

    /// A removal cannot be undone, so a text that names two is refused.
    fn in_link(category: Category, text: &str) -> Option<Self> {
        let text = percent_decode_str(text).decode_utf8_lossy();
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
        let mut found = words.filter_map(|word| match Subject::parse(category, word) {
            Ok(subject) => Some(Self::Subject(subject)),
            Err(_) => naddr(word)
                .filter(|_| category == Category::Event)
                .map(Self::Version),
        });
        let first = found.next()?;
        found.all(|other| other == first).then_some(first)
    }
}

fn naddr(word: &str) -> Option<Address> {
    let (_, data) = bech32::decode(word)
        .ok()
        .filter(|(prefix, _)| prefix.to_lowercase() == "naddr")?;
    let d = str::from_utf8(tlv_field(&data, 0)?).ok()?;
    let author = PublicKey::from_bytes(tlv_field(&data, 2)?.try_into().ok()?);
    let kind = u32::from_be_bytes(tlv_field(&data, 3)?.try_into().ok()?);
    Address::from_text(&format!("{kind}:{author}:{d}"))
}

#[cfg(test)]
mod tests {
    use bech32::{Bech32, Hrp};

    use super::*;
    use crate::testing;

    fn encode(prefix: &str, data: &[u8]) -> String {
        bech32::encode::<Bech32>(Hrp::parse(prefix).unwrap(), data).unwrap()
    }

    #[test]
    fn links_name_their_one_event_or_key() {
        let event = testing::event(1, 1, 30_023, &[&["d", "a"]], "");
        let note = encode("note", event.id().as_bytes());
        let npub = encode("npub", event.pubkey().as_bytes());
        let link = format!("https://client.example/{npub}/{note}?from=feed");
        for text in [
            &link,
            &format!("web+nostr:{note}"),
            event.json(),
            &format!("https://client.example/?q=nostr%3A{note}"),
            &format!(r#"["EVENT","feed",{}]"#, event.json()),
        ] {
            assert_eq!(
                Pasted::parse(Category::Event, text),
                Ok(Pasted::Subject(Subject::Event(event.id())))
            );
        }
        for text in [&link, &format!("@{npub}")] {
            assert_eq!(
                Pasted::parse(Category::Key, text),
                Ok(Pasted::Subject(Subject::Key(event.pubkey())))
            );
        }
        assert!(
            Pasted::parse(Category::Event, &format!("{link}&root={}", "ab".repeat(32))).is_err()
        );

        let fields = [
            &[0, 1, b'a', 2, 32][..],
            event.pubkey().as_bytes(),
            &[3, 4],
            &30_023_u32.to_be_bytes(),
        ]
        .concat();
        let parse = |length| {
            Pasted::parse(
                Category::Event,
                &format!("nostr:{}", encode("naddr", &fields[..length])),
            )
        };
        assert_eq!(
            parse(fields.len()),
            Ok(Pasted::Version(event.address().unwrap()))
        );
        assert!((0..fields.len()).all(|length| parse(length).is_err()));
    }
}
