//! The kinds that the node has gated in its last run. A command on the stopped node may lack its settings, and would push them.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write},
    path::Path,
};

use osier_relay::EventKind;

use crate::{
    config::Config,
    error::{DaemonError, Result},
};

const FILE: &str = "gated-kinds.json";

/// The caller must hold the data directory's lock.
pub(crate) fn save(config: &Config) -> Result<()> {
    let (dir, kinds) = (&config.data_dir, &config.relay.gated_kinds);
    if read(dir).is_ok_and(|saved| saved == *kinds) {
        return Ok(());
    }
    write(dir, kinds).map_err(|cause| DaemonError::GatedKinds {
        path: dir.join(FILE),
        cause,
    })
}

pub(super) fn saved(dir: &Path) -> Result<BTreeSet<EventKind>> {
    read(dir).map_err(|cause| DaemonError::GatedKinds {
        path: dir.join(FILE),
        cause,
    })
}

fn read(dir: &Path) -> io::Result<BTreeSet<EventKind>> {
    // Opening the store says what is wrong with a directory that cannot be searched.
    if !dir.join(FILE).exists() {
        return Ok(BTreeSet::new());
    }
    let numbers: Vec<u16> = serde_json::from_slice(&fs::read(dir.join(FILE))?)?;
    Ok(numbers.into_iter().map(EventKind::new).collect())
}

fn write(dir: &Path, kinds: &BTreeSet<EventKind>) -> io::Result<()> {
    let numbers: Vec<u16> = kinds.iter().map(|kind| kind.get()).collect();
    let mut file = tempfile::Builder::new().make_in(dir, osier_fs::create_private_file)?;
    file.write_all(&serde_json::to_vec(&numbers)?)?;
    file.as_file().sync_all()?;
    file.persist(dir.join(FILE))?;
    osier_fs::sync_parent(&dir.join(FILE))
}
