//! Finds the difference to a relay by negentropy (NIP-77, `NOS-242`).

use std::collections::BTreeSet;

use osier_nostr::{
    ClientMessage, Ending, EventId, OutboundRequest, Step, nip::nip77::NegInitiator,
};

use super::{Direction, MirrorError, Result, Transfer, reason_text};
use crate::limit;

const ACTION: &str = "to compare";

/// The ids that only we `have`, and those that we `need` from the relay.
#[derive(Debug, Default)]
pub(super) struct Difference {
    pub(super) have: Vec<EventId>,
    pub(super) need: Vec<EventId>,
    /// The comparison stopped early and must be repeated after the transfer.
    pub(super) more: bool,
}

impl Difference {
    /// Adds one frame's ids. Returns false once the limit is reached.
    fn add(&mut self, have: Vec<EventId>, need: Vec<EventId>, direction: Direction) -> bool {
        if direction != Direction::Pull {
            self.have.extend(have);
        }
        let is_full = self.need.len() + need.len() > limit::MIRROR_NEED_MAX;
        match (is_full, direction) {
            // A push fetches nothing, so another round would not shrink `need`. It only serves to
            // find deletions, and is truncated.
            (true, Direction::Push) => {}
            (more, _) => {
                self.more = more;
                self.need.extend(need);
            }
        }
        !self.more
    }
}

impl Transfer<'_> {
    /// The inner error says why negentropy is unavailable. The caller then reads by pages.
    pub(super) async fn compare(&mut self) -> Result<Result<Difference, String>> {
        let now = self.now();
        let link = &mut self.link;
        let filter = &self.options.filter;
        let view = self.mirror.index.view()?;
        let records = match view.records(filter, &self.viewer, now, u64::MAX) {
            Ok(records) => records,
            Err(error) if error.is_too_expensive() => return Ok(Err(error.to_string())),
            Err(error) => return Err(error.into()),
        };
        let (mut own, frame) = match NegInitiator::open(&records) {
            Ok(opened) => opened,
            Err(why) => return Ok(Err(why)),
        };
        // The comparison spans all our topics, so it cannot show which of the events that both
        // sides have are missing from the topic being filled.
        let mut in_other_topics = match self.target.filled_view(&self.mirror.index)? {
            Some(topic) if self.options.direction != Direction::Push => {
                tokio::task::block_in_place(|| topic.missing(&records))?
            }
            _ => BTreeSet::new(),
        };
        let id = link.next_id();
        let now = link.now();
        let patience = link.request_timeout();
        let (mut asking, open) =
            OutboundRequest::compare(id.clone(), filter.clone(), frame, patience, now);
        link.begin(ACTION, &mut asking, &open).await?;
        let mut difference = Difference::default();
        loop {
            let step = match link.step(ACTION, &mut asking, &open).await {
                Err(error @ MirrorError::Unreadable { .. }) => return Ok(Err(error.to_string())),
                step => step?,
            };
            let frame = match step {
                Step::Frame(frame) => frame,
                Step::Ended(Ending::Refused(reason)) => return Ok(Err(reason_text(&reason))),
                Step::Ended(_) => {
                    let why = "it does not answer NEG-OPEN; it may not support NIP-77";
                    return Ok(Err(why.to_owned()));
                }
                Step::None | Step::Event(_) | Step::Counted(_) | Step::Authenticate(_) => continue,
            };
            let id = id.clone();
            let found = match own.reply(&records, &frame) {
                Ok(found) => found,
                Err(why) => {
                    link.send(ACTION, &ClientMessage::NegClose { id }).await?;
                    return Ok(Err(why));
                }
            };
            for id in &found.have {
                in_other_topics.remove(id);
            }
            let has_room = difference.add(found.have, found.need, self.options.direction);
            let next = if has_room { found.next } else { None };
            let Some(frame) = next else {
                link.send(ACTION, &ClientMessage::NegClose { id }).await?;
                if !difference.more {
                    difference.need.extend(in_other_topics);
                }
                return Ok(Ok(difference));
            };
            link.send(ACTION, &ClientMessage::NegMsg { id, frame })
                .await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-242: memory is bounded however much a relay offers.
    #[test]
    fn offered_ids_are_bounded() {
        let frame = || vec![EventId::from_bytes([7; 32]); limit::MIRROR_NEED_MAX / 10];
        for direction in [Direction::Pull, Direction::Sync, Direction::Push] {
            let mut found = Difference::default();
            let frames = (0..20).take_while(|_| found.add(frame(), frame(), direction));
            let frames = frames.count();
            assert!(found.need.len() <= limit::MIRROR_NEED_MAX + frame().len());
            assert_eq!(found.more, direction != Direction::Push);
            assert_eq!(
                frames == 20,
                direction == Direction::Push,
                "own events are all pushed"
            );
            assert_eq!(found.have.is_empty(), direction == Direction::Pull);
        }
    }
}
