//! A node's private record of each topic that it archives (`BKT-7`).
//!
//! Only the node's key finds and opens the records. The key itself is never stored.

use std::path::Path;

use osier_core::{Domain, NodeSecret, TopicId};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    bucket::Bucket,
    error::{BucketError, Result},
    location::Listed,
    seal::{Keys, Purpose},
};

#[derive(Debug)]
pub struct Recovery {
    bucket: Bucket,
    /// Another directory, because older releases read everything in the first as a record.
    members: Bucket,
    successors: Bucket,
    keys: Keys,
}

impl Recovery {
    pub fn new(bucket: &Bucket, secret: &NodeSecret) -> Result<Self> {
        bucket.require_credentials()?;
        let keys = Keys::derive(&secret.derive(Domain::BucketRecovery));
        Ok(Self {
            members: bucket.child(&keys.name(b"members")),
            successors: bucket.child(&keys.name(b"successors")),
            bucket: bucket.child(&keys.name(b"")),
            keys,
        })
    }

    /// Fails if the bucket is a directory without this node's records, as beneath the mount point of
    /// a drive that is gone. Call it only if the node has archived there.
    pub fn require_present(&self) -> Result<()> {
        match self.bucket.absent_directory().and_then(Path::parent) {
            Some(path) => Err(BucketError::Vanished(path.display().to_string())),
            None => Ok(()),
        }
    }

    /// Stores how to find a topic's members again.
    pub async fn save_members(
        &self,
        topic: TopicId,
        members: &(impl Serialize + Sync),
    ) -> Result<()> {
        let sealed = self.keys.seal(Purpose::Members, members);
        self.members
            .put(&self.keys.name(topic.as_bytes()), sealed.into())
            .await
    }

    /// `None` if an older release made the record.
    pub async fn load_members<T: DeserializeOwned>(&self, topic: TopicId) -> Result<Option<T>> {
        self.load_from(&self.members, Purpose::Members, topic).await
    }

    /// Stores the URL that a topic's uploads have moved to, or with `None` that they come here.
    pub async fn save_successor(&self, topic: TopicId, url: Option<&str>) -> Result<()> {
        let name = self.keys.name(topic.as_bytes());
        let sealed = self.keys.seal(Purpose::Successor, &url);
        self.successors.put(&name, sealed.into()).await
    }

    pub async fn load_successor(&self, topic: TopicId) -> Result<Option<String>> {
        let loaded = self.load_from(&self.successors, Purpose::Successor, topic);
        Ok(loaded.await?.flatten())
    }

    async fn load_from<T: DeserializeOwned>(
        &self,
        directory: &Bucket,
        purpose: Purpose,
        topic: TopicId,
    ) -> Result<Option<T>> {
        let name = self.keys.name(topic.as_bytes());
        let sealed = match directory.get(&name, None).await {
            Ok((sealed, _)) => sealed,
            Err(BucketError::Missing(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        let value = self.keys.open(purpose, &sealed);
        value.map(Some).map_err(|why| directory.corrupt(&name, why))
    }

    pub async fn save(&self, topic: TopicId, record: &(impl Serialize + Sync)) -> Result<()> {
        let sealed = self.keys.seal(Purpose::Recovery, record);
        self.bucket
            .put(&self.keys.name(topic.as_bytes()), sealed.into())
            .await
    }

    /// Reads every record. One that cannot be read does not hide the others.
    pub async fn load<T: DeserializeOwned>(&self) -> Result<Vec<Result<T>>> {
        let mut records = Vec::new();
        for Listed { name, .. } in self.bucket.list().await? {
            // Other programs leave files in a directory too.
            if !Keys::is_name(&name) {
                continue;
            }
            records.push(self.bucket.get(&name, None).await.and_then(|(sealed, _)| {
                let record = self.keys.open(Purpose::Recovery, &sealed);
                record.map_err(|why| self.bucket.corrupt(&name, why))
            }));
        }
        Ok(records)
    }
}
