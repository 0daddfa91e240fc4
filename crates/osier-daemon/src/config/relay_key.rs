//! The file with the relay's own Nostr key, which signs for members and groups.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use osier_relay::Audience;

use super::{Config, Layers};
use crate::{
    DaemonError, Reporter,
    config::{ConfigError, error::Result},
    nostr::parse_key,
};

/// In the data directory, unless `relay.key_file` is set.
pub const RELAY_KEY_FILE: &str = "relay.key";

impl Config {
    /// Like `from_layers`, but creates the relay's key if it is needed and none is configured.
    pub fn for_node(reporter: &dyn Reporter, layers: &Layers) -> Result<Self, DaemonError> {
        let mut config = Self::from_layers(layers)?;
        if config.needs_relay_key() && config.relay.relay_key.is_none() {
            let path = config.default_key_file();
            let secret = HEXLOWER.encode(&osier::random_bytes::<32>().map_err(osier::Error::from)?);
            if let Err(cause) = create(&config.data_dir, &path, &secret) {
                return Err(DaemonError::RelayKey { path, cause });
            }
            reporter.note(&format!(
                "created {}; back it up, and give it to the relay's other nodes",
                path.display()
            ));
            config.read_relay_key(layers)?;
        }
        Ok(config)
    }

    pub(super) fn read_relay_key(&mut self, layers: &Layers) -> Result {
        let is_default = self.relay.key_file.as_os_str().is_empty();
        let path = if is_default {
            self.default_key_file()
        } else {
            self.relay.key_file.clone()
        };
        if is_default && !(self.needs_relay_key() && path.exists()) {
            return Ok(());
        }
        let unreadable =
            || ConfigError::new(format!("cannot read the relay's key in {}", path.display()));
        let text = fs::read_to_string(&path).map_err(|error| unreadable().because(error))?;
        let key = parse_key(&text).ok_or_else(|| unreadable().because("expected 64 hex digits"))?;
        if *self.relay.relay_key.get_or_insert(key.pubkey()) != key.pubkey() {
            let why = format!("{} holds the key of {}", path.display(), key.pubkey());
            return Err(layers.invalid("relay.self", &why));
        }
        self.relay.key = Some(key);
        Ok(())
    }

    fn needs_relay_key(&self) -> bool {
        self.relay.groups || [self.relay.read, self.relay.write].contains(&Audience::Members)
    }

    fn default_key_file(&self) -> PathBuf {
        self.data_dir.join(RELAY_KEY_FILE)
    }
}

/// Writes a file that only its owner can read, completely or not at all.
fn create(dir: &Path, path: &Path, secret: &str) -> io::Result<()> {
    osier_fs::create_private_dir(dir)?;
    let mut file = tempfile::Builder::new().make_in(dir, osier_fs::create_private_file)?;
    writeln!(file, "{secret}")?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path)?;
    osier_fs::sync_parent(path)
}
