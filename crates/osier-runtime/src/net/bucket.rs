//! Runs one read of a bucket, and reports it to the driver like a session.

use std::{fmt, sync::Arc};

use futures_util::{
    StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use osier_core::{Checkpoint, NodeId, Role, RunList, Signed, Ticket, TopicId, WireEntry};
use osier_session::{BucketFault, BucketMarker, Part, ReadEvent, ReadGoal};
use osier_sync::{ReadBucket, SessionCommand, SessionEvent};
use osier_task::{block_in_place, timeout};
use tokio::sync::{Semaphore, mpsc};

use super::{
    NetContext,
    backlog::wait_for_offloading,
    reporter::{SessionReporter, Side},
};
use crate::limit::DOWNLOAD_QUEUED_EVERY;

/// Fetches and decrypts buckets. The node verifies the marker and the entries.
pub trait BucketSource: Send + Sync + fmt::Debug {
    /// Fetches the manifest of `writer`. The URL comes from a ticket or the topic's owner, so the
    /// source must decide whether it may be read, and with which credentials.
    ///
    /// To fetch entries from its own bucket, the node also wants what no head lists.
    fn open(
        &self,
        ticket: &Ticket,
        writer: NodeId,
        url: &str,
        goal: &ReadGoal,
    ) -> BoxFuture<'static, Result<BucketContents, BucketFault>>;

    /// Where this node uploads a topic in which it has `role`. May block.
    fn destination(&self, topic: TopicId, role: Role) -> Option<String>;
}

/// A bucket's manifest, and a way to its entries.
pub struct BucketContents {
    pub marker: Signed<BucketMarker>,
    /// Older releases upload none.
    pub checkpoint: Option<Signed<Checkpoint>>,
    /// Empty unless the goal wants them.
    pub runs: Vec<Signed<RunList>>,
    pub parts: Vec<Part>,
    /// Fetches the parts with these ascending indexes.
    pub read: Box<dyn FnOnce(Vec<usize>) -> EntryStream + Send>,
}

/// Batches of at most 4,096 entries, in the writer's log order. An empty one shows progress.
pub type EntryStream = BoxStream<'static, Result<Vec<WireEntry>, BucketFault>>;

impl fmt::Debug for BucketContents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BucketContents({} parts)", self.parts.len())
    }
}

pub(crate) async fn read_bucket(
    net: Arc<NetContext>,
    source: Option<Arc<dyn BucketSource>>,
    request: ReadBucket,
    commands: mpsc::Receiver<SessionCommand>,
) {
    let reporter = SessionReporter::new(request.key, Side::Bucket, net);
    let Some(source) = source else {
        return reporter
            .fail("this node is not set up to read buckets")
            .await;
    };
    let task = Box::pin(run(&*source, request, commands, &reporter));
    reporter.clone().supervise(task).await;
}

async fn run(
    source: &dyn BucketSource,
    request: ReadBucket,
    mut commands: mpsc::Receiver<SessionCommand>,
    reporter: &SessionReporter,
) {
    let net = reporter.net();
    let mut reader = request.reader(Arc::clone(&net.source));
    let opened = tokio::select! {
        opened = source.open(&request.ticket, request.writer, &request.url, &request.goal) => opened,
        // Nothing is being stored yet, so this is a cancellation.
        _ = commands.recv() => return,
    };
    let mut entries = stream::empty().boxed();
    match opened {
        Ok(BucketContents {
            marker,
            checkpoint,
            runs,
            parts,
            read,
        }) => {
            if !runs.is_empty() {
                reporter
                    .send(SessionEvent::Bucket(ReadEvent::Runs(runs)))
                    .await;
            }
            let missing = block_in_place(|| reader.open(marker, checkpoint, &parts));
            if !missing.is_empty() {
                entries = in_turn(&net.downloads, || read(missing));
            }
        }
        Err(fault) => reader.fail(fault),
    }
    loop {
        while let Some(event) = reader.poll() {
            reporter.send(SessionEvent::Bucket(event)).await;
        }
        if reader.is_over() {
            return;
        }
        tokio::select! {
            biased;
            command = commands.recv() => match command {
                Some(SessionCommand::Durable { batch, ok, withheld }) => {
                    wait_for_offloading(net, request.ticket.topic()).await;
                    block_in_place(|| reader.durable(batch, ok, withheld));
                }
                _ => return,
            },
            batch = entries.next(), if reader.wants_input() => {
                block_in_place(|| reader.handle(batch, net.clock.at()));
            }
        }
    }
}

/// Starts a download once it has a slot. Until then it shows progress, as the bucket is not at
/// fault.
fn in_turn<'a>(
    slots: &'a Semaphore,
    start: impl FnOnce() -> EntryStream + Send + 'a,
) -> BoxStream<'a, Result<Vec<WireEntry>, BucketFault>> {
    let queued = Some((Box::pin(slots.acquire()), start));
    let steps = stream::unfold(queued, |queued| async {
        let (mut turn, start) = queued?;
        let Ok(slot) = timeout(DOWNLOAD_QUEUED_EVERY, &mut turn).await else {
            return Some((stream::iter([Ok(Vec::new())]).boxed(), Some((turn, start))));
        };
        let download = start().scan(slot, |_, batch| std::future::ready(Some(batch)));
        Some((download.boxed(), None))
    });
    steps.flatten().boxed()
}
