//! The writer's checkpoint and its runs, which lie beside the head (`BKT-202`, `BKT-208`).
//!
//! Each is an object of its own, so that releases without them still read the head.

use osier_core::{Checkpoint, NodeSecret, RunList, RunSnapshot, Signed};
use serde::de::DeserializeOwned;

use crate::{
    error::{BucketError, Result},
    seal::Purpose,
    topic_copy::TopicCopy,
};

const CHECKPOINT: &str = "checkpoint";
const RUNS: &str = "runs";

impl TopicCopy {
    /// Fetches the checkpoint, without verifying its signature. One that is absent or damaged is
    /// `None`, since the head alone proves the entries.
    pub async fn checkpoint(&self) -> Result<Option<Signed<Checkpoint>>> {
        self.get_optional(CHECKPOINT, Purpose::Checkpoint).await
    }

    /// The same for the runs.
    pub async fn runs(&self) -> Result<Vec<Signed<RunList>>> {
        let lists = self.get_optional(RUNS, Purpose::Runs).await?;
        Ok(lists.unwrap_or_default())
    }

    async fn get_optional<T: DeserializeOwned>(
        &self,
        name: &str,
        purpose: Purpose,
    ) -> Result<Option<T>> {
        match self.bucket.get(name, None).await {
            Ok((sealed, _)) => Ok(self.keys.open(purpose, &sealed).ok()),
            // S3 denies an absent object to readers who may not list the bucket.
            Err(BucketError::Missing(_) | BucketError::Denied(_) | BucketError::Corrupt(..)) => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Does nothing if the bucket has this revision. The checkpoint says how far its runs went on.
    pub(crate) async fn put_runs(&self, runs: &RunSnapshot, secret: &NodeSecret) -> Result<()> {
        let revision = Some(runs.vector.revision());
        if *self.runs_revision.lock() == revision {
            return Ok(());
        }
        let sealed = self
            .keys
            .seal(Purpose::Runs, &runs.sign(self.topic, secret));
        self.bucket.overwrite(RUNS, sealed.into()).await?;
        *self.runs_revision.lock() = revision;
        Ok(())
    }

    /// Must follow the head, or it would announce entries that the bucket lacks.
    pub(crate) async fn put_checkpoint(&self, checkpoint: &Signed<Checkpoint>) -> Result<()> {
        let sealed = self.keys.seal(Purpose::Checkpoint, checkpoint);
        self.bucket.overwrite(CHECKPOINT, sealed.into()).await?;
        Ok(())
    }
}
