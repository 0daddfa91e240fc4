//! Turns the errors of `object_store` into ours.

use std::{error::Error, iter};

use crate::{error::BucketError, location::Location};

impl BucketError {
    /// A client could not be built. reqwest says only "builder error", and leaves the reason to its source.
    pub(super) fn of_client(location: &Location, error: &object_store::Error) -> Self {
        let text = format!("cannot use {location}: {error}");
        let cause = root_cause(error);
        if text.contains(&cause) {
            return Self::Invalid(text);
        }
        Self::Invalid(format!("{text}: {cause}"))
    }

    pub(crate) fn of_request(object: &str, error: &object_store::Error) -> Self {
        use object_store::Error as E;
        let cause = root_cause(error);
        match error {
            E::NotFound { .. } => Self::Missing(object.to_owned()),
            E::AlreadyExists { .. } | E::Precondition { .. } => Self::Conflict,
            E::PermissionDenied { .. } | E::Unauthenticated { .. } => Self::Denied(cause),
            // S3 reports the first with status 400, and a refused listing has no kind of its own.
            _ if cause.contains("ExpiredToken") || cause.starts_with("AccessDenied") => {
                Self::Denied(cause)
            }
            _ => Self::Unreachable(cause),
        }
    }
}

/// Whether the client or the service lacks a feature of the request. S3 says so with status 501.
pub(super) fn is_not_implemented(error: &object_store::Error) -> bool {
    let cause = root_cause(error);
    matches!(error, object_store::Error::NotImplemented { .. })
        || cause.starts_with("NotImplemented")
        || cause.contains("501 Not Implemented")
}

/// The innermost cause as one line. It may quote a stranger's server.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    let root = iter::successors(Some(error), |&error| error.source()).last();
    let text = root.unwrap_or(error).to_string();
    let element = |name: &str| text.split_once(name)?.1.split('<').next();
    let line = match (element("<Code>"), element("<Message>")) {
        (Some(code), Some(message)) => format!("{code} ({message})"),
        _ => text.clone(),
    };
    let printable = |c: char| if c.is_ascii_graphic() { c } else { ' ' };
    let line = line.trim_end_matches([':', ' ']);
    line.chars().map(printable).take(200).collect()
}
