//! Links, connections and streams. A stream is ordered and reliable until its connection breaks. A
//! cut link holds data back until it heals or the connection times out.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use osier_core::TopicId;
use osier_session::FrameDecoder;
use osier_sync::{OpenSession, Request};

use crate::{
    clock::{MS, SEC, Time},
    event::{Epoch, NodeIndex},
    knobs::Knobs,
    rng::Rng,
};

/// The indexes of a stream's two ends.
pub(crate) const CLIENT: usize = 0;
pub(crate) const PROVIDER: usize = 1;

/// The real node's dial timeout.
pub(crate) const DIAL_WITHIN: Time = 5 * SEC;
pub(crate) const DIAL_STEP: Time = 500 * MS;

/// One direction between two nodes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LinkFaults {
    /// The number of overlapping partitions that cut this link.
    pub(crate) cuts: u32,
    pub(crate) cut_at: Time,
    pub(crate) clogged_until: Time,
    /// What a clog has caught stays delayed until then, even if the clog is lifted early.
    pub(crate) delayed_until: Time,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Connection {
    pub(crate) id: u64,
    /// The channel binding: equal at both ends, unique per connection.
    pub(crate) binding: [u8; 32],
    pub(crate) ends: [(NodeIndex, Epoch); 2],
}

#[derive(Debug)]
pub(crate) enum Reader {
    /// Waiting for `Hello`.
    AwaitingHello(FrameDecoder),
    /// Waiting for the engine's decision, with any bytes that followed `Hello`.
    AwaitingGrant(FrameDecoder),
    Session(osier_sync::SessionKey),
    Gone,
}

/// One end of a stream, with the data in flight towards it.
#[derive(Debug)]
pub(crate) struct End {
    pub(crate) node: NodeIndex,
    pub(crate) epoch: Epoch,
    pub(crate) reader: Reader,
    /// Whether no frame has been written towards it, and the stream is one for entries.
    pub(crate) awaits_first: bool,
    /// Whether its node was admitted while it had access.
    pub(crate) was_admitted: bool,
    pub(crate) chunks: VecDeque<(Time, Chunk)>,
    pub(crate) unread_bytes: usize,
    last: Time,
    /// When earlier bytes finish transmitting. Tracked per stream, because QUIC interleaves
    /// streams.
    busy_until: Time,
    /// When the first chunk has passed its node's downlink, once it is queued there.
    admitted_at: Option<Time>,
}

/// The capacity that all streams towards one node share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Downlink {
    pub(crate) bytes_per_s: u64,
    pub(crate) busy_until: Time,
}

#[derive(Debug)]
pub(crate) enum Chunk {
    Bytes(Bytes),
    Fin,
}

#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) connection: u64,
    pub(crate) topic: TopicId,
    pub(crate) ends: [End; 2],
}

#[derive(Debug)]
pub(crate) struct Network {
    links: BTreeMap<(NodeIndex, NodeIndex), LinkFaults>,
    pub(crate) connections: BTreeMap<(NodeIndex, NodeIndex), Connection>,
    pub(crate) streams: BTreeMap<u64, Stream>,
    next: u64,
    pub(crate) rng: Rng,
    delay: Time,
    jitter_ms: u64,
    bytes_per_s: u64,
    /// Replaces `bytes_per_s` for what these nodes send.
    pub(crate) uplinks: BTreeMap<NodeIndex, u64>,
    pub(crate) downlinks: BTreeMap<NodeIndex, Downlink>,
    pub(crate) window_bytes: usize,
    split_pct: u64,
    pub(crate) idle: Time,
}

impl Network {
    pub(crate) fn new(knobs: &Knobs, rng: Rng) -> Self {
        Self {
            links: BTreeMap::new(),
            connections: BTreeMap::new(),
            streams: BTreeMap::new(),
            uplinks: BTreeMap::new(),
            downlinks: BTreeMap::new(),
            next: 0,
            rng,
            delay: knobs.delay_ms * MS,
            jitter_ms: knobs.jitter_ms,
            bytes_per_s: knobs.bandwidth_kib * 1024,
            window_bytes: usize::try_from(knobs.window_kib * 1024).expect("windows are small"),
            split_pct: knobs.split_pct,
            idle: knobs.idle_s * SEC,
        }
    }

    pub(crate) fn link(&mut self, from: NodeIndex, to: NodeIndex) -> &mut LinkFaults {
        self.links.entry((from, to)).or_default()
    }

    /// Whether the link is up in both directions.
    pub(crate) fn connects(&self, one: NodeIndex, other: NodeIndex) -> bool {
        self.passes(one, other) && self.passes(other, one)
    }

    /// Whether the link is up and stalled in neither direction.
    pub(crate) fn is_working(&self, one: NodeIndex, other: NodeIndex, now: Time) -> bool {
        let is_clear = |ends| {
            self.links
                .get(ends)
                .is_none_or(|link| link.clogged_until.max(link.delayed_until) <= now)
        };
        self.connects(one, other) && [(one, other), (other, one)].iter().all(is_clear)
    }

    pub(crate) fn passes(&self, from: NodeIndex, to: NodeIndex) -> bool {
        self.links
            .get(&(from, to))
            .is_none_or(|link| link.cuts == 0)
    }

    pub(crate) fn draw_delay(&mut self) -> Time {
        self.delay + self.rng.range(0, self.jitter_ms) * MS + self.rng.below(MS / 4)
    }

    pub(crate) fn connections_of(&self, node: NodeIndex) -> Vec<u64> {
        self.connections
            .iter()
            .filter(|((one, other), _)| node == *one || node == *other)
            .map(|(_, connection)| connection.id)
            .collect()
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    pub(crate) fn open(
        &mut self,
        connection: &Connection,
        opener: NodeIndex,
        request: &OpenSession,
    ) -> u64 {
        let id = self.next_id();
        let [one, other] = connection.ends;
        let (mine, theirs) = if one.0 == opener {
            (one, other)
        } else {
            (other, one)
        };
        let end = |(node, epoch), reader| End {
            node,
            epoch,
            reader,
            was_admitted: false,
            awaits_first: !matches!(request.request, Request::Roster(_)),
            chunks: VecDeque::new(),
            unread_bytes: 0,
            last: 0,
            busy_until: 0,
            admitted_at: None,
        };
        let ends = [
            end(mine, Reader::Session(request.key)),
            end(theirs, Reader::AwaitingHello(FrameDecoder::new())),
        ];
        let connection = connection.id;
        self.streams.insert(
            id,
            Stream {
                connection,
                topic: request.topic,
                ends,
            },
        );
        id
    }

    /// Writes towards one end and returns the arrival time of each chunk.
    pub(crate) fn write(
        &mut self,
        now: Time,
        stream: u64,
        to_end: usize,
        chunk: Chunk,
    ) -> Vec<Time> {
        let Chunk::Bytes(mut bytes) = chunk else {
            return Vec::from_iter(self.write_chunk(now, stream, to_end, chunk));
        };
        let mut chunks = Vec::new();
        // A slow link delivers a frame in chunks of 100 ms.
        let chunk_max = usize::try_from(self.rate(stream, to_end) / 10).unwrap_or(usize::MAX);
        while chunk_max > 0 && bytes.len() > chunk_max {
            chunks.push(bytes.split_to(chunk_max));
        }
        if bytes.len() > 8 && self.rng.chance(self.split_pct) {
            chunks.push(bytes.split_to(1 + self.rng.index(bytes.len() - 1)));
        }
        chunks.push(bytes);
        chunks
            .into_iter()
            .filter_map(|chunk| self.write_chunk(now, stream, to_end, Chunk::Bytes(chunk)))
            .collect()
    }

    fn write_chunk(&mut self, now: Time, id: u64, to_end: usize, chunk: Chunk) -> Option<Time> {
        let delay = self.draw_delay();
        let rate = self.rate(id, to_end);
        let stream = self.streams.get_mut(&id)?;
        if matches!(stream.ends[to_end].reader, Reader::Gone) {
            return None;
        }
        let from = stream.ends[1 - to_end].node;
        let to = stream.ends[to_end].node;
        let link = self.links.entry((from, to)).or_default();
        let clogged_until = link.clogged_until;
        link.delayed_until = link.delayed_until.max(clogged_until);
        let bytes = match &chunk {
            Chunk::Bytes(bytes) => bytes.len(),
            Chunk::Fin => 1,
        };
        let busy = (bytes as u64 * SEC).checked_div(rate).unwrap_or(0);
        let end = &mut stream.ends[to_end];
        end.busy_until = end.busy_until.max(now) + busy;
        let at = (end.busy_until + delay).max(clogged_until).max(end.last);
        end.last = at;
        if let Chunk::Bytes(bytes) = &chunk {
            end.unread_bytes += bytes.len();
        }
        end.chunks.push_back((at, chunk));
        Some(at)
    }

    fn rate(&self, stream: u64, to_end: usize) -> u64 {
        let from = self
            .streams
            .get(&stream)
            .map(|open| open.ends[1 - to_end].node);
        *from
            .and_then(|node| self.uplinks.get(&node))
            .unwrap_or(&self.bytes_per_s)
    }

    /// Passes an end's first chunk through its node's downlink, where streams take turns. Returns
    /// when it will be through, unless it is, and calls `wake` with that time once.
    pub(crate) fn admit(
        &mut self,
        now: Time,
        stream: u64,
        end: usize,
        wake: impl FnOnce(Time),
    ) -> Option<Time> {
        let end = &mut self.streams.get_mut(&stream)?.ends[end];
        let link = self.downlinks.get_mut(&end.node)?;
        if end.admitted_at.is_none()
            && let Some((_, Chunk::Bytes(bytes))) = end.chunks.front()
        {
            link.busy_until =
                link.busy_until.max(now) + bytes.len() as u64 * SEC / link.bytes_per_s;
            wake(*end.admitted_at.insert(link.busy_until));
        }
        end.admitted_at.take_if(|at| *at <= now);
        end.admitted_at
    }

    /// Delays subsequent writes to `until` or later.
    pub(crate) fn hold_back(&mut self, stream: u64, to_end: usize, until: Time) {
        if let Some(stream) = self.streams.get_mut(&stream) {
            let end = &mut stream.ends[to_end];
            end.last = end.last.max(until);
        }
    }

    /// Stream ends with data in flight on a link.
    pub(crate) fn waiting(&self, from: NodeIndex, to: NodeIndex) -> Vec<(u64, usize)> {
        let ends = |(id, stream): (&u64, &Stream)| {
            let to_end = |end: &usize| {
                stream.ends[*end].node == to
                    && stream.ends[1 - end].node == from
                    && !stream.ends[*end].chunks.is_empty()
            };
            [0, 1].into_iter().find(to_end).map(|end| (*id, end))
        };
        self.streams.iter().filter_map(ends).collect()
    }

    /// Removes a stream once both ends have closed.
    pub(crate) fn sweep(&mut self, id: u64) {
        let gone = |end: &End| matches!(end.reader, Reader::Gone);
        if self
            .streams
            .get(&id)
            .is_some_and(|s| s.ends.iter().all(gone))
        {
            self.streams.remove(&id);
        }
    }
}

pub(crate) fn pair(one: NodeIndex, other: NodeIndex) -> (NodeIndex, NodeIndex) {
    (one.min(other), one.max(other))
}
