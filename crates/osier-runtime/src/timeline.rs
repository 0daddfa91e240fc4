//! Delivers the engine's word on each open timeline to its reader.
//!
//! Only the latest state matters, so there is no queue: a slow reader skips the ones between.

use std::collections::BTreeMap;

use osier_core::TopicId;
use osier_sync::{Input, TimelineId, TimelineState, Wanted};
use tokio::sync::watch;

use crate::{error::NodeError, handle::Node, limit::TIMELINES_MAX};

/// The engine's side of one timeline. Dropping it closes the timeline.
#[derive(Debug)]
pub struct TimelineFeed {
    topic: TopicId,
    id: TimelineId,
    states: watch::Receiver<Option<TimelineState>>,
}

impl TimelineFeed {
    /// The latest state. `None` until the engine has answered.
    pub fn state(&mut self) -> Option<TimelineState> {
        self.states.borrow_and_update().clone()
    }

    /// Waits for a state that [`Self::state`] has not returned. Returns `false` once the topic is
    /// closed. Cancel-safe.
    pub async fn changed(&mut self) -> bool {
        self.states.changed().await.is_ok()
    }

    pub async fn resize(&self, node: &Node, wanted: Wanted) -> Result<(), NodeError> {
        let input = Input::Timeline {
            topic: self.topic,
            timeline: self.id,
            wanted: Some(wanted),
        };
        node.apply(input).await
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timelines {
    last: u64,
    open: BTreeMap<TimelineId, (TopicId, watch::Sender<Option<TimelineState>>)>,
}

impl Timelines {
    /// Returns the feed, and the input that opens the timeline in the engine.
    pub(crate) fn add(
        &mut self,
        topic: TopicId,
        wanted: Wanted,
    ) -> Result<(TimelineFeed, Input), NodeError> {
        if self.open.len() >= TIMELINES_MAX {
            return Err(NodeError::TooManyWatchers(topic));
        }
        self.last += 1;
        let id = TimelineId(self.last);
        let (sender, states) = watch::channel(None);
        self.open.insert(id, (topic, sender));
        let input = Input::Timeline {
            topic,
            timeline: id,
            wanted: Some(wanted),
        };
        Ok((TimelineFeed { topic, id, states }, input))
    }

    pub(crate) fn deliver(&self, id: TimelineId, state: TimelineState) {
        if let Some((_, sender)) = self.open.get(&id) {
            sender.send_replace(Some(state));
        }
    }

    /// Forgets the timelines whose feeds were dropped, and returns the inputs that close them.
    pub(crate) fn take_abandoned(&mut self) -> Vec<Input> {
        let abandoned = self
            .open
            .extract_if(.., |_, (_, sender)| sender.is_closed());
        let close = |(timeline, (topic, _))| Input::Timeline {
            topic,
            timeline,
            wanted: None,
        };
        abandoned.map(close).collect()
    }

    /// Ends the topic's feeds.
    pub(crate) fn remove(&mut self, topic: TopicId) {
        self.open.retain(|_, (of, _)| *of != topic);
    }
}
