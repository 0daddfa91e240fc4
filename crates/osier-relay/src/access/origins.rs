//! The web pages that may use the relay (`ACC-7`).

use std::str::FromStr;

use hyper::{HeaderMap, Uri, header::ORIGIN};

/// A scheme and a host, with a port unless it is the scheme's own: as browsers send it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin(String);

#[derive(Debug, thiserror::Error)]
#[error("expected origins such as https://chat.example or http://localhost:5173, without a path")]
pub struct NotAnOrigin;

impl FromStr for Origin {
    type Err = NotAnOrigin;

    fn from_str(text: &str) -> Result<Self, NotAnOrigin> {
        let uri: Uri = text.to_ascii_lowercase().parse().map_err(|_| NotAnOrigin)?;
        let (Some(scheme), Some(host), "/", None) =
            (uri.scheme_str(), uri.host(), uri.path(), uri.query())
        else {
            return Err(NotAnOrigin);
        };
        if host.contains('*') {
            return Err(NotAnOrigin);
        }
        Ok(Self(match (scheme, uri.port_u16()) {
            (_, None) | ("http", Some(80)) | ("https", Some(443)) => format!("{scheme}://{host}"),
            (_, Some(port)) => format!("{scheme}://{host}:{port}"),
        }))
    }
}

/// An empty list allows all. Programs other than browsers send no origin, and are always allowed.
pub(crate) fn allows(allowed: &[Origin], headers: &HeaderMap) -> bool {
    let mut origins = headers.get_all(ORIGIN).into_iter();
    allowed.is_empty()
        || origins.all(|origin| {
            allowed
                .iter()
                .any(|own| own.0.as_bytes() == origin.as_bytes())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// ACC-7.
    #[test]
    fn origins_are_written_as_browsers_send_them() {
        for (text, sent) in [
            ("https://Chat.Example/", "https://chat.example"),
            ("https://chat.example:443", "https://chat.example"),
            ("http://[::1]:5173", "http://[::1]:5173"),
            ("capacitor://localhost", "capacitor://localhost"),
        ] {
            assert_eq!(text.parse::<Origin>().unwrap().0, sent);
        }
        for text in [
            "",
            "*",
            "null",
            "chat.example",
            "https://chat.example/app",
            "https://*.example",
        ] {
            assert!(text.parse::<Origin>().is_err(), "{text}");
        }
    }
}
