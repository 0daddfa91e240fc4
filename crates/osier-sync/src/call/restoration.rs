//! How far a node has come that rebuilds a topic from its own bucket (`BKT-7`).

use osier_core::{NodeId, Ticket, Timestamp};
use osier_status::{BucketOutcome, TopicPhase, TopicState};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Restoration {
    Reading,
    /// The store had the history, or a provider has sent it.
    WithoutBucket,
    /// With the time of the bucket's snapshot.
    FromBucket(Option<Timestamp>),
    Failed(String),
}

impl Restoration {
    pub fn of(state: &TopicState, me: NodeId) -> Self {
        let is_synced = state.synced.as_ref().is_some_and(|synced| {
            synced.as_of.is_none() && synced.coverage.reaches(&state.coverage)
        });
        if state.has_everything || is_synced || state.phase == TopicPhase::Diverged {
            return Self::WithoutBucket;
        }
        let Some(own) = state.buckets.iter().find(|bucket| bucket.writer == me) else {
            return Self::Failed("the owner has withdrawn its bucket".to_owned());
        };
        match own.outcome {
            BucketOutcome::Verified => Self::FromBucket(own.as_of),
            // A slow read is reported as failed while it goes on.
            BucketOutcome::Failed if own.retry_ms != Some(0) => {
                let problem = own
                    .problem
                    .as_deref()
                    .unwrap_or("its bucket cannot be read");
                Self::Failed(problem.to_owned())
            }
            BucketOutcome::Unread | BucketOutcome::Reading | BucketOutcome::Failed => Self::Reading,
        }
    }

    /// Whether [`Input::DeclareRestored`](crate::Input::DeclareRestored) follows.
    ///
    /// A bucket speaks of the past. If no other archive can speak of the present, restoring is the operator's decision
    /// that the bucket and the members have all there is. In a closed space that is the owner's decision: a sequencer
    /// may have signed records since (`BKT-211`).
    pub fn declares(&self, ticket: &Ticket) -> bool {
        matches!(self, Self::FromBucket(_)) && ticket.closed_space().is_none()
    }
}
