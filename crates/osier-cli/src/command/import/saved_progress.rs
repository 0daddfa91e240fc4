//! The progress of a text import, saved in `DATA/import/`.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::failure::{Failure, Result};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedProgress {
    /// The line of the last durable text, and its index within that line.
    pub(super) lines: u64,
    #[serde(default)]
    pub(super) item: u64,
    /// Bytes imported so far. An input that is now shorter is a different one.
    pub(super) bytes: u64,
    pub(super) anchor: Anchor,
}

/// The point in the log up to which the progress accounts for the node's own entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Anchor {
    pub(super) position: String,
    pub(super) own_seq: u64,
}

/// Holds the progress of one input file and one topic.
#[derive(Debug)]
pub(super) struct ProgressFile {
    path: PathBuf,
    input: String,
    input_bytes: u64,
}

#[derive(Serialize, Deserialize)]
struct FileContents {
    /// Tells apart inputs whose paths have the same hash.
    file: String,
    #[serde(flatten)]
    progress: SavedProgress,
}

impl ProgressFile {
    pub(super) fn new(data_dir: &Path, topic: &str, input: &Path, input_bytes: u64) -> Self {
        let absolute = path::absolute(input);
        let input = absolute.as_deref().unwrap_or(input).display().to_string();
        let path = data_dir.join(format!("import/{topic:.16}-{:016x}.json", fnv1a(&input)));
        Self {
            path,
            input,
            input_bytes,
        }
    }

    pub(super) fn load(&self) -> Option<SavedProgress> {
        let FileContents { file, progress } =
            serde_json::from_slice(&fs::read(&self.path).ok()?).ok()?;
        (file == self.input && progress.bytes <= self.input_bytes).then_some(progress)
    }

    pub(super) fn save(&self, progress: &SavedProgress) -> Result {
        let mut saved = FileContents {
            file: self.input.clone(),
            progress: progress.clone(),
        };
        // A compressed file yields more bytes than it has.
        saved.progress.bytes = progress.bytes.min(self.input_bytes);
        let temporary = self.path.with_extension("new");
        fs::create_dir_all(self.path.with_file_name(""))
            .and_then(|()| fs::write(&temporary, serde_json::to_vec(&saved)?))
            .and_then(|()| fs::rename(&temporary, &self.path))
            .map_err(|error| self.failure(&error))
    }

    pub(super) fn remove(&self) -> Result {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.failure(&error)),
            _ => Ok(()),
        }
    }

    fn failure(&self, error: &io::Error) -> Failure {
        let path = self.path.display();
        Failure::other(format!("cannot save the import's progress in {path}")).because(error)
    }
}

pub(super) fn fnv1a(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_progress_applies_unless_the_input_shrank() {
        let dir = tempfile::tempdir().unwrap();
        let file = |size| ProgressFile::new(dir.path(), "aabb", Path::new("/f.jsonl"), size);
        assert_eq!(file(100).load(), None);
        let anchor = Anchor {
            position: "7".into(),
            own_seq: 4,
        };
        let progress = SavedProgress {
            lines: 3,
            item: 0,
            bytes: 50,
            anchor,
        };
        file(100).save(&progress).unwrap();
        assert_eq!(file(100).load().as_ref(), Some(&progress));
        assert_eq!(file(49).load(), None);

        let released =
            r#"{"file":"/f.jsonl","lines":3,"bytes":50,"anchor":{"position":"7","own_seq":4}}"#;
        fs::write(file(100).path, released).unwrap();
        assert_eq!(file(100).load(), Some(progress));

        file(100).remove().unwrap();
        file(100).remove().unwrap();
        assert_eq!(file(100).load(), None);
    }
}
