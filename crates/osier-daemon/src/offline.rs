//! A node that a command opens for itself, because no daemon is running.

use std::{path::Path, sync::Arc};

use axum::http::{Request, Response};
use bytes::Bytes;
use osier::{BucketUrl, Builder, Osier, RestoredTopic};
use osier_relay::Bridge;

use crate::{
    Reporter, advice,
    config::Config,
    error::Result,
    http::in_process::InProcess,
    nostr::{self, NostrService},
};

/// Answers requests to the local API without a listener, and dials no peer.
#[derive(Debug)]
pub struct OfflineNode {
    osier: Osier,
    api: InProcess,
}

impl OfflineNode {
    pub async fn open(config: &Config, reporter: &dyn Reporter) -> Result<Self> {
        let bridge = nostr::prepare_offline(config)?;
        let osier = builder(config, &bridge).open().await?;
        let attached = nostr::attach(reporter, bridge, &osier)?;
        let nostr = Arc::new(NostrService::new(&attached, &osier, config));
        for topic in osier.topics()? {
            nostr.importer.report_unfinished(&topic);
        }
        let api = InProcess::new(osier.clone(), Some(nostr), config.limits.request_bytes_max);
        Ok(Self { osier, api })
    }

    pub async fn call(&self, request: Request<Vec<u8>>) -> Response<Bytes> {
        self.api.call(request).await
    }

    pub async fn shutdown(&self) {
        self.osier.shutdown().await;
    }
}

/// Restores a node from its bucket, with the event index, as [`Builder::restore`] describes.
pub async fn restore(
    config: &Config,
    url: &BucketUrl,
    key: Option<&Path>,
) -> osier::Result<Vec<osier::Result<RestoredTopic>>> {
    builder(config, &nostr::prepare(config))
        .restore(url, key)
        .await
}

fn builder(config: &Config, bridge: &Bridge) -> Builder {
    Osier::builder()
        .data_dir(&config.data_dir)
        .advice(advice::FOR_BUCKETS)
        .buckets(config.bucket.settings())
        .cache_bytes(config.limits.cache_bytes.get())
        .topic_bytes_max(config.limits.topic_bytes_max)
        .replay_entries(config.limits.replay_entries.get())
        .projection(bridge.projection())
        .isolated()
}
