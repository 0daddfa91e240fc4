//! Finding the difference by negentropy (NIP-77).

use osier_nostr::{
    Asking, ClientMessage, Ending, EventId, Filter, Step,
    nip::{nip17::Viewer, nip77::NegAsking},
};

use super::{Direction, Link, Mirror, MirrorError, words};
use crate::limit;

const DOING: &str = "to compare";

/// What each end has and the other lacks.
#[derive(Debug, Default)]
pub(super) struct Difference {
    pub(super) have: Vec<EventId>,
    pub(super) need: Vec<EventId>,
    /// Whether there is more of it, to be found when this has been evened out.
    pub(super) more: bool,
}

impl Difference {
    /// Adds what a frame has told; false when that is as much as is moved at once.
    fn add(&mut self, have: Vec<EventId>, need: Vec<EventId>, direction: Direction) -> bool {
        if direction != Direction::Pull {
            self.have.extend(have);
        }
        let is_full = self.need.len() + need.len() > limit::MIRROR_NEED_MAX;
        match (is_full, direction) {
            // Of events that are not fetched only the deletions matter that name them, and there
            // will not be fewer: the rest is left out.
            (true, Direction::Push) => {}
            (more, _) => {
                self.more = more;
                self.need.extend(need);
            }
        }
        !self.more
    }
}

impl Mirror {
    /// Compares what matches here and there, or says why it cannot be: then there are pages.
    pub(super) async fn compare(
        &self,
        link: &mut Link,
        (filter, direction): (&Filter, Direction),
        viewer: &Viewer,
    ) -> Result<Result<Difference, String>, MirrorError> {
        let now = self.clock.now().wall;
        let view = self.index.view()?;
        let records = match view.records(filter, viewer, now, u64::MAX) {
            Ok(records) => records,
            Err(error) if error.is_too_much() => return Ok(Err(error.to_string())),
            Err(error) => return Err(error.into()),
        };
        let (mut own, frame) = match NegAsking::open(&records) {
            Ok(opened) => opened,
            Err(why) => return Ok(Err(why)),
        };
        let id = link.next_id();
        let (now, patience) = (link.now(), link.for_asking());
        let (mut asking, open) = Asking::compare(id.clone(), filter.clone(), frame, patience, now);
        link.begin(DOING, &mut asking, &open).await?;
        let mut difference = Difference::default();
        loop {
            let frame = match link.step(DOING, &mut asking, &open).await? {
                Step::Frame(frame) => frame,
                Step::Ended(Ending::Refused(reason)) => return Ok(Err(words(&reason))),
                Step::Ended(_) => {
                    let why = "it does not answer NEG-OPEN; it may not know NIP-77";
                    return Ok(Err(why.to_owned()));
                }
                Step::None | Step::Event(_) | Step::Counted(_) | Step::Authenticate(_) => continue,
            };
            let id = id.clone();
            let found = match own.reply(&records, &frame) {
                Ok(found) => found,
                Err(why) => {
                    link.send(DOING, &ClientMessage::NegClose { id }).await?;
                    return Ok(Err(why));
                }
            };
            let goes_on = difference.add(found.have, found.need, direction);
            let Some(frame) = found.next.filter(|_| goes_on) else {
                link.send(DOING, &ClientMessage::NegClose { id }).await?;
                return Ok(Ok(difference));
            };
            link.send(DOING, &ClientMessage::NegMsg { id, frame })
                .await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-72: what a relay offers is taken in bounded parts, whatever it claims to have.
    #[test]
    fn what_is_offered_is_bounded() {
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
