//! iroh-docs with its persistent store.
//!
//! Only the signed entries are synced. Their bodies are separate blobs, one request each, and
//! leaving them out favours iroh-docs.

use std::{path::Path, time::Instant};

use anyhow::{Context, Result};
use futures_util::StreamExt;
use iroh::{Endpoint, endpoint::presets, protocol::Router};
use iroh_blobs::{Hash, store::mem::MemStore};
use iroh_docs::{
    DocTicket,
    api::protocol::{AddrInfoOptions, ShareMode},
    engine::LiveEvent,
    protocol::Docs,
    store::DownloadPolicy,
};
use iroh_gossip::net::Gossip;

use crate::{AUTHORS, BODY_BYTES, announce_and_wait, body};

pub async fn serve(folder: &Path, size: usize) -> Result<()> {
    let (docs, _router) = start(folder).await?;
    let doc = docs.create().await?;
    for first in 0..AUTHORS {
        let author = docs.author_create().await?;
        for n in (first..size).step_by(AUTHORS) {
            // Keys have equal length, because an entry replaces those that it is a prefix of.
            let key = n.to_be_bytes().to_vec();
            doc.set_hash(author, key, Hash::new(body(n)), BODY_BYTES as u64)
                .await?;
        }
    }
    announce_and_wait(
        doc.share(ShareMode::Read, AddrInfoOptions::Addresses)
            .await?,
    )
    .await
}

pub async fn join(folder: &Path, size: usize, address: &str) -> Result<()> {
    let (docs, _router) = start(folder).await?;
    let ticket: DocTicket = address.parse()?;
    let doc = docs.import_namespace(ticket.capability).await?;
    doc.set_download_policy(DownloadPolicy::NothingExcept(Vec::new()))
        .await?;
    let mut events = Box::pin(doc.subscribe().await?);
    let begun = Instant::now();
    doc.start_sync(ticket.nodes).await?;
    let mut received = 0;
    while received < size {
        let event = events.next().await.context("the stream ended early")??;
        received += usize::from(matches!(event, LiveEvent::InsertRemote { .. }));
    }
    announce_and_wait(begun.elapsed().as_secs_f64()).await
}

async fn start(folder: &Path) -> Result<(Docs, Router)> {
    let endpoint = Endpoint::builder(presets::Minimal)
        .clear_ip_transports()
        .bind_addr("127.0.0.1:0")?
        .bind()
        .await?;
    let gossip = Gossip::builder().spawn(endpoint.clone());
    let blobs = (*MemStore::new()).clone();
    let docs = Docs::persistent(folder.to_owned())
        .spawn(endpoint.clone(), blobs, gossip.clone())
        .await?;
    let router = Router::builder(endpoint)
        .accept(iroh_gossip::ALPN, gossip)
        .accept(iroh_docs::ALPN, docs.clone())
        .spawn();
    Ok((docs, router))
}
