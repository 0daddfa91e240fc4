//! Turns the errors of `object_store` into ours.

use std::{error::Error, iter};

use crate::error::BucketError;

impl BucketError {
    pub(crate) fn of_request(object: &str, error: &object_store::Error) -> Self {
        use object_store::Error as E;
        let cause = root_cause(error);
        match error {
            E::NotFound { .. } => Self::Missing(object.to_owned()),
            E::AlreadyExists { .. } | E::Precondition { .. } => Self::Conflict,
            E::PermissionDenied { .. } | E::Unauthenticated { .. } => Self::Denied(cause),
            // S3 reports this with status 400.
            _ if cause.contains("ExpiredToken") => Self::Denied(cause),
            _ => Self::Unreachable(cause),
        }
    }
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
