//! Tells whether people could mistake one name of a topic for another (`ROS-20`).
//!
//! The answer depends on the version of Unicode. So it only refuses new names, and never decides whether a record is valid.

#[cfg(not(target_family = "wasm"))]
use unicode_security::skeleton;

/// What a name looks like: its skeleton by <https://www.unicode.org/reports/tr39/#Confusable_Detection>.
#[derive(Debug)]
pub struct Appearance {
    /// In this form, a capital I is a small L.
    as_written: String,
    lowercase: String,
}

impl Appearance {
    pub fn of(name: &str) -> Self {
        Self {
            as_written: visible_words(name),
            lowercase: visible_words(&name.to_lowercase()),
        }
    }

    pub fn is_like(&self, name: &str) -> bool {
        self.as_written == visible_words(name)
            || self.lowercase == visible_words(&name.to_lowercase())
    }
}

/// A page shows several spaces as one, and none at either end.
fn visible_words(name: &str) -> String {
    let letters: String = skeleton(name)
        .filter(|letter| letter.is_whitespace() || !letter.is_control())
        .collect();
    let words: Vec<&str> = letters.split_whitespace().collect();
    words.join(" ")
}

/// A skeleton without the table of confusable letters, which would add 100 KB to a browser's download. A browser is never
/// a sequencer, so it judges only the names that its own user gives in an open space.
#[cfg(target_family = "wasm")]
fn skeleton(name: &str) -> impl Iterator<Item = char> {
    use icu_normalizer::DecomposingNormalizerBorrowed;
    use icu_properties::{CodePointSetData, props::DefaultIgnorableCodePoint};

    let invisible = CodePointSetData::new::<DefaultIgnorableCodePoint>();
    let letters: Vec<char> = DecomposingNormalizerBorrowed::new_nfd()
        .normalize(name)
        .chars()
        .filter(|letter| !invisible.contains(*letter))
        .collect();
    letters.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_alike_unless_a_reader_sees_a_difference_beyond_case() {
        for (one, other, is_alike) in [
            ("general", "GENERAL", true),
            ("general", "general ", true),
            ("general", "gen\u{200c}eral", true),
            ("general", "general\u{7}", true),
            ("off topic", "off\u{a0} topic", true),
            ("Caf\u{e9}", "Cafe\u{301}", true),
            ("staff", "st\u{430}ff", true),
            ("links", "Iinks", true),
            ("Caf\u{e9}", "Cafe", false),
            ("off topic", "offtopic", false),
            ("room 1", "room 2", false),
        ] {
            assert_eq!(Appearance::of(one).is_like(other), is_alike, "{other:?}");
            assert_eq!(Appearance::of(other).is_like(one), is_alike, "{other:?}");
        }
    }
}
