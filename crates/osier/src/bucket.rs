//! Keeping a topic's history in object storage. `osier_bucket::service` does the work.

use std::{path::Path, sync::Arc};

use futures_util::{FutureExt, future::BoxFuture};
use osier_bucket::service::{
    ArchiveReport, BucketUrl, Choices, Destination, Host, Restore, RestoredTopic, ServiceError,
    TopicBuckets,
};
use osier_core::{Control, NodeId, Ticket, TopicId};
use osier_runtime::Node;
use osier_store::Store;

use crate::{
    builder::Builder,
    error::{Error, Result},
    feature,
    home::{self, Home},
    node::{Inner, Osier},
    topic::Topic,
};

impl Topic {
    /// Uploads the history to a bucket, and keeps it up to date whenever this node runs. `None` means
    /// the present destination.
    ///
    /// Tickets then name the bucket, so a new member can get the history while no node is online. The
    /// bucket's content is encrypted with the topic's secret, and signed by this node.
    ///
    /// In a closed space, no ticket names the bucket, and only this node's key can read it. Archive the
    /// space's control topic first, which uploads the roster, and then its topics at the same URL.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
    /// use osier::{BucketUrl, Destination, Event, Position};
    ///
    /// let topic = node.create_topic("notes").await?;
    /// topic.publish("kept for good").await?;
    ///
    /// // A directory. `s3://BUCKET/PREFIX`, `gs://…` and `az://…` work the same way, with the
    /// // credentials in the service's usual environment variables.
    /// let url: BucketUrl = dir.path().join("bucket").display().to_string().parse()?;
    /// let destination = Destination { url: url.clone(), read_url: None };
    /// let report = topic.archive(Some(destination)).await?;
    /// assert!(report.complete);
    ///
    /// let ticket = topic.ticket()?;
    /// node.shutdown().await;
    ///
    /// // A ticket alone cannot make a node read local files or use its credentials.
    /// let ticket = member.home().allow_bucket(&ticket, &url)?;
    /// let mut watch = member.join(&ticket).await?.watch(Position::START).await?;
    /// while let Some(event) = watch.next().await {
    ///     if let Event::Entry { entry, .. } = event {
    ///         assert_eq!(entry.items()[0].bytes().unwrap(), "kept for good");
    ///         break;
    ///     }
    /// }
    /// # node.shutdown().await;
    /// # member.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If this node lacks part of the history, or the bucket fails. The next call resumes.
    pub async fn archive(&self, to: Option<Destination>) -> Result<ArchiveReport> {
        Ok(self.buckets().archive(to).await?)
    }

    pub(crate) async fn delete_bucket_copy(&self) -> Result<()> {
        Ok(self.buckets().delete_copy().await?)
    }

    /// Undoes [`Topic::archive`], and returns the former destination. Its objects stay.
    ///
    /// # Errors
    /// If there is none, the node's settings require one, or the disk fails.
    pub async fn stop_archiving(&self) -> Result<Destination> {
        Ok(self.buckets().stop_archiving().await?)
    }

    /// Tells all members where `writer` keeps the history, or with `None` that it no longer does.
    ///
    /// # Errors
    /// As [`Topic::grant`].
    pub async fn name_bucket(&self, writer: NodeId, url: Option<&BucketUrl>) -> Result<()> {
        let url = url.map(BucketUrl::to_string);
        self.publish_control(&Control::Bucket { writer, url })
            .await?;
        Ok(())
    }

    /// Verifies this node's copy, or else the owner's, or else another writer's, optionally at
    /// another `url`. Unless `full` is set, it downloads one random block of each segment.
    ///
    /// # Errors
    /// If there is no bucket, it fails, or its manifest is missing or corrupt.
    pub async fn check_archive(
        &self,
        url: Option<&BucketUrl>,
        full: bool,
    ) -> Result<ArchiveReport> {
        Ok(self.buckets().check_archive(url, full).await?)
    }

    /// Names this topic's buckets in a ticket, as far as they fit.
    pub(crate) fn with_buckets(&self, ticket: Ticket) -> Result<Ticket> {
        Ok(self.buckets().name_in(ticket)?)
    }

    fn buckets(&self) -> TopicBuckets {
        self.inner.buckets.topic(self.ticket.clone(), self.role())
    }
}

impl Home {
    /// Lets the node read a topic at `url`, with its own files and credentials, and returns the
    /// ticket to join with. Unless the ticket names `url`, it stands for the ticket's only bucket,
    /// or else for the owner's. [`Topic::archive`] has an example.
    ///
    /// # Errors
    /// If the topic is closed, the data directory cannot be written, or this build lacks the feature
    /// `object-storage`.
    pub fn allow_bucket(&self, ticket: &Ticket, url: &BucketUrl) -> Result<Ticket> {
        feature::OBJECT_STORAGE.require("using a bucket")?;
        self.create()?;
        Ok(Choices::in_data_dir(self.dir()).allow(ticket, url)?)
    }

    /// Whether [`Topic::archive`] has given the topic a bucket.
    pub fn has_bucket(&self, topic: TopicId) -> bool {
        Choices::in_data_dir(self.dir()).has_destination(topic)
    }

    /// Where [`Topic::archive`] uploads the topic.
    #[doc(hidden)]
    pub fn bucket_url(&self, topic: TopicId) -> Option<BucketUrl> {
        let chosen = Choices::in_data_dir(self.dir()).destination(topic);
        chosen.ok().flatten().map(|destination| destination.url)
    }
}

impl Builder {
    /// Restores every topic that a node archived at `url`, with its settings, and returns the
    /// result of each. The bucket is only read, and a second call resumes the first.
    ///
    /// A bucket does not contain the node's key. It is taken from [`Builder::key`], or else from
    /// the file `key`, which is a copy of the node's key file, or else from the data directory.
    ///
    /// # Errors
    /// If the bucket fails or has nothing of this node, or the directory belongs to another node.
    pub async fn restore(
        self,
        url: &BucketUrl,
        key: Option<&Path>,
    ) -> Result<Vec<Result<RestoredTopic>>> {
        let home = Home::at(&self.data_dir);
        let secret = match &self.key {
            Some(supplied) => supplied.0.clone(),
            None => home::read_key_copy(key.unwrap_or(&home.key_path()))?,
        };
        // Nothing is created before the bucket is known to hold something of this node.
        let restore = Restore::find(url, &self.buckets, &secret).await?;
        if self.key.is_none() {
            home.adopt_key(&secret)?;
        }
        let osier = self.isolated().open().await?;
        let results = restore.run(&osier.inner.buckets).await;
        osier.shutdown().await;
        let results = results
            .into_iter()
            .map(|result| result.map_err(Error::from));
        Ok(results.collect())
    }
}

impl Host for Inner {
    fn store(&self) -> Result<Store, ServiceError> {
        Inner::store(self).map_err(|_| ServiceError::Stopped)
    }

    fn node(&self) -> BoxFuture<'_, Result<Node, ServiceError>> {
        async move {
            let store = Host::store(self)?;
            Ok(self.start_once(store).await?.clone())
        }
        .boxed()
    }

    fn rejoin(self: Arc<Self>, ticket: Ticket) -> BoxFuture<'static, Result<(), ServiceError>> {
        async move {
            match (Osier { inner: self }).join(&ticket).await {
                Ok(_) => Ok(()),
                Err(Error::Stopped) => Err(ServiceError::Stopped),
                Err(error) => Err(ServiceError::Rejoin(error.into())),
            }
        }
        .boxed()
    }
}
