//! The data directory: key, store, API token and run file.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    net::SocketAddr,
    path::{Path, PathBuf},
};

use osier_core::{NodeId, NodeSecret};
use osier_fs::Exposure;
use osier_store::{Compacted, Comparison, Restored};
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};

/// Read limit for key, token and run file.
const SMALL_FILE_BYTES_MAX: u64 = 64 * 1024;

/// The permission bits of users outside a file's group.
const OTHERS: u32 = 0o007;

const REPLACED_STORE_PREFIX: &str = "store.redb.before-restore-";

/// What a node or its daemon replaces or deletes in the data directory, whatever it finds there.
const OVERWRITTEN: [&str; 7] = [
    "p2p.port",
    "relay.port",
    "restored-without-key",
    "run.json",
    "run.json.new",
    "search-index",
    "store.redb.wal",
];

/// A node's data directory, and what can be done with it while the node is closed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    dir: PathBuf,
}

/// What a running node writes to `run.json` once it listens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct RunFile {
    /// The process id.
    pub pid: u32,
    /// The node id.
    pub node: NodeId,
    /// Where other nodes reach it.
    pub addresses: Vec<String>,
    /// The bound peer-to-peer address.
    pub p2p: Option<SocketAddr>,
    /// Where its local API listens.
    pub api: Option<SocketAddr>,
    /// Where its relay listens.
    pub relay: Option<SocketAddr>,
}

impl Home {
    /// The directory at `dir`, which need not exist yet.
    pub fn at(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into() }
    }

    /// The directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The node's secret key: 64 hex digits, readable by its owner only.
    pub fn key_path(&self) -> PathBuf {
        self.dir.join("key")
    }

    /// The store.
    pub fn store_path(&self) -> PathBuf {
        self.dir.join("store.redb")
    }

    /// The token of the local API, readable by its owner only.
    #[doc(hidden)]
    pub fn token_path(&self) -> PathBuf {
        self.dir.join("api.token")
    }

    /// The [`RunFile`].
    #[doc(hidden)]
    pub fn run_path(&self) -> PathBuf {
        self.dir.join("run.json")
    }

    /// Whether a node was ever started here.
    pub fn is_initialised(&self) -> bool {
        self.key_path().exists() || self.public_key_path().exists()
    }

    /// The stores that restores have replaced, without their write-ahead logs. For the command line's advice.
    #[doc(hidden)]
    pub fn replaced_stores(&self) -> Vec<PathBuf> {
        let mut stores = Vec::new();
        for file in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let name = file.file_name();
            let name = name.to_string_lossy();
            let number = name.strip_prefix(REPLACED_STORE_PREFIX);
            if number.is_some_and(|number| number.parse::<u32>().is_ok()) {
                stores.push(file.path());
            }
        }
        stores.sort();
        stores
    }

    /// Whether a node may destroy a file that is put at `path`, which need not exist.
    pub(crate) fn overwrites(&self, path: &Path) -> bool {
        let is_overwritten = || {
            let path = std::path::absolute(path).ok()?;
            let path = path.parent()?.canonicalize().ok()?.join(path.file_name()?);
            let inside = path.strip_prefix(self.dir.canonicalize().ok()?).ok()?;
            // A restore keeps the old store's write-ahead log beside that store.
            let is_kept_log = inside.to_string_lossy().starts_with(REPLACED_STORE_PREFIX)
                && inside.extension() == Some("wal".as_ref());
            Some(is_kept_log || OVERWRITTEN.iter().any(|name| inside.starts_with(name)))
        };
        is_overwritten().unwrap_or(false)
    }

    /// Creates the directory for its owner only, unless it exists.
    pub(crate) fn create(&self) -> Result<()> {
        osier_fs::create_private_dir(&self.dir)
            .map_err(|cause| Error::file("make the data directory", &self.dir, cause))
    }

    /// Reads the node's key, generating it on first use.
    pub(crate) fn key(&self, fresh: impl FnOnce() -> Result<NodeSecret>) -> Result<NodeSecret> {
        let path = self.key_path();
        let is_empty = fs::metadata(&path).is_ok_and(|found| found.len() == 0);
        // The key is written before the store, so a store proves that there was one.
        let had_key = self.store_path().exists() && !self.keyless_restore_path().exists();
        let key_is_elsewhere = self.public_key_path().exists();
        if (is_empty || !path.exists()) && (had_key || key_is_elsewhere) {
            return Err(Error::KeyMissing { path });
        }
        // An empty file is left by a crash during creation, so that key was never used.
        if is_empty {
            fs::remove_file(&path).map_err(|cause| Error::file("replace", &path, cause))?;
        }
        if !path.exists() {
            let secret = fresh()?;
            let text = data_encoding::HEXLOWER.encode(secret.to_bytes().as_slice());
            write_private(&path, text.as_bytes())?;
        }
        let secret = parse_key(&path, &read_private(&path)?)?;
        // Usually there is no such file.
        let _ = fs::remove_file(self.keyless_restore_path());
        Ok(secret)
    }

    /// Gives the directory this key, unless it has another.
    pub(crate) fn adopt_key(&self, secret: &NodeSecret) -> Result<()> {
        self.create()?;
        if self.key(|| Ok(secret.clone()))?.node_id() == secret.node_id() {
            return Ok(());
        }
        Err(Error::OtherKey {
            path: self.key_path(),
        })
    }

    /// Checks that a key which the application keeps is this directory's, without storing it.
    pub(crate) fn check_supplied_key(&self, node: NodeId) -> Result<()> {
        if self.key_path().exists() {
            let path = self.key_path();
            if parse_key(&path, &read_private(&path)?)?.node_id() != node {
                return Err(Error::OtherKey { path });
            }
        }
        let path = self.public_key_path();
        match read_small(&path) {
            Ok(known) if known.trim() == node.to_string() => Ok(()),
            // The file is empty after a crash during its creation, before there was a store.
            Ok(known) if !known.is_empty() => Err(Error::OtherKey { path }),
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
                Err(Error::file("read", &path, cause))
            }
            _ => write_durably(&path, node.to_string().as_bytes())
                .map_err(|cause| Error::file("write", &path, cause)),
        }
    }

    /// `None` if the directory has no usable key.
    fn node(&self) -> Option<NodeId> {
        match read_key_copy(&self.key_path()) {
            Ok(secret) => Some(secret.node_id()),
            Err(_) => read_small(&self.public_key_path())
                .ok()?
                .trim()
                .parse()
                .ok(),
        }
    }

    /// Holds the node's id if the application keeps the key, so that another key is noticed.
    fn public_key_path(&self) -> PathBuf {
        self.dir.join("key.pub")
    }

    /// Marks a store that was restored without a key, and so may be given a new one.
    fn keyless_restore_path(&self) -> PathBuf {
        self.dir.join("restored-without-key")
    }

    /// Writes a new token for the local API, in place of the last one.
    ///
    /// # Errors
    /// If the file cannot be written.
    #[doc(hidden)]
    pub fn write_token(&self, token: &str) -> Result<()> {
        let path = self.token_path();
        match fs::remove_file(&path) {
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
                Err(Error::file("replace", &path, cause))
            }
            _ => write_private(&path, token.as_bytes()),
        }
    }

    /// The token of the local API.
    ///
    /// # Errors
    /// If there is none, or others can read it.
    #[doc(hidden)]
    pub fn read_token(&self) -> Result<String> {
        Ok(read_private(&self.token_path())?.trim().to_owned())
    }

    /// Replaces the run file atomically.
    ///
    /// # Errors
    /// If the file cannot be written.
    #[doc(hidden)]
    pub fn write_run(&self, run: &RunFile) -> Result<()> {
        let path = self.run_path();
        let fresh = self.dir.join("run.json.new");
        let text = serde_json::to_vec_pretty(run).expect("a run file has only text and numbers");
        fs::write(&fresh, text)
            .and_then(|()| fs::rename(&fresh, &path))
            .map_err(|cause| Error::file("write", &path, cause))
    }

    /// Reads the run file, which may be stale. `None` if it is missing or invalid.
    #[doc(hidden)]
    pub fn read_run(&self) -> Option<RunFile> {
        let text = read_small(&self.run_path()).ok()?;
        serde_json::from_str(&text).ok()
    }

    /// Installs a backup as this directory's store. With `replace`, an existing store is moved
    /// aside. A backup does not contain the node's key: unless it is copied back before the next
    /// start, the node gets a new identity.
    ///
    /// # Errors
    /// If the backup is invalid or too new, the existing store is in use or may not be replaced, or
    /// the disk fails. Nothing changes in that case.
    pub fn restore(&self, backup: &Path, replace: bool) -> Result<Restored> {
        Ok(self.restore_and_compare(backup, replace)?.0)
    }

    /// Also compares the replaced store with the backup. For the command line's advice.
    ///
    /// # Errors
    /// As [`Home::restore`].
    #[doc(hidden)]
    pub fn restore_and_compare(
        &self,
        backup: &Path,
        replace: bool,
    ) -> Result<(Restored, Comparison)> {
        self.create()?;
        let restored = osier_store::restore(backup, &self.store_path(), replace, self.node())?;
        if !self.key_path().exists() {
            let mark = self.keyless_restore_path();
            fs::write(&mark, "").map_err(|cause| Error::file("write", &mark, cause))?;
        }
        Ok(restored)
    }

    /// Gives the store's free pages back to the file system.
    ///
    /// # Errors
    /// If the store is missing, in use or damaged, or the disk fails.
    pub fn compact(&self) -> Result<Compacted> {
        Ok(osier_store::compact(&self.store_path())?)
    }

    /// Removes the run file.
    #[doc(hidden)]
    pub fn remove_run(&self) {
        // A node that cannot remove it leaves a stale one, which readers must expect anyway.
        drop(fs::remove_file(self.run_path()));
    }
}

/// Reads a key from outside a data directory, where any permissions are accepted.
pub(crate) fn read_key_copy(path: &Path) -> Result<NodeSecret> {
    let text = read_small(path).map_err(|cause| Error::file("read", path, cause))?;
    parse_key(path, &text)
}

fn parse_key(path: &Path, text: &str) -> Result<NodeSecret> {
    let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(text.trim().as_bytes());
    let bytes: Option<[u8; 32]> = bytes.ok().and_then(|bytes| bytes.try_into().ok());
    let bytes = bytes.ok_or_else(|| Error::KeyInvalid { path: path.into() })?;
    Ok(NodeSecret::from_bytes(&bytes))
}

fn read_small(path: &Path) -> io::Result<String> {
    let mut text = String::new();
    let mut file = File::open(path)?.take(SMALL_FILE_BYTES_MAX);
    file.read_to_string(&mut text)?;
    Ok(text)
}

fn write_durably(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(content)?;
    file.sync_all()?;
    osier_fs::sync_parent(path)
}

/// Creates a new file that only its owner can read.
fn write_private(path: &Path, content: &[u8]) -> Result<()> {
    let written = osier_fs::create_private_file(path).and_then(|mut file| {
        file.write_all(content)?;
        file.sync_all()
    });
    written.map_err(|cause| Error::file("write", path, cause))
}

/// Reads a file, unless other users have access to it.
fn read_private(path: &Path) -> Result<String> {
    let unreadable = |cause| Error::file("read", path, cause);
    match osier_fs::exposure(path).map_err(unreadable)? {
        None => read_small(path).map_err(unreadable),
        // Kubernetes gives the pod's group access to a volume's files at every mount.
        Some(Exposure::Mode(mode))
            if mode & OTHERS == 0 && osier_fs::make_private(path).is_ok() =>
        {
            let path_text = path.display();
            let mode = format!("{mode:o}");
            tracing::warn!(path = %path_text, mode, "its group had access; the mode is 600 now");
            read_small(path).map_err(unreadable)
        }
        Some(Exposure::Mode(mode)) => Err(Error::TooOpen {
            path: path.to_owned(),
            mode,
        }),
        Some(Exposure::AccessList) => Err(Error::OpenToAllUsers {
            path: path.to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn home() -> (tempfile::TempDir, Home) {
        let dir = tempfile::tempdir().unwrap();
        let home = Home::at(dir.path().join("node"));
        home.create().unwrap();
        (dir, home)
    }

    #[expect(clippy::unnecessary_wraps, reason = "stands in for what can fail")]
    fn fresh() -> Result<NodeSecret> {
        Ok(NodeSecret::from_bytes(&[7; 32]))
    }

    #[test]
    fn the_key_is_made_once_and_kept() {
        let (_dir, home) = home();
        let made = home.key(fresh).unwrap().node_id();
        let other = || Ok(NodeSecret::from_bytes(&[8; 32]));
        assert_eq!(home.key(other).unwrap().node_id(), made);
    }

    #[test]
    fn a_key_that_a_crash_left_empty_is_made_again() {
        let (_dir, home) = home();
        write_private(&home.key_path(), b"").unwrap();
        let made = home.key(fresh).unwrap().node_id();
        assert_eq!(made, fresh().unwrap().node_id());
    }

    #[cfg(unix)]
    #[test]
    fn a_key_that_others_can_read_is_refused() {
        use std::os::unix::fs::PermissionsExt;
        let (_dir, home) = home();
        home.key(fresh).unwrap();
        fs::set_permissions(home.key_path(), fs::Permissions::from_mode(0o644)).unwrap();
        let error = home.key(fresh).unwrap_err();
        assert_matches!(error, Error::TooOpen { mode: 0o644, .. });
        assert!(error.to_string().contains("chmod 600"));
    }

    #[cfg(unix)]
    #[test]
    fn a_key_that_only_its_group_can_read_is_made_private() {
        use std::os::unix::fs::PermissionsExt;
        let (_dir, home) = home();
        home.key(fresh).unwrap();
        fs::set_permissions(home.key_path(), fs::Permissions::from_mode(0o660)).unwrap();
        home.key(|| unreachable!()).unwrap();
        assert_eq!(osier_fs::exposure(&home.key_path()).unwrap(), None);
    }

    #[test]
    fn a_store_without_its_key_gets_no_new_identity() {
        let (_dir, home) = home();
        fs::write(home.store_path(), "history").unwrap();
        assert_matches!(home.key(fresh), Err(Error::KeyMissing { .. }));
        assert!(!home.key_path().exists());
        write_private(&home.key_path(), b"").unwrap();
        assert_matches!(home.key(fresh), Err(Error::KeyMissing { .. }));
        fs::write(home.key_path(), "07".repeat(32) + "\n").unwrap();
        home.key(|| unreachable!()).unwrap();
    }

    #[test]
    fn a_key_of_other_bytes_is_refused() {
        let (_dir, home) = home();
        write_private(&home.key_path(), b"not a key").unwrap();
        assert_matches!(home.key(fresh), Err(Error::KeyInvalid { .. }));
    }

    #[test]
    fn a_run_file_round_trips_and_junk_is_ignored() {
        let (_dir, home) = home();
        assert_eq!(home.read_run(), None);
        let run = RunFile {
            pid: 1,
            node: fresh().unwrap().node_id(),
            addresses: vec!["127.0.0.1:1".into()],
            p2p: None,
            api: Some("127.0.0.1:2".parse().unwrap()),
            relay: None,
        };
        home.write_run(&run).unwrap();
        assert_eq!(home.read_run(), Some(run));
        fs::write(home.run_path(), "{").unwrap();
        assert_eq!(home.read_run(), None);
    }
}
