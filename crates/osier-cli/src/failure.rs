//! The error type of all commands: what failed, why, and what to do about it.

use std::fmt;

use osier::Fault;

use crate::exit::Exit;

pub(crate) type Result<T = (), E = Failure> = std::result::Result<T, E>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    message: String,
    hint: String,
}

impl Failure {
    /// `message` is a lowercase sentence without a full stop.
    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self {
            exit,
            message: message.into(),
            hint: String::new(),
        }
    }

    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, message)
    }

    pub(crate) fn other(message: impl Into<String>) -> Self {
        Self::new(Exit::Failure, message)
    }

    #[must_use]
    pub(crate) fn because(mut self, cause: impl fmt::Display) -> Self {
        self.message = format!("{}: {cause}", self.message);
        self
    }

    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        // The node's hints are lowercase fragments, but here they start a sentence.
        if let Some(first) = self.hint.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        self
    }
}

impl From<osier::Error> for Failure {
    fn from(error: osier::Error) -> Self {
        let exit = match error.fault() {
            _ if error.is_store() => Exit::Store,
            _ if error.is_recovering() => Exit::Incomplete,
            Fault::Caller => Exit::Usage,
            Fault::Unknown => Exit::NotFound,
            Fault::Busy | Fault::Local => Exit::Failure,
        };
        Self::new(exit, error.to_string()).hint(error.hint())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}.",
            without_secrets(&self.message).trim_end_matches('.')
        )?;
        match self.hint.trim_end_matches('.') {
            "" => Ok(()),
            question if question.ends_with('?') => write!(f, " {question}"),
            hint => write!(f, " {hint}."),
        }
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
        rest = rest[at..].trim_start_matches(|it: char| it.is_ascii_alphanumeric());
    }
    shown + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_key_is_not_repeated() {
        let failure = Failure::usage(r#"relay.admins is ["nsec1qqqsyqcy", "NSEC1QQQ", "é"]"#);
        assert_eq!(
            failure.to_string(),
            r#"relay.admins is ["nsec1...", "nsec1...", "é"]."#
        );
    }

    #[test]
    fn reads_as_one_paragraph() {
        let failure = Failure::new(Exit::NotFound, "cannot read notes.jsonl")
            .because("no such file")
            .hint("Check the path");
        assert_eq!(
            failure.to_string(),
            "cannot read notes.jsonl: no such file. Check the path."
        );
        assert_eq!(Failure::other("it broke").to_string(), "it broke.");
        let failure = Failure::other("it broke").hint("look at it");
        assert_eq!(failure.to_string(), "it broke. Look at it.");
    }
}
