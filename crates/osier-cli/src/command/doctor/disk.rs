//! Checks of the data directory: write access, free space and permissions.

use std::path::Path;

use osier::Home;
use osier_daemon::config::RELAY_KEY_FILE;

use super::{Check, CheckResult, CheckStatus};

/// The store grows by doubling, so it needs generous headroom.
const FREE_BYTES_MIN: u64 = 1024 * 1024 * 1024;

pub(super) fn directory(dir: &Path) -> CheckResult {
    let check = Check("data directory");
    let seen = dir.display().to_string();
    match tempfile::tempfile_in(existing_ancestor(dir)) {
        Ok(_) if dir.exists() => check.ok(seen),
        Ok(_) => check.ok(format!("{seen} (created on first start)")),
        Err(error) => {
            let hint = "make it writable for this user, or choose another with --data-dir";
            check.report(CheckStatus::Bad, format!("{seen}: {error}"), hint)
        }
    }
}

fn existing_ancestor(dir: &Path) -> &Path {
    dir.ancestors()
        .find(|ancestor| ancestor.exists())
        .unwrap_or(Path::new("."))
}

pub(super) fn space(dir: &Path) -> CheckResult {
    let check = Check("disk");
    let Some(free) = osier_fs::free_bytes(existing_ancestor(dir)) else {
        return check.ok("free space unknown");
    };
    let seen = format!("{} MiB free", free / (1024 * 1024));
    if free >= FREE_BYTES_MIN {
        return check.ok(seen);
    }
    let hint = "free some space, because below 128 MiB the node accepts no entries";
    check.report(CheckStatus::Warn, seen, hint)
}

/// Keys, token and store must not be readable by others.
pub(super) fn secrets(dir: &Path) -> CheckResult {
    let check = Check("secrets");
    let home = Home::at(dir);
    if !home.is_initialised() && home.store_path().exists() {
        let hint = format!("restore {} from a copy", home.key_path().display());
        return check.report(CheckStatus::Bad, "the store's key is missing", &hint);
    }
    if !home.is_initialised() {
        return check.ok("none yet");
    }
    let mut files = vec![home.key_path(), home.token_path()];
    // The node accepts these with any permissions, so a private directory is protection enough.
    if is_exposed(dir) {
        files.extend([home.store_path(), dir.join(RELAY_KEY_FILE)]);
    }
    let open: Vec<String> = files
        .iter()
        .filter(|path| is_exposed(path))
        .map(|path| path.display().to_string())
        .collect();
    if open.is_empty() {
        return check.ok("readable by their owner only");
    }
    let files = open.join(" ");
    let remedy = if cfg!(windows) {
        "remove the access of other users under Properties, Security".to_owned()
    } else {
        format!("chmod 600 {files}")
    };
    let hint = format!("{remedy}; if others may have read the key, start a new node");
    check.report(
        CheckStatus::Bad,
        format!("readable by others: {files}"),
        &hint,
    )
}

fn is_exposed(path: &Path) -> bool {
    matches!(osier_fs::exposure(path), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_is_not_there_is_probed_above() {
        let dir = tempfile::tempdir().unwrap();
        let deep = dir.path().join("a/b/c");
        assert_eq!(existing_ancestor(&deep), dir.path());
        assert_eq!(directory(&deep).verdict, CheckStatus::Ok);
        assert_eq!(space(&deep).what, "disk");
    }

    #[cfg(unix)]
    #[test]
    fn an_open_key_is_bad() {
        use std::{fs, os::unix::fs::PermissionsExt};
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(secrets(dir.path()).verdict, CheckStatus::Ok);
        let key = dir.path().join("key");
        fs::write(&key, "x").unwrap();
        fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
        let finding = secrets(dir.path());
        assert_eq!(finding.verdict, CheckStatus::Bad);
        assert!(finding.hint.starts_with("chmod 600"));
    }

    #[cfg(unix)]
    #[test]
    fn an_open_store_or_relay_key_is_bad_in_an_open_directory() {
        use std::{fs, os::unix::fs::PermissionsExt};
        let chmod = |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
        for name in ["store.redb", "relay.key"] {
            let dir = tempfile::tempdir().unwrap();
            osier_fs::create_private_file(&dir.path().join("key")).unwrap();
            fs::write(dir.path().join(name), "x").unwrap();
            chmod(&dir.path().join(name), 0o644).unwrap();
            chmod(dir.path(), 0o700).unwrap();
            assert_eq!(secrets(dir.path()).verdict, CheckStatus::Ok);
            chmod(dir.path(), 0o755).unwrap();
            assert!(secrets(dir.path()).hint.contains(name));
        }
    }
}
