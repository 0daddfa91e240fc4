//! Locates the product's workspace, its files and its build output.

use std::{env, fs, path::Path};

use anyhow::{Context, Result};
use cargo_metadata::{MetadataCommand, camino::Utf8PathBuf};

use crate::{process::Cmd, system};

pub(crate) const XTASK_MANIFEST: &str = "crates/xtask/Cargo.toml";
pub(crate) const BINDGEN_MANIFEST: &str = "crates/osier-web/bindgen/Cargo.toml";

/// Each is a separate workspace, so checks have to visit all.
pub(crate) const MANIFESTS: [&str; 3] = ["Cargo.toml", XTASK_MANIFEST, BINDGEN_MANIFEST];

#[derive(Debug)]
pub(crate) struct Workspace {
    /// Cargo's target directory, as an absolute path.
    pub(crate) target: Utf8PathBuf,
    /// For tools and released binaries, which never change and so outlive `cargo clean`.
    pub(crate) cache: Utf8PathBuf,
}

impl Workspace {
    /// Changes to the repository root, which all relative paths in this crate start from.
    pub(crate) fn enter() -> Result<Self> {
        // Not `env!`: clones that share a target directory also share this binary.
        let xtask = env::var_os("CARGO_MANIFEST_DIR").context("run this as `cargo xtask`")?;
        env::set_current_dir(Path::new(&xtask).join("../.."))?;
        let target = MetadataCommand::new().no_deps().exec()?.target_directory;
        let cache = user_cache().unwrap_or_else(|| target.join("cache"));
        Ok(Self { target, cache })
    }

    /// The path of a binary built with the dev profile.
    pub(crate) fn binary(&self, name: &str) -> Utf8PathBuf {
        self.target.join("debug").join(name)
    }
}

/// `None` if the user has no cache directory, or may not write to it.
fn user_cache() -> Option<Utf8PathBuf> {
    let absolute = |name| {
        let path = Utf8PathBuf::from(env::var(name).ok()?);
        path.is_absolute().then_some(path)
    };
    let cache = match absolute("XDG_CACHE_HOME") {
        Some(cache) => cache.join("osier"),
        None => absolute("HOME")?.join(".cache/osier"),
    };
    fs::create_dir_all(&cache).ok()?;
    Some(cache)
}

/// Lists the tracked and new files that match git's `pathspecs`.
pub(crate) fn files(pathspecs: &[&str]) -> Result<Vec<String>> {
    let list = git("ls-files -z --cached --others --exclude-standard --deduplicate --")?;
    let list = list.args(pathspecs).output()?;
    // The index lists a deleted file until the deletion is staged.
    let present = list.split('\0').filter(|path| Path::new(path).is_file());
    Ok(present.map(str::to_owned).collect())
}

pub(crate) fn git(args: &str) -> Result<Cmd> {
    system::git()?;
    // Tests run as root, often in a clone that another user owns.
    Ok(Cmd::new(&format!("git -c safe.directory=* {args}")))
}
