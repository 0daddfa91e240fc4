//! The receiving side of streams.

use osier_core::KeyCache;
use osier_engine::{AskId, Input, SessionInput};
use osier_proto::{Message, Moved};

use super::{Event, NodeEvent, Work, World};
use crate::{
    event::NodeIndex,
    network::{CLIENT, Piece, Reader, pair},
    node::{Heard, Live},
};

impl World {
    pub(super) fn arrive(&mut self, id: u64, end: usize) {
        let Some(stream) = self.network.streams.get(&id) else {
            return;
        };
        let (node, life) = (stream.ends[end].node, stream.ends[end].life);
        if !self.lives(node, life) {
            // The node is gone. The sender finds out at the idle timeout.
            return;
        }
        match &stream.ends[end].reader {
            Reader::Session(key) => self.work.push_back(Work::Drive(node, *key)),
            Reader::Door(_) => self.at_the_door(id, end),
            Reader::Asked(_) | Reader::Gone => {}
        }
    }

    /// Takes the next chunk if it is due and the link is open.
    fn next_piece(&mut self, id: u64, end: usize) -> Option<Piece> {
        let stream = self.network.streams.get(&id)?;
        let (due, _) = stream.ends[end].pieces.front()?;
        if *due > self.now {
            return None;
        }
        let (from, to) = (stream.ends[1 - end].node, stream.ends[end].node);
        let link = *self.network.link(from, to);
        if link.cuts > 0 {
            return None;
        }
        if link.clogged_until > self.now {
            let retry = Event::Arrive { stream: id, end };
            self.queue.put(link.clogged_until, retry);
            return None;
        }
        let window = self.network.window_bytes;
        let delay = self.network.draw_delay();
        let stream = self.network.streams.get_mut(&id)?;
        let (_, piece) = stream.ends[end].pieces.pop_front()?;
        if let Piece::Bytes(bytes) = &piece {
            let before = stream.ends[end].unread_bytes;
            stream.ends[end].unread_bytes -= bytes.len();
            // The writer is blocked until this window update reaches it.
            let writer = &stream.ends[1 - end];
            if before >= window
                && let Reader::Session(key) = writer.reader
            {
                let wake = Event::Node(from, writer.life, NodeEvent::SessionWake(key));
                self.queue.put(self.now + delay, wake);
            }
        }
        Some(piece)
    }

    fn at_the_door(&mut self, id: u64, end: usize) {
        while let Some(piece) = self.next_piece(id, end) {
            let Piece::Bytes(bytes) = piece else {
                return self.close_end(id, end);
            };
            let stream = self.network.streams.get_mut(&id).expect("just read");
            let Reader::Door(decoder) = &mut stream.ends[end].reader else {
                return;
            };
            decoder.push(&bytes);
            match decoder.next_message() {
                Ok(None) => {}
                Ok(Some(Message::Hello(hello))) => {
                    stream.ends[end].reader = Reader::Asked(std::mem::take(decoder));
                    let (node, peer) = (stream.ends[end].node, stream.ends[CLIENT].node);
                    let request = Input::SessionAsked {
                        ask: AskId(id),
                        peer: self.node_id(peer),
                        binding: self.network.connections[&pair(node, peer)].binding,
                        hello: Box::new(hello),
                    };
                    return self.tell(node, request);
                }
                Ok(Some(_)) | Err(_) => return self.close_end(id, end),
            }
        }
    }

    /// The next input that a session's stream has ready.
    pub(super) fn read_stream(
        &mut self,
        index: NodeIndex,
        live: &mut Live,
    ) -> Option<SessionInput> {
        if live.told_closed {
            return None;
        }
        let last = loop {
            match live.decoder.next_message() {
                Ok(Some(message)) => {
                    if live.end == CLIENT {
                        note_heard(&mut live.heard, &message);
                    }
                    if let Message::Entries(batch) = &message {
                        self.meter.read((live.peer, index), live.topic, batch);
                    }
                    return Some(SessionInput::Message(message));
                }
                Ok(None) => {}
                Err(error) => break SessionInput::Malformed(error),
            }
            if std::mem::take(&mut live.bytes_read) {
                let partial = live.decoder.partial_bytes();
                return Some(SessionInput::Moved(Moved::Read { partial }));
            }
            match self.next_piece(live.stream, live.end) {
                Some(Piece::Bytes(bytes)) => {
                    live.decoder.push(&bytes);
                    live.bytes_read = true;
                }
                None if self.network.streams.contains_key(&live.stream) => return None,
                Some(Piece::Fin) | None => break SessionInput::Closed,
            }
        };
        live.told_closed = true;
        Some(last)
    }
}

fn note_heard(heard: &mut Heard, message: &Message) {
    match message {
        Message::HelloAck(ack) if heard.ack.is_none() => heard.ack = Some(ack.clone()),
        Message::Entries(entries) => {
            heard.count += entries.entries.len() as u64;
            heard.last = entries.entries.last().map(osier_core::WireEntry::hash);
        }
        Message::Complete(marker) => {
            if let Ok(marker) = marker.clone().verify(&mut KeyCache::new()) {
                heard.markers.push((marker.signer(), marker.into_inner()));
            }
        }
        _ => {}
    }
}
