//! Framing compatible with iroh-gossip: one unidirectional stream per topic and direction, carrying
//! the swarm id and then length-prefixed messages.

use bytes::Bytes;
use iroh::{
    EndpointId,
    endpoint::{Connection, RecvStream, SendStream, VarInt, WriteError},
};
use iroh_gossip::proto::{self, Message, state::MessageKind};
use lru::LruCache;
use osier_task::timeout;
use tokio::sync::mpsc;

use super::links::Queued;
use crate::limit::{
    GOSSIP_FRAME_OVERHEAD_BYTES, GOSSIP_STREAMS_KEPT_MAX, GOSSIP_WRITE_TIMEOUT, SHUTDOWN_TIMEOUT,
};

pub(super) type SwarmId = proto::TopicId;

/// iroh-gossip's default size limit, including the header. Reads and writes share it, so any
/// accepted message can be forwarded.
pub(super) const MESSAGE_BYTES_MAX: usize = 4096;

const ID_BYTES: usize = 32;
const LENGTH_BYTES: usize = 4;

// iroh-gossip keeps its messages private, so they are told apart and built by their encoding.
const MEMBERSHIP: u8 = 0;
const JOIN: u8 = 0;
const NEIGHBOR: u8 = 4;
const HIGH_PRIORITY: u8 = 0;

pub(super) fn is_join(message: &Message<EndpointId>) -> bool {
    matches!(message.kind(), MessageKind::Control)
        && postcard::to_vec(message)
            .is_ok_and(|bytes| bytes[ID_BYTES..].starts_with(&[MEMBERSHIP, JOIN]))
}

/// The message with which a peer accepts this node as its neighbour.
pub(super) fn acceptance(swarm: SwarmId) -> Message<EndpointId> {
    let no_addresses: Option<Bytes> = None;
    let fields = (swarm, MEMBERSHIP, NEIGHBOR, HIGH_PRIORITY, no_addresses);
    let bytes = postcard::to_vec(&fields).expect("it has a known length");
    postcard::from_bytes(&bytes).expect("that is the encoding of `Neighbor`")
}

#[derive(Debug, Clone)]
pub(super) struct Frame {
    pub(super) swarm: SwarmId,
    /// Includes the length prefix.
    bytes: Bytes,
    /// A broadcast, as opposed to a membership message.
    pub(super) is_data: bool,
    /// A disconnect message, which ends the stream.
    is_last: bool,
}

impl Frame {
    /// Returns `None` if the message is too large.
    pub(super) fn encode(message: &Message<EndpointId>) -> Option<Self> {
        // The encoding starts with the swarm id, which the stream header already carries. Its last
        // bytes are overwritten with the length prefix to avoid a copy.
        let mut bytes = postcard::to_vec(message).ok()?;
        let length = bytes.len().checked_sub(ID_BYTES)?;
        if length > MESSAGE_BYTES_MAX {
            return None;
        }
        let (id, body) = bytes.split_at_mut(ID_BYTES);
        let swarm = SwarmId::from_bytes(id.try_into().ok()?);
        let is_data = matches!(message.kind(), MessageKind::Data);
        let is_last = !is_data
            && postcard::from_bytes::<proto::topic::Message<EndpointId>>(body)
                .is_ok_and(|message| message.is_disconnect());
        id[ID_BYTES - LENGTH_BYTES..].copy_from_slice(&u32::try_from(length).ok()?.to_be_bytes());
        Some(Self {
            swarm,
            bytes: Bytes::from(bytes).slice(ID_BYTES - LENGTH_BYTES..),
            is_data,
            is_last,
        })
    }

    /// The memory that it takes in a queue.
    pub(super) fn cost(&self) -> usize {
        self.bytes.len() + GOSSIP_FRAME_OVERHEAD_BYTES
    }
}

/// Writes frames until the queue closes, then flushes. Returns the close reason.
pub(super) async fn write(
    connection: &Connection,
    mut queue: mpsc::Receiver<Queued>,
) -> &'static str {
    let mut streams = LruCache::unbounded();
    while let Some(queued) = queue.recv().await {
        if queued.is_dropped() {
            continue;
        }
        let written = write_frame(connection, &mut streams, &queued.frame);
        match timeout(GOSSIP_WRITE_TIMEOUT, written).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return "cannot write",
            Err(_) => return "messages are not read",
        }
    }
    let finish = async {
        for (_, stream) in &mut streams {
            let _ = stream.finish();
        }
        for (_, stream) in &mut streams {
            let _ = stream.stopped().await;
        }
    };
    let _ = timeout(SHUTDOWN_TIMEOUT, finish).await;
    "left"
}

async fn write_frame(
    connection: &Connection,
    streams: &mut LruCache<SwarmId, SendStream>,
    frame: &Frame,
) -> Result<(), WriteError> {
    let mut kept = streams.pop(&frame.swarm);
    let mut stream = loop {
        let (mut stream, is_new) = match kept.take() {
            Some(stream) => (stream, false),
            None => (open(connection, frame.swarm).await?, true),
        };
        match stream.write_chunk(frame.bytes.clone()).await {
            Ok(()) => break stream,
            Err(WriteError::Stopped(_)) if is_new => return Ok(()),
            // The peer was not in the topic. It may have joined since, so retry on a new stream.
            Err(WriteError::Stopped(_)) => {}
            Err(error) => return Err(error),
        }
    };
    if frame.is_last {
        let _ = stream.finish();
        return Ok(());
    }
    streams.put(frame.swarm, stream);
    if streams.len() > GOSSIP_STREAMS_KEPT_MAX
        && let Some((_, mut oldest)) = streams.pop_lru()
    {
        let _ = oldest.finish();
    }
    Ok(())
}

async fn open(connection: &Connection, swarm: SwarmId) -> Result<SendStream, WriteError> {
    let mut stream = connection.open_uni().await?;
    let mut header = [0; LENGTH_BYTES + ID_BYTES];
    header[LENGTH_BYTES - 1] = 32;
    header[LENGTH_BYTES..].copy_from_slice(swarm.as_bytes());
    stream.write_all(&header).await?;
    Ok(stream)
}

/// An inbound stream whose header has been read.
#[derive(Debug)]
pub(super) struct Incoming {
    pub(super) swarm: SwarmId,
    stream: RecvStream,
}

impl Incoming {
    /// Returns `None` if the header is invalid.
    pub(super) async fn begin(mut stream: RecvStream) -> Option<Self> {
        let mut header = [0; LENGTH_BYTES + ID_BYTES];
        stream.read_exact(&mut header).await.ok()?;
        let (length, id) = header.split_at(LENGTH_BYTES);
        (length == [0, 0, 0, 32]).then_some(Self {
            swarm: SwarmId::from_bytes(id.try_into().ok()?),
            stream,
        })
    }

    /// Returns `None` at the end of the stream or on a malformed frame.
    pub(super) async fn next(&mut self) -> Option<Message<EndpointId>> {
        let mut length = [0; LENGTH_BYTES];
        self.stream.read_exact(&mut length).await.ok()?;
        let length = usize::try_from(u32::from_be_bytes(length)).ok()?;
        if length > MESSAGE_BYTES_MAX {
            return None;
        }
        let mut bytes = vec![0; ID_BYTES + length];
        bytes[..ID_BYTES].copy_from_slice(self.swarm.as_bytes());
        self.stream.read_exact(&mut bytes[ID_BYTES..]).await.ok()?;
        postcard::from_bytes(&bytes).ok()
    }

    pub(super) fn stop(mut self) {
        let _ = self.stream.stop(VarInt::from_u32(0));
    }
}
