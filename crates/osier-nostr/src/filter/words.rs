//! Splits text into the words that a search compares (`NOS-50`).
//!
//! In scripts written without spaces each character is a word, and queries match them as phrases.
//! That finds any substring, in any such language, without a dictionary.

use icu_normalizer::{ComposingNormalizer, DecomposingNormalizer};
use icu_properties::{
    CodePointMapData, CodePointSetData,
    props::{DefaultIgnorableCodePoint, GeneralCategory, GeneralCategoryGroup, LineBreak},
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Separator,
    /// Joins adjacent letters.
    Letter,
    /// A word by itself.
    Unspaced,
    /// Joins the preceding word.
    Mark,
}

/// The folded words of a text, each followed by a space.
pub(super) fn words(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 1);
    let mut word = Class::Separator;
    let mut length = 0;
    for c in fold(text).chars().chain([' ']) {
        match (word, classify(c)) {
            (_, Class::Mark) | (Class::Letter, Class::Letter) => {}
            (_, class) => {
                if length > 0 {
                    out.push(' ');
                }
                word = class;
                length = 0;
            }
        }
        if word != Class::Separator && length < WORD_CHARS_MAX {
            out.push(c);
            length += 1;
        }
    }
    out
}

/// Removes differences of case, accent and width.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let folded: String = DecomposingNormalizer::new_nfkd()
        .normalize(text)
        .chars()
        .filter(|c| c.is_ascii() || !is_optional(*c))
        // Upper case first, which merges the two sigmas and turns a sharp s into "ss".
        .flat_map(char::to_uppercase)
        .flat_map(char::to_lowercase)
        .map(base_letter)
        .collect();
    ComposingNormalizer::new_nfc().normalize(&folded).into()
}

/// Letters whose mark is part of them, so that Unicode has no decomposition. Arabic and Persian
/// keyboards also have their own forms of yeh and kaf.
fn base_letter(c: char) -> char {
    match c {
        'ł' => 'l',
        'đ' | 'ð' => 'd',
        'ø' => 'o',
        'ħ' => 'h',
        'ŧ' => 't',
        '\u{6cc}' | '\u{649}' => '\u{64a}',
        '\u{6a9}' => '\u{643}',
        _ => c,
    }
}

/// Accents, Hebrew and Arabic vowel points, and invisible characters. Other marks, such as Indic
/// vowels, distinguish words.
fn is_optional(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}' | '\u{591}'..='\u{5bd}' | '\u{5c1}'..='\u{5c2}')
        || matches!(c, '\u{64b}'..='\u{65f}')
        || CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(c)
}

fn classify(c: char) -> Class {
    if c.is_ascii_alphanumeric() {
        return Class::Letter;
    }
    match CodePointMapData::<GeneralCategory>::new().get(c) {
        // Emoji.
        GeneralCategory::OtherSymbol => Class::Unspaced,
        category if GeneralCategoryGroup::Mark.contains(category) => Class::Mark,
        _ if !c.is_alphanumeric() => Class::Separator,
        // Han, kana, Hangul and the scripts of Southeast Asia: lines may break without a space.
        _ => match CodePointMapData::<LineBreak>::new().get(c) {
            LineBreak::Ideographic
            | LineBreak::ConditionalJapaneseStarter
            | LineBreak::Nonstarter
            | LineBreak::H2
            | LineBreak::H3
            | LineBreak::ComplexContext => Class::Unspaced,
            _ => Class::Letter,
        },
    }
}

/// Longer words are mostly keys and hashes, which their start identifies. The rest is ignored.
const WORD_CHARS_MAX: usize = 32;
