//! The error type of all commands: what failed, why, and what to do about it.

use std::fmt;

use osier::Fault;
use osier_daemon::{DaemonError, advice, config::ConfigError};

use crate::exit::Exit;

pub(crate) type Result<T = (), E = Failure> = std::result::Result<T, E>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    message: String,
    hint: String,
    /// A line of its own, after the paragraph.
    note: Option<String>,
}

impl Failure {
    /// `message` is a lowercase sentence without a full stop.
    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self {
            exit,
            message: message.into(),
            hint: String::new(),
            note: None,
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
        self
    }

    #[must_use]
    pub(crate) fn with_note(mut self, note: Option<String>) -> Self {
        self.note = note;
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
        Self::new(exit, error.to_string()).hint(advice::for_error(&error))
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        DaemonError::from(error).into()
    }
}

impl From<DaemonError> for Failure {
    fn from(error: DaemonError) -> Self {
        let exit = match error {
            DaemonError::Node(error) => return error.into(),
            DaemonError::Config(_) | DaemonError::TopicNotServed { .. } => Exit::Usage,
            DaemonError::NoTopic { .. } => Exit::NotFound,
            DaemonError::EventIndex(_) => Exit::Store,
            DaemonError::RelayKey { .. }
            | DaemonError::GatedKinds { .. }
            | DaemonError::Relay(_)
            | DaemonError::IrohRelay { .. }
            | DaemonError::Members(_)
            | DaemonError::Api(_)
            | DaemonError::Stopped { .. } => Exit::Failure,
        };
        Self::new(exit, error.to_string()).hint(error.hint())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&osier_api::paragraph(&self.message, &self.hint))?;
        self.note.iter().try_for_each(|note| write!(f, "\n{note}"))
    }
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
    fn a_failure_reads_as_one_paragraph() {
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
