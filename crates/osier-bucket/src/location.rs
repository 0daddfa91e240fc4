//! Bucket URLs.

use std::{fmt, str::FromStr};

use osier_core::Timestamp;
use url::Url;

use crate::{
    bucket::is_prefix,
    error::{BucketError, Result},
};

/// A normalised URL. It holds no credentials, because tickets and logs show it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location(pub(crate) Url);

/// An object in a listing.
#[derive(Debug, Clone)]
pub(crate) struct Listed {
    pub(crate) name: String,
    pub(crate) bytes: u64,
    /// By the service's clock.
    pub(crate) modified: Timestamp,
}

impl Location {
    pub fn is_directory(&self) -> bool {
        self.0.scheme() == "file"
    }

    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Whether a stranger may have this node read it, anonymously (`BKT-6`). Plain HTTP is
    /// excluded, since that is what a machine's internal services speak.
    pub fn is_public(&self) -> bool {
        !matches!(self.0.scheme(), "file" | "http")
    }

    /// Whether `other` is this location or lies below it.
    pub fn contains(&self, other: &Self) -> bool {
        let prefix = self.as_str().strip_suffix('/').unwrap_or(self.as_str());
        let rest = other.as_str().strip_prefix(prefix);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

impl FromStr for Location {
    type Err = BucketError;

    /// Text without a scheme is a directory.
    fn from_str(text: &str) -> Result<Self> {
        let invalid = |why: &str| BucketError::Invalid(format!("invalid bucket URL: {why}"));
        let parsed = if text.contains("://") {
            Url::parse(text)
        } else {
            let url = directory_url(text).map_err(invalid)?;
            // Parsing resolves `..`.
            Url::parse(url.as_str())
        };
        let mut url = parsed.map_err(|error| invalid(&error.to_string()))?;
        // A bucket's name becomes part of a request's host or path.
        let is_name = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name
                    .bytes()
                    .all(|c| c.is_ascii_alphanumeric() || b"-._".contains(&c))
        };
        let has_name = url.host_str().is_some_and(is_name);
        match url.scheme() {
            "s3" | "gs" | "az" if has_name && url.port().is_none() => {}
            "http" | "https" if has_name || matches!(url.host(), Some(url::Host::Ipv6(_))) => {}
            "file" if url.host().is_none() => {}
            _ => {
                return Err(invalid(
                    "expected s3://BUCKET/PREFIX, gs://, az://, https:// or a directory",
                ));
            }
        }
        if url.authority().contains('@') || url.query().is_some() || url.fragment().is_some() {
            return Err(invalid("credentials and options belong in the environment"));
        }
        let path = url.path().trim_end_matches('/').to_owned();
        let is_plain = |c: u8| c.is_ascii_alphanumeric() || b"/%-._~+=,:@".contains(&c);
        if !is_prefix(&path) || url.has_host() && !path.bytes().all(is_plain) {
            return Err(invalid("its path has an empty part or a special character"));
        }
        url.set_path(&path);
        Ok(Self(url))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(not(target_family = "wasm"))]
fn directory_url(text: &str) -> Result<Url, &'static str> {
    let path = std::path::absolute(text).map_err(|_| "it is empty")?;
    Url::from_file_path(path).map_err(|()| "it is not a path")
}

#[cfg(target_family = "wasm")]
fn directory_url(_: &str) -> Result<Url, &'static str> {
    Err("a browser has no directories")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Location {
        text.parse().unwrap()
    }

    /// BKT-6.
    #[test]
    fn a_url_cannot_leave_an_allowed_prefix() {
        for (allowed, url, is_inside) in [
            ("s3://ours/", "s3://ours", true),
            ("s3://ours", "s3://ours/osier", true),
            ("s3://ours", "s3://ours-too", false),
            ("s3://ours/a", "s3://ours/a/%2e%2e/b", false),
            ("http://a.example", "http://a.example.test", false),
            ("/srv/a", "file:///srv/a/b/", true),
            ("/srv/a", "/srv/a/../b", false),
        ] {
            assert_eq!(at(allowed).contains(&at(url)), is_inside, "{url}");
        }
        assert!(!at("/srv").is_public() && !at("HTTP://a.example").is_public());
    }

    #[test]
    fn secrets_and_odd_names_are_refused() {
        for url in [
            "",
            "s3://",
            "s3://../a",
            "s3://key:hunter2@ours",
            "s3://ours:9000",
            "ftp://a.example",
            "https://a.example/?sig=hunter2",
            "https://a{b.example",
            "file:///srv/a/..%2Fb",
        ] {
            let error = url.parse::<Location>().expect_err(url);
            assert!(!error.to_string().contains("hunter2"));
        }
    }
}
