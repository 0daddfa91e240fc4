//! The writer's checkpoint, which lies beside the head (`BKT-202`).
//!
//! It is an object of its own, so that releases without checkpoints still read the head.

use osier_core::{Checkpoint, Signed};

use crate::{
    error::{BucketError, Result},
    seal::Purpose,
    topic_copy::TopicCopy,
};

const CHECKPOINT: &str = "checkpoint";

impl TopicCopy {
    /// Fetches the checkpoint, without verifying its signature. One that is absent or damaged is
    /// `None`, since the head alone proves the entries.
    pub async fn checkpoint(&self) -> Result<Option<Signed<Checkpoint>>> {
        match self.bucket.get(CHECKPOINT, None).await {
            Ok((sealed, _)) => Ok(self.keys.open(Purpose::Checkpoint, &sealed).ok()),
            // S3 denies an absent object to readers who may not list the bucket.
            Err(BucketError::Missing(_) | BucketError::Denied(_) | BucketError::Corrupt(..)) => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Must follow the head, or it would announce entries that the bucket lacks.
    pub(crate) async fn put_checkpoint(&self, checkpoint: &Signed<Checkpoint>) -> Result<()> {
        let sealed = self.keys.seal(Purpose::Checkpoint, checkpoint);
        self.bucket.overwrite(CHECKPOINT, sealed.into()).await?;
        Ok(())
    }
}
