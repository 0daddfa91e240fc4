//! The client's side of a survey: a range exchange that asks for no entries (`SES-31`).

use std::collections::VecDeque;

use osier_core::{EntryHash, NodeId, OrderKey, Role, Seq, SignedEntry, Timestamp};
use osier_reconcile::{Bound, Frame, FrameWriter, Item, ReconcileError};
use osier_view::{View, ViewError, range_item};

use super::{
    ReplayNext, SurveyRequest,
    spans::{Choice, Span, Spans},
};
use crate::{
    client::ClientConfig,
    fault::{Fault, Violation},
    limit::{RANGE_FRAME_BYTES_MAX, SURVEY_OWN_ENTRIES_MAX, SURVEY_ROUNDS_MAX, SURVEY_SAVING_MIN},
    message::{HelloAck, Message, RangeFrame},
    transfer::damaged,
    window,
};

#[derive(Debug)]
pub(crate) struct Survey {
    request: SurveyRequest,
    spans: Spans,
    /// The floor of the compared window.
    window: OrderKey,
    /// Whether the provider never prunes, and so counts as a replica (`STO-225`).
    is_replica: bool,
    /// This node's unreplicated entries that the provider has not been asked about, in chain order.
    own: VecDeque<(Seq, Item)>,
    /// The last own entry that it has been asked about.
    asked: Option<Seq>,
    rounds: u32,
    /// The result, while the answer to the last question is outstanding.
    floor: Option<OrderKey>,
}

/// What the session does after a message.
#[derive(Debug)]
pub(crate) enum SurveyAction {
    Wait,
    Send(RangeFrame),
    End(ReplayNext),
}

impl Survey {
    pub(crate) fn new(
        request: SurveyRequest,
        ack: &HelloAck,
        config: &ClientConfig,
        view: &dyn View,
    ) -> Result<Self, ViewError> {
        let compared = ack.window.map_or(ack.summary.set, |window| window.set);
        Ok(Self {
            request,
            spans: Spans::new(compared.count()),
            window: ack.window.map_or(OrderKey::MIN, |window| window.floor),
            is_replica: ack.role != Role::Replay && ack.summary.coverage.is_complete(),
            own: unreplicated(view, config.me, request.unreplicated)?,
            asked: None,
            rounds: 0,
            floor: None,
        })
    }

    pub(crate) fn on_message(
        &mut self,
        message: &Message,
        view: &dyn View,
    ) -> Result<SurveyAction, Fault> {
        match (message, self.floor) {
            (Message::Alive(_) | Message::Peers(_) | Message::Checkpoints(_), _) => {
                Ok(SurveyAction::Wait)
            }
            (Message::Range(frame), None) => self.on_range(&frame.0, view),
            (Message::Want(want), Some(floor)) if want.last && want.hashes.is_empty() => {
                Ok(self.fetch(floor))
            }
            // The provider lacks an own entry, or has given up. An ordinary session deals with both.
            _ => Ok(SurveyAction::End(ReplayNext::Ordinary)),
        }
    }

    fn on_range(&mut self, frame: &[u8], view: &dyn View) -> Result<SurveyAction, Fault> {
        self.rounds += 1;
        self.spans.divide(&bounds(frame)?);
        let Some(mut choice) = self.spans.choose(self.request.keep, self.request.now) else {
            return Ok(SurveyAction::End(ReplayNext::Ordinary));
        };
        if self.rounds >= SURVEY_ROUNDS_MAX {
            choice.coarse.clear();
        }
        let lowest = choice.lowest.lower.floor();
        let floor = OrderKey {
            time: Timestamp::from_millis(lowest.time),
            hash: EntryHash::from_bytes(lowest.id),
        };
        let is_final = choice.coarse.is_empty();
        let own = self.take_own_below(&choice.lowest.lower);
        let strands_own_entries = !own.is_empty() && !self.is_replica;
        if strands_own_entries || is_final && !self.saves_enough(&choice, floor, view)? {
            return Ok(SurveyAction::End(ReplayNext::Ordinary));
        }
        if is_final && own.is_empty() {
            return Ok(self.fetch(floor));
        }
        if is_final {
            self.floor = Some(floor);
        }
        Ok(SurveyAction::Send(question(&own, &choice.coarse)))
    }

    /// Whether enough of the entries below `floor` are not here yet.
    fn saves_enough(
        &self,
        choice: &Choice,
        floor: OrderKey,
        view: &dyn View,
    ) -> Result<bool, ViewError> {
        let in_window = window::set_above(view, &self.window)?.count();
        let held = in_window.saturating_sub(window::set_above(view, &floor)?.count());
        Ok(floor > self.window && choice.skipped.saturating_sub(held) >= SURVEY_SAVING_MIN)
    }

    /// Takes the beginning of the own chain that lies below `bound`, and returns it in range order.
    fn take_own_below(&mut self, bound: &Bound) -> Vec<Item> {
        let mut taken = Vec::new();
        while let Some(&(seq, item)) = self.own.front()
            && item.is_below(bound)
        {
            self.own.pop_front();
            self.asked = Some(seq);
            taken.push(item);
        }
        taken.sort_unstable();
        taken
    }

    fn fetch(&self, floor: OrderKey) -> SurveyAction {
        // One branch of a fork says nothing about the other.
        let next = self.own.front().map(|(seq, _)| *seq);
        let replicated = self.asked.filter(|asked| next != Some(*asked));
        SurveyAction::End(ReplayNext::Fetch { floor, replicated })
    }
}

/// The entries of `me` from `first` on. Those below the local floor are tips, and are kept anyway.
fn unreplicated(
    view: &dyn View,
    me: NodeId,
    first: Seq,
) -> Result<VecDeque<(Seq, Item)>, ViewError> {
    let floor = view.summary().coverage.floor();
    let after = Seq::new(first.get().saturating_sub(1));
    let mut own = VecDeque::new();
    for (seq, hash) in view.chain(&me, after, SURVEY_OWN_ENTRIES_MAX)? {
        let Some(Ok(entry)) = view.entry(&hash)?.map(SignedEntry::parse) else {
            return Err(damaged(&hash));
        };
        let key = entry.trust_stored().order_key();
        if window::contains(floor.as_ref(), &key) {
            own.push_back((seq, range_item(&key)));
        }
    }
    Ok(own)
}

/// The bounds between a frame's ranges, strictly ascending.
fn bounds(frame: &[u8]) -> Result<Vec<Bound>, Fault> {
    if frame.len() > RANGE_FRAME_BYTES_MAX {
        return Err(Violation::RangeLong.into());
    }
    let malformed = ReconcileError::<ViewError>::Malformed;
    let mut ranges = Frame::decode(frame).map_err(malformed)?.ranges();
    let mut bounds = Vec::new();
    while let Some(range) = ranges.next_range().map_err(malformed)? {
        if bounds.last().is_none_or(|last| *last < range.upper) {
            bounds.push(range.upper);
        }
    }
    Ok(bounds)
}

/// Lists each `own` entry in a range that can hold no other, so the provider requests those that
/// it lacks and sends nothing. Disagrees about the `coarse` spans, so the provider divides them.
fn question(own: &[Item], coarse: &[Span]) -> RangeFrame {
    let mut frame = FrameWriter::new();
    let mut at = Bound::ZERO;
    for item in own {
        let lower = Bound::at_item(item);
        if at < lower {
            frame.skip(&lower);
        }
        at = just_after(item);
        frame.ids(&at, &[item.id]);
    }
    let of_nothing = osier_reconcile::Summary::default().fingerprint();
    for span in coarse {
        if at < span.lower {
            frame.skip(&span.lower);
        }
        frame.fingerprint(&span.upper, &of_nothing);
        at = span.upper;
    }
    RangeFrame(frame.finish().into())
}

fn just_after(item: &Item) -> Bound {
    let mut id = item.id;
    for byte in id.iter_mut().rev() {
        *byte = byte.wrapping_add(1);
        if *byte != 0 {
            return Bound::at_item(&Item::new(item.time, id));
        }
    }
    Bound::at_time(item.time.saturating_add(1))
}
