//! The sending side of streams.

use osier_proto::{Message, encode_frame};

use super::{Event, World};
use crate::{
    event::NodeIndex,
    liar::Said,
    network::{Piece, Reader},
    node::Live,
};

impl World {
    /// Sends a message, through the node's lie if it has one.
    pub(super) fn say(&mut self, index: NodeIndex, live: &mut Live, message: Message) {
        if matches!(message, Message::Want(_)) && !live.heard.markers.is_empty() {
            live.heard.repaired = true;
        }
        let end = 1 - live.end;
        let Some(telling) = &mut live.telling else {
            self.write_message(live.stream, end, &message);
            return;
        };
        let memory = &mut self.nodes[index].memory;
        for said in telling.say(message, memory, &mut self.dice.liar) {
            match said {
                Said::Message(message) => self.write_message(live.stream, end, &message),
                Said::Later(message, wait) => {
                    let piece = Piece::Bytes(encode_frame(&message));
                    self.network.hold_back(live.stream, end, self.now + wait);
                    self.write_piece(live.stream, end, piece);
                }
                Said::Raw(bytes) => self.write_piece(live.stream, end, Piece::Bytes(bytes)),
            }
        }
    }

    pub(super) fn write_message(&mut self, stream: u64, end: usize, message: &Message) {
        if let Some(open) = self.network.streams.get(&stream) {
            let from = open.ends[1 - end].node;
            trace!(self, from, "-> stream {stream} {}", message.name());
        }
        self.write_piece(stream, end, Piece::Bytes(encode_frame(message)));
    }

    pub(super) fn write_piece(&mut self, stream: u64, end: usize, piece: Piece) {
        if let (Piece::Bytes(bytes), Some(open)) = (&piece, self.network.streams.get(&stream)) {
            let [from, to] = [1 - end, end].map(|end| open.ends[end].node);
            self.meter.wrote(from, to, bytes.len());
        }
        for at in self.network.write(self.now, stream, end, piece) {
            self.queue.put(at, Event::Arrive { stream, end });
        }
    }

    pub(super) fn close_end(&mut self, stream: u64, end: usize) {
        self.write_piece(stream, 1 - end, Piece::Fin);
        if let Some(open) = self.network.streams.get_mut(&stream) {
            open.ends[end].reader = Reader::Gone;
            open.ends[end].pieces.clear();
        }
        self.network.sweep(stream);
    }
}
