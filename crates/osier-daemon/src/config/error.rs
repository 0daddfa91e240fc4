//! An invalid setting.

use std::fmt::Display;

pub(super) type Result<T = (), E = ConfigError> = std::result::Result<T, E>;

/// Says which setting is wrong, where its value comes from, and why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ConfigError {
    message: String,
    hint: String,
}

impl ConfigError {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: String::new(),
        }
    }

    pub(super) fn because(mut self, cause: impl Display) -> Self {
        self.message = format!("{}: {cause}", self.message);
        self
    }

    pub(super) fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }

    /// What to do next. May be empty.
    pub fn hint(&self) -> &str {
        &self.hint
    }
}
