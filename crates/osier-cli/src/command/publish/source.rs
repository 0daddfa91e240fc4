//! Decides whether the argument of `osier publish` is text or a file name.

use std::{
    fmt,
    io::{self, Cursor, Read},
    path::Path,
};

use super::open_file;
use crate::{
    args::PublishArgs,
    failure::{Failure, Result},
};

const TEXT_HINT: &str = "To publish the argument itself, put --text before it";

/// These mark a file name even if it contains spaces.
const COMMON_EXTENSIONS: [&str; 10] = [
    "txt", "md", "json", "jsonl", "csv", "log", "pdf", "png", "jpg", "zip",
];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum InputSource<'a> {
    Stdin,
    File(&'a Path),
    Text(&'a str),
}

impl<'a> InputSource<'a> {
    pub(super) fn choose(args: &'a PublishArgs) -> Result<Self> {
        let Some(path) = &args.input else {
            return Ok(args.text.as_deref().map_or(Self::Stdin, Self::Text));
        };
        match path.to_str() {
            Some("-") => Ok(Self::Stdin),
            _ if path.is_dir() => {
                Err(Failure::usage(format!("{} is a directory", path.display())).hint(TEXT_HINT))
            }
            _ if args.lines || path.symlink_metadata().is_ok() => Ok(Self::File(path)),
            Some(text) if !looks_like_file_name(text) => Ok(Self::Text(text)),
            // Entries cannot be taken back, so a mistyped name must fail rather than be published.
            _ => Ok(Self::File(path)),
        }
    }

    pub(super) fn open(&self) -> Result<Box<dyn Read>> {
        Ok(match *self {
            Self::Stdin => Box::new(io::stdin()),
            Self::File(path) => {
                Box::new(open_file(path).map_err(|failure| failure.hint(TEXT_HINT))?)
            }
            Self::Text(text) => Box::new(Cursor::new(text.to_owned())),
        })
    }
}

impl fmt::Display for InputSource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stdin => f.write_str("standard input"),
            Self::File(path) => write!(f, "the file {}", path.display()),
            Self::Text(_) => f.write_str("the text given"),
        }
    }
}

fn looks_like_file_name(text: &str) -> bool {
    if text.contains("://") || text.starts_with(['{', '[']) {
        return false;
    }
    let extension = text
        .rsplit_once('.')
        .map_or("", |(_, extension)| extension)
        .to_lowercase();
    if text.contains(char::is_whitespace) {
        let is_rooted = ["/", "./", "../", "~/"]
            .iter()
            .any(|prefix| text.starts_with(prefix));
        return is_rooted || COMMON_EXTENSIONS.contains(&extension.as_str());
    }
    let has_extension = extension.chars().all(|c| c.is_ascii_alphanumeric())
        && extension.contains(char::is_alphabetic);
    has_extension || text.contains('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_told_from_text() {
        for name in ["notes.txt", "a.7z", "out/log", "My Notes.TXT", "./my notes"] {
            assert!(looks_like_file_name(name), "{name}");
        }
        for text in [
            "hello",
            "Done.",
            "3.14",
            "this and/or that",
            "see example.com",
            "https://example.com/a.pdf",
            r#"{"path":"a/b"}"#,
        ] {
            assert!(!looks_like_file_name(text), "{text}");
        }
    }
}
