//! Writes that are safe to repeat (`STO-229`).

use bytes::Bytes;
use osier_core::{EntryHash, Kind, WriteKey};

use crate::{
    error::{Error, Result},
    page::blocking,
    topic::Topic,
};

impl Topic {
    /// Like [`Topic::publish_many`], but writes only once for each `key`. A later call with the same key
    /// returns the first one's hashes, also after a crash. So a caller that has lost the answer can simply
    /// call again.
    ///
    /// The key stays on this node, until it has written 16,384 later entries in the topic.
    ///
    /// # Errors
    /// If the key was used for other content, and as for [`Topic::publish`].
    pub async fn publish_once(&self, key: &str, entries: Vec<Bytes>) -> Result<Vec<EntryHash>> {
        let entries = entries.into_iter().map(|bytes| vec![bytes]).collect();
        self.publish_items_once(key, entries).await
    }

    pub(crate) async fn publish_items_once(
        &self,
        key: &str,
        entries: Vec<Vec<Bytes>>,
    ) -> Result<Vec<EntryHash>> {
        let key = WriteKey::new(key, &entries.concat());
        // Spawned so that the key stays locked until its write is over, even if the caller gives up.
        let writing = osier_task::spawn(self.clone().write_once(key, entries));
        writing.await.map_err(|_| Error::Stopped)?
    }

    async fn write_once(self, key: WriteKey, entries: Vec<Vec<Bytes>>) -> Result<Vec<EntryHash>> {
        let _guard = self.inner.key_locks[usize::from(key.name[0])].lock().await;
        let store = self.inner.store()?;
        let topic = self.id();
        match blocking(move || Ok(store.keyed_write(topic, &key)?)).await? {
            Some(earlier) if earlier.key == key => return Ok(earlier.hashes),
            Some(_) => return Err(Error::KeyReused),
            None => {}
        }
        let node = self.inner.node().await?;
        Ok(node
            .publish_with(topic, Kind::APPLICATION, entries, Some(key))
            .await?)
    }
}
