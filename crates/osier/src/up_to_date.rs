//! A decision that depends on the history waits for it, or is refused (`ENT-240`).

use std::time::Duration;

use osier_core::{NodeId, Role};
use osier_session::Source;
use osier_status::{ProviderOutcome, Synced, TopicPhase, TopicState};
use osier_task::{Instant, sleep};

use crate::{
    error::{Error, Result},
    topic::Topic,
};

/// Enough for a node that has just started to sync with the archives in reach.
const WAIT_MAX: Duration = Duration::from_secs(10);

const POLL_EVERY: Duration = Duration::from_millis(50);

impl Topic {
    /// Waits until this node has what the archives have. `except` only gets the time to answer, since it may be
    /// gone for good.
    pub(crate) async fn require_up_to_date(&self, except: Option<NodeId>) -> Result<()> {
        let node = self.inner.node().await?;
        // A node that dials nobody cannot tell whether an archive is gone.
        let except = except.filter(|_| !self.inner.is_isolated());
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let (state, _) = node
                .state_in_detail(self.id())
                .await
                .ok_or(Error::UnknownTopic(self.id()))?;
            let is_overdue = Instant::now() >= deadline;
            match awaited_archive(&state, except) {
                Some(archive) if is_overdue => {
                    let topic = self.name().to_owned();
                    return Err(Error::NotUpToDate { topic, archive });
                }
                None if is_overdue || !except.is_some_and(|node| is_being_asked(&state, node)) => {
                    return Ok(());
                }
                Some(_) | None => {}
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// Whether opening the topic again would change nothing.
    pub(crate) async fn is_settled(&self) -> Result<bool> {
        let Some(state) = self.info().await?.state else {
            return Ok(false);
        };
        let has_floor_to_lift =
            !state.coverage.is_complete() && self.inner.store()?.offloads(self.id());
        Ok(state.phase == TopicPhase::Synced && !has_floor_to_lift)
    }
}

/// Whether the whole history is here now, and not only as of a bucket's last upload.
pub(crate) fn is_complete(synced: &Synced) -> bool {
    synced.coverage.is_complete() && synced.as_of.is_none()
}

fn is_being_asked(state: &TopicState, node: NodeId) -> bool {
    let found = state
        .providers
        .iter()
        .find(|provider| provider.node == node);
    let archive = found.filter(|provider| provider.trusted && provider.role == Role::Archive);
    archive.is_some_and(|archive| match archive.outcome_kind {
        ProviderOutcome::Streaming => true,
        ProviderOutcome::Unasked => matches!(state.phase, TopicPhase::Syncing | TopicPhase::Behind),
        _ => false,
    })
}

fn awaited_archive(state: &TopicState, except: Option<NodeId>) -> Option<NodeId> {
    if state.phase == TopicPhase::Synced && state.synced.as_ref().is_some_and(is_complete) {
        return None;
    }
    let mut archives = state
        .providers
        .iter()
        .filter(|provider| provider.trusted && provider.role == Role::Archive);
    let awaited = archives.find(|archive| {
        let is_drained = archive.connected && archive.outcome_kind == ProviderOutcome::Drained;
        !is_drained && Some(archive.node) != except
    });
    awaited.map(|archive| archive.node)
}
