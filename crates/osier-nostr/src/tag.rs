//! The tags of an event.

use std::{cell::OnceCell, fmt};

use crate::{key::PublicKey, kind::EventKind};

/// One tag: one or more strings. The first is its name, the second its value (NIP-01).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tag(Box<[Box<str>]>);

impl Tag {
    /// Returns `None` if `strings` is empty.
    pub fn new<S: Into<Box<str>>>(strings: impl IntoIterator<Item = S>) -> Option<Self> {
        let strings: Box<[Box<str>]> = strings.into_iter().map(Into::into).collect();
        (!strings.is_empty()).then_some(Self(strings))
    }

    pub fn name(&self) -> &str {
        self.get(0).unwrap_or_default()
    }

    pub fn value(&self) -> Option<&str> {
        self.get(1)
    }

    pub fn get(&self, index: usize) -> Option<&str> {
        self.0.get(index).map(|string| &**string)
    }

    pub fn strings(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|string| &**string)
    }

    /// The name and first value, if the name is one ASCII letter (`NOS-10`). Filters match only
    /// these.
    pub fn indexed(&self) -> Option<(Letter, &str)> {
        Some((Letter::from_name(self.name())?, self.value()?))
    }
}

/// An event's single-letter tags, lazily sorted and deduplicated.
#[derive(Debug)]
pub(crate) struct IndexedTags<'e> {
    tags: &'e [Tag],
    sorted: OnceCell<Vec<(Letter, &'e str)>>,
}

impl<'e> IndexedTags<'e> {
    pub(crate) const fn of(tags: &'e [Tag]) -> Self {
        Self {
            tags,
            sorted: OnceCell::new(),
        }
    }

    pub(crate) fn all(&self) -> &[(Letter, &'e str)] {
        self.sorted.get_or_init(|| {
            let mut all: Vec<_> = self.tags.iter().filter_map(Tag::indexed).collect();
            all.sort_unstable();
            all.dedup();
            all
        })
    }

    /// Whether a tag with `letter` has one of the sorted `values`. Iterates over the shorter list
    /// and looks each item up in the longer.
    pub(crate) fn contains_any(&self, letter: Letter, values: &[Box<str>]) -> bool {
        let all = self.all();
        let from = all.partition_point(|(own, _)| *own < letter);
        let count = all[from..].partition_point(|(own, _)| *own == letter);
        let own = &all[from..from + count];
        if own.len() < values.len() {
            let is_asked_for = |value: &str| {
                values
                    .binary_search_by(|asked| (**asked).cmp(value))
                    .is_ok()
            };
            return own.iter().any(|(_, value)| is_asked_for(value));
        }
        let is_there = |value: &str| {
            own.binary_search_by(|(_, present)| (*present).cmp(value))
                .is_ok()
        };
        values.iter().any(|value| is_there(value))
    }
}

/// A tag name of one ASCII letter, either case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Letter(u8);

impl Letter {
    /// References to events.
    pub const E: Self = Self(b'e');
    /// References to addresses.
    pub const A: Self = Self(b'a');
    /// References to users.
    pub const P: Self = Self(b'p');

    pub const fn new(byte: u8) -> Option<Self> {
        if byte.is_ascii_alphabetic() {
            Some(Self(byte))
        } else {
            None
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        match name.as_bytes() {
            [byte] => Self::new(*byte),
            _ => None,
        }
    }

    pub const fn get(self) -> u8 {
        self.0
    }

    /// Whether NIP-01 requires this tag's filter values to be 64 lower-case hex digits.
    pub const fn requires_hex(self) -> bool {
        matches!(self.0, b'e' | b'p')
    }
}

/// Identifies all versions of a replaceable or addressable event.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    pub kind: EventKind,
    pub pubkey: PublicKey,
    /// The first `d` tag's value. Empty if there is none, and for replaceable kinds.
    pub d: Box<str>,
}

impl fmt::Display for Address {
    /// As the value of an `a` tag.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.kind.get(), self.pubkey, self.d)
    }
}

impl Address {
    /// Reads the value of an `a` tag: `kind:pubkey:d`. The `d` part may hold colons.
    ///
    /// Returns `None` for a kind without addresses, an invalid key, or a replaceable kind with `d`.
    pub fn from_text(text: &str) -> Option<Self> {
        use crate::kind::Class;

        let (kind, rest) = text.split_once(':')?;
        let (pubkey, d) = rest.split_once(':')?;
        let plain = !kind.is_empty() && kind.bytes().all(|byte| byte.is_ascii_digit());
        if !plain {
            return None;
        }
        let kind = EventKind::new(kind.parse().ok()?);
        let fits = match kind.class() {
            Class::Addressable => true,
            Class::Replaceable => d.is_empty(),
            Class::Regular | Class::Ephemeral => false,
        };
        let pubkey = PublicKey::from_hex(pubkey)?;
        fits.then(|| Self {
            kind,
            pubkey,
            d: d.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-10.
    #[test]
    fn only_single_letters_and_first_values_are_indexed() {
        let tag = |strings: &[&str]| Tag::new(strings.iter().copied());
        assert_eq!(tag(&[]), None);
        let indexed = |strings: &[&str]| {
            let tag = tag(strings).unwrap();
            tag.indexed()
                .map(|(letter, value)| (letter.get(), value.to_owned()))
        };
        assert_eq!(indexed(&["e", "x", "y"]), Some((b'e', "x".to_owned())));
        assert_eq!(indexed(&["E", ""]), Some((b'E', String::new())));
        assert_eq!(indexed(&["e"]), None);
        assert_eq!(indexed(&["alt", "x"]), None);
        assert_eq!(indexed(&["1", "x"]), None);
    }

    #[test]
    fn addresses_are_read_as_they_are_written() {
        let key = "ab".repeat(32);
        let read = |text: String| Address::from_text(&text);
        let address = read(format!("30023:{key}:a:b")).unwrap();
        assert_eq!((address.kind.get(), &*address.d), (30_023, "a:b"));
        assert_eq!(address.to_string(), format!("30023:{key}:a:b"));
        assert!(read(format!("0:{key}:")).is_some());
        for text in [
            format!("0:{key}:d"),
            format!("1:{key}:"),
            format!("30023:{key}"),
            format!("+30023:{key}:"),
            format!("95559:{key}:"),
            format!("30023:{}:", key.to_uppercase()),
        ] {
            assert_eq!(read(text.clone()), None, "{text}");
        }
    }
}
