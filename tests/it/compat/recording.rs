//! What a release has stored and offered, kept in `tests/fixtures/releases` so that no test must build it.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;
use tempfile::TempDir;

use super::{data_directory, offered};
use crate::support::{
    node::{Folder, copy_tree},
    release::Release,
};

/// Also keeps the recorder working until the next release needs it.
#[test]
#[ignore = "needs a release"]
fn data_that_a_release_writes_now_is_readable() {
    for release in Release::selected(..) {
        let recording = Recording::empty(release);
        offered::record(&recording);
        data_directory::record(&recording);
        // A fixture is never replaced, because its age is part of the test.
        if env::var_os("OSIER_BLESS").is_some() && !recording.fixture().exists() {
            recording.tar("-czf", &["."]);
        }
        data_directory::opens_intact(&recording);
    }
}

/// A temporary directory with a release's files.
pub(super) struct Recording {
    pub(super) release: Release,
    directory: TempDir,
}

impl Recording {
    /// Unpacks the release's fixture.
    pub(super) fn of(release: Release) -> Self {
        let recording = Self::empty(release);
        recording.tar("-xzf", &["--no-same-owner"]);
        recording
    }

    fn empty(release: Release) -> Self {
        let directory = tempfile::tempdir().expect("a folder for the recording");
        Self { release, directory }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).expect("the folder takes a file");
    }

    pub(super) fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("the recording has the file")
    }

    pub(super) fn json(&self, name: &str) -> Value {
        serde_json::from_str(&self.text(name)).expect("it is JSON")
    }

    pub(super) fn keep(&self, name: &str, source: &Path) {
        copy_tree(source, &self.path(name)).expect("both folders are ours");
    }

    /// A copy of a data directory that was kept.
    pub(super) fn folder(&self, name: &str) -> Folder {
        Folder::copy_of(&self.path(name))
    }

    fn fixture(&self) -> PathBuf {
        let name = format!("fixtures/releases/{}.tar.gz", self.release.commit());
        Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
    }

    fn tar(&self, mode: &str, args: &[&str]) {
        let mut tar = Command::new("tar");
        tar.current_dir(&self.directory)
            .arg(mode)
            .arg(self.fixture())
            .args(args);
        let output = tar.output().expect("tar starts");
        assert!(output.status.success(), "{tar:?}: {output:?}");
    }
}
