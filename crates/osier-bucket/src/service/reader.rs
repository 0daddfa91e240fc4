//! Reads buckets for the engine, which decides when and verifies what it gets.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, future::BoxFuture};
use osier_core::{NodeId, NodeSecret, Role, Ticket, TopicId};
use osier_runtime::{BucketContents, BucketSource, wall_clock};
use osier_session::{BucketFault, ReadGoal};

use super::Buckets;
use crate::{BucketError, Segment, TopicCopy};

impl Buckets {
    /// The engine's way to the buckets.
    pub fn reader(self: &Arc<Self>) -> Arc<dyn BucketSource> {
        Arc::new(Reader(Arc::clone(self)))
    }
}

#[derive(Debug)]
struct Reader(Arc<Buckets>);

impl BucketSource for Reader {
    fn open(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        url: &str,
        goal: &ReadGoal,
    ) -> BoxFuture<'static, Result<BucketContents, BucketFault>> {
        let buckets = Arc::clone(&self.0);
        let ticket = ticket.clone();
        let url = url.to_owned();
        let is_own = writer == buckets.me && matches!(goal, ReadGoal::Entries { .. });
        let secret = is_own.then(|| buckets.secret.clone());
        let with_runs = goal.wants_runs();
        let how_to_allow = buckets.advice.allow_bucket;
        async move {
            let open = move || buckets.open_named(&ticket, writer, &url);
            contents(tokio::task::spawn_blocking(open).await??, secret, with_runs).await
        }
        .map_err(move |error| match error {
            BucketError::Denied(why) => BucketFault::Denied(format!("{why}; {how_to_allow}")),
            other => other.into(),
        })
        .boxed()
    }

    fn destination(&self, topic: TopicId, role: Role) -> Option<String> {
        // The next upload reports a choice that cannot be read.
        let destination = self.0.destination(topic, role).ok()??;
        Some(destination.announced().to_owned())
    }
}

/// With the writer's `secret`, it also finds the segments that no head lists.
async fn contents(
    copy: TopicCopy,
    secret: Option<NodeSecret>,
    with_runs: bool,
) -> Result<BucketContents, BucketError> {
    let listing = async {
        if let Some(secret) = &secret {
            return copy.own_contents(secret, wall_clock()).await;
        }
        let manifest = copy.manifest().await?;
        Ok((manifest.signed_marker().clone(), manifest.segments))
    };
    let runs = async {
        if with_runs {
            copy.runs().await
        } else {
            Ok(Vec::new())
        }
    };
    let (listing, checkpoint, runs) = futures_util::join!(listing, copy.checkpoint(), runs);
    let (marker, segments) = listing?;
    Ok(BucketContents {
        checkpoint: checkpoint?,
        runs: runs?,
        marker,
        parts: segments.iter().map(Segment::part).collect(),
        read: Box::new(move |wanted| {
            let segments = wanted.iter().filter_map(|at| segments.get(*at));
            copy.entries(segments.cloned().collect()).err_into().boxed()
        }),
    })
}
