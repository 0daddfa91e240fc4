//! The receiving side of streams.

use osier_core::KeyCache;
use osier_session::{Message, Moved};
use osier_sync::{AskId, Input, SessionInput};

use super::{Event, NodeEvent, Work, World};
use crate::{
    event::NodeIndex,
    network::{CLIENT, Chunk, Reader, pair},
    node::{Transcript, Transport},
};

impl World {
    pub(super) fn arrive(&mut self, id: u64, end: usize) {
        let Some(stream) = self.network.streams.get(&id) else {
            return;
        };
        let node = stream.ends[end].node;
        let epoch = stream.ends[end].epoch;
        if !self.is_current(node, epoch) {
            // The node is gone. The sender finds out at the idle timeout.
            return;
        }
        match &stream.ends[end].reader {
            Reader::Session(key) => self.work.push_back(Work::Drive(node, *key)),
            Reader::AwaitingHello(_) => self.read_hello(id, end),
            Reader::AwaitingGrant(_) | Reader::Gone => {}
        }
    }

    /// Takes the next chunk if it is due and the link is open.
    fn next_chunk(&mut self, id: u64, end: usize) -> Option<Chunk> {
        let stream = self.network.streams.get(&id)?;
        let (due, _) = stream.ends[end].chunks.front()?;
        if *due > self.now {
            return None;
        }
        let from = stream.ends[1 - end].node;
        let to = stream.ends[end].node;
        let link = *self.network.link(from, to);
        if link.cuts > 0 {
            return None;
        }
        if link.clogged_until > self.now {
            let retry = Event::Arrive { stream: id, end };
            self.queue.push(link.clogged_until, retry);
            return None;
        }
        let wake = |at| self.queue.push(at, Event::Arrive { stream: id, end });
        if self.network.admit(self.now, id, end, wake).is_some() {
            return None;
        }
        let window = self.network.window_bytes;
        let delay = self.network.draw_delay();
        let stream = self.network.streams.get_mut(&id)?;
        let (_, chunk) = stream.ends[end].chunks.pop_front()?;
        if let Chunk::Bytes(bytes) = &chunk {
            let before = stream.ends[end].unread_bytes;
            stream.ends[end].unread_bytes -= bytes.len();
            // The writer is blocked until this window update reaches it.
            let writer = &stream.ends[1 - end];
            if before >= window
                && let Reader::Session(key) = writer.reader
            {
                let wake = Event::Node(from, writer.epoch, NodeEvent::SessionWake(key));
                self.queue.push(self.now + delay, wake);
            }
        }
        Some(chunk)
    }

    fn read_hello(&mut self, id: u64, end: usize) {
        while let Some(chunk) = self.next_chunk(id, end) {
            let Chunk::Bytes(bytes) = chunk else {
                return self.close_end(id, end);
            };
            let stream = self.network.streams.get_mut(&id).expect("just read");
            let Reader::AwaitingHello(decoder) = &mut stream.ends[end].reader else {
                return;
            };
            decoder.push(&bytes);
            match decoder.next_message() {
                Ok(None) => {}
                Ok(Some(message @ (Message::Hello(_) | Message::ClosedHello(_)))) => {
                    let (hello, roster) = message.into_hello().expect("it is a hello");
                    stream.ends[end].reader = Reader::AwaitingGrant(std::mem::take(decoder));
                    let node = stream.ends[end].node;
                    let peer = stream.ends[CLIENT].node;
                    let request = Input::SessionRequested {
                        ask: AskId(id),
                        peer: self.node_id(peer),
                        binding: self.network.connections[&pair(node, peer)].binding,
                        hello: Box::new(hello),
                        roster,
                    };
                    return self.push_input(node, request);
                }
                Ok(Some(_)) | Err(_) => return self.close_end(id, end),
            }
        }
    }

    /// The next input that a session's stream has ready.
    pub(super) fn read_stream(
        &mut self,
        index: NodeIndex,
        transport: &mut Transport,
    ) -> Option<SessionInput> {
        if transport.input_closed {
            return None;
        }
        let last = loop {
            match transport.decoder.next_message() {
                Ok(Some(message)) => {
                    if transport.end == CLIENT {
                        record(&mut transport.transcript, &message);
                    }
                    if let Message::Entries(batch) = &message {
                        self.meter
                            .read((transport.peer, index), transport.topic, batch);
                    }
                    return Some(SessionInput::Message(message));
                }
                Ok(None) => {}
                Err(error) => break SessionInput::Malformed(error),
            }
            if std::mem::take(&mut transport.bytes_read) {
                let partial = transport.decoder.partial_bytes();
                return Some(SessionInput::Moved(Moved::Read { partial }));
            }
            match self.next_chunk(transport.stream, transport.end) {
                Some(Chunk::Bytes(bytes)) => {
                    transport.decoder.push(&bytes);
                    transport.bytes_read = true;
                }
                None if self.network.streams.contains_key(&transport.stream) => return None,
                Some(Chunk::Fin) | None => break SessionInput::Closed,
            }
        };
        transport.input_closed = true;
        Some(last)
    }
}

fn record(transcript: &mut Transcript, message: &Message) {
    match message {
        Message::HelloAck(ack) if transcript.ack.is_none() => transcript.ack = Some(ack.clone()),
        Message::Entries(entries) => {
            transcript.count += entries.entries.len() as u64;
            transcript.last = entries.entries.last().map(osier_core::WireEntry::hash);
        }
        Message::Complete(marker) => {
            if let Ok(marker) = marker.clone().verify(&mut KeyCache::new()) {
                transcript
                    .markers
                    .push((marker.signer(), marker.into_inner()));
            }
        }
        _ => {}
    }
}
