//! Errors as people read them.

/// Joins what failed and what to do into sentences. Both are lowercase fragments.
pub fn paragraph(message: &str, hint: &str) -> String {
    let message = without_secrets(message);
    let message = message.trim_end_matches('.');
    let mut hint = hint.trim_end_matches('.').to_owned();
    if let Some(first) = hint.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    if hint.is_empty() {
        format!("{message}.")
    } else if hint.ends_with('?') {
        format!("{message}. {hint}")
    } else {
        format!("{message}. {hint}.")
    }
}

/// Errors quote what was typed, and are pasted into reports. A Nostr secret key must not be.
fn without_secrets(text: &str) -> String {
    const PREFIX: &str = "nsec1";
    let mut shown = String::new();
    let mut rest = text;
    while let Some(at) = rest.to_ascii_lowercase().find(PREFIX) {
        shown.push_str(&rest[..at]);
        shown.push_str("nsec1...");
        rest = rest[at..].trim_start_matches(|next: char| next.is_ascii_alphanumeric());
    }
    shown + rest
}
