//! The sending side of streams.

use osier_session::{Message, encode_frame};

use super::{Event, World};
use crate::{
    check::exclusion::Sent,
    event::NodeIndex,
    liar::Outgoing,
    network::{Chunk, Reader},
    node::Transport,
};

impl World {
    /// Sends a message, through the node's lie if it has one.
    pub(super) fn send(
        &mut self,
        index: NodeIndex,
        transport: &mut Transport,
        mut message: Message,
    ) {
        if let Message::Hello(hello) = &mut message
            && self.nodes[index].spec.signs_no_hello
        {
            hello.token = None;
        }
        if matches!(message, Message::Want(_)) && !transport.transcript.markers.is_empty() {
            transport.transcript.repaired = true;
        }
        let end = 1 - transport.end;
        let Some(liar) = &mut transport.liar else {
            self.write_message(transport.stream, end, &message);
            return;
        };
        let memory = &mut self.nodes[index].memory;
        for outgoing in liar.corrupt(message, memory, &mut self.rng.liar) {
            match outgoing {
                Outgoing::Message(message) => self.write_message(transport.stream, end, &message),
                Outgoing::Forged(message) => {
                    self.checks.forged_streams.insert(transport.stream);
                    self.write_message(transport.stream, end, &message);
                }
                Outgoing::Later(message, wait) => {
                    let chunk = Chunk::Bytes(encode_frame(&message));
                    self.network
                        .hold_back(transport.stream, end, self.now + wait);
                    self.write_chunk(transport.stream, end, chunk);
                }
                Outgoing::Raw(bytes) => {
                    self.write_chunk(transport.stream, end, Chunk::Bytes(bytes));
                }
            }
        }
    }

    pub(super) fn write_message(&mut self, stream: u64, end: usize, message: &Message) {
        if let Some(open) = self.network.streams.get_mut(&stream) {
            let [from, to] = [1 - end, end].map(|end| open.ends[end].node);
            let topic = open.topic;
            let is_first = std::mem::take(&mut open.ends[end].awaits_first);
            // A receipt waits for the disk, so it ends an exchange that began at the admission.
            let has_begun = open.ends[end].was_admitted && matches!(message, Message::Receipt(_));
            let sent = if is_first && !has_begun {
                Sent::First(message)
            } else {
                Sent::Further(message)
            };
            trace!(self, from, "-> stream {stream} {}", message.name());
            self.check_sent((from, to), topic, sent);
        }
        self.write_chunk(stream, end, Chunk::Bytes(encode_frame(message)));
    }

    pub(super) fn write_chunk(&mut self, stream: u64, end: usize, chunk: Chunk) {
        if let Chunk::Bytes(bytes) = &chunk
            && let Some(open) = self.network.streams.get(&stream)
        {
            let [from, to] = [1 - end, end].map(|end| open.ends[end].node);
            self.meter.wrote(from, to, bytes.len());
        }
        for at in self.network.write(self.now, stream, end, chunk) {
            self.queue.push(at, Event::Arrive { stream, end });
        }
    }

    pub(super) fn close_end(&mut self, stream: u64, end: usize) {
        self.write_chunk(stream, 1 - end, Chunk::Fin);
        if let Some(open) = self.network.streams.get_mut(&stream) {
            open.ends[end].reader = Reader::Gone;
            open.ends[end].chunks.clear();
        }
        self.network.sweep(stream);
    }
}
