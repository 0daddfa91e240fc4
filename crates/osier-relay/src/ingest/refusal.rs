//! Why the node does not store events, for the client's `OK` and for the operator (`NOS-263`).

use std::{sync::Arc, time::Duration};

use osier::{CommandError, Error, ErrorKind, Fault, NodeError, Osier, TopicId};
use osier_nostr::{Prefix, Reason};
use tokio::{
    sync::watch,
    task::block_in_place,
    time::{Instant, sleep, timeout},
};

use crate::{limit, relay::Relay};

/// A node that is not ready may get no more events, so it must find out by itself that it has room again.
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Measuring a topic reads all of it, so the next check waits this many times as long as the last one took.
const REST_PER_CHECK: u32 = 20;

/// How long a cause that cannot be checked is shown after the last refusal.
const SHOWN_FOR: Duration = Duration::from_mins(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// With the limit in bytes.
    TopicFull(u64),
    DiskFull,
    Recovering,
    NotPermitted,
    Busy,
    Other,
}

/// The last write that has failed.
#[derive(Debug, Clone)]
pub(crate) struct Refused {
    topic: TopicId,
    cause: Cause,
    text: String,
    at: Instant,
}

impl Cause {
    pub(crate) fn of(error: &Error) -> Self {
        if let Error::Node(NodeError::Command(CommandError::TopicFull(limit))) = error {
            return Self::TopicFull(*limit);
        }
        match error.kind() {
            ErrorKind::DiskFull => Self::DiskFull,
            ErrorKind::Recovering => Self::Recovering,
            ErrorKind::NotPermitted => Self::NotPermitted,
            _ if error.fault() == Fault::Busy => Self::Busy,
            _ => Self::Other,
        }
    }

    pub(crate) const fn is_lack_of_room(self) -> bool {
        matches!(self, Self::TopicFull(_) | Self::DiskFull)
    }
}

/// For a request to delete that is too large for the room that is kept for those.
pub(crate) fn removal_too_large() -> Reason {
    Reason::new(
        Prefix::Error,
        "the relay is full, and takes only short requests to delete; name at most 20 events in each",
    )
}

/// The reason to give the client.
pub(crate) fn refusal(error: &Error) -> Reason {
    let sentence = match Cause::of(error) {
        // The prefix tells the client to slow down.
        Cause::Busy => {
            return Reason::new(
                Prefix::RateLimited,
                "the relay's write queue is full; try again",
            );
        }
        Cause::TopicFull(_) => {
            "the relay is full: it has reached the size that its operator allows"
        }
        Cause::DiskFull => "the relay's disk is full; ask its operator",
        Cause::Recovering => {
            "the relay was restored, and stores nothing until it has recovered; ask its operator"
        }
        Cause::NotPermitted => "this node of the relay may not write; ask its operator",
        Cause::Other => {
            tracing::error!(%error, "events cannot be stored");
            "the relay cannot store events now; try again, or ask its operator"
        }
    };
    Reason::new(Prefix::Error, sentence)
}

impl Refused {
    /// `None` for overload, which passes by itself.
    pub(crate) fn new(topic: TopicId, error: &Error) -> Option<Self> {
        let cause = Cause::of(error);
        let remedy = match cause {
            Cause::Busy => return None,
            Cause::TopicFull(_) => "remove events, or raise limits.topic_bytes_max",
            Cause::DiskFull => "deletions still work",
            Cause::Recovering => "the topic's status names the next step",
            _ => error.hint(),
        };
        let short = topic.short();
        let mut text = format!("the Nostr relay refuses events for topic {short}: {error}");
        if !remedy.is_empty() {
            text = format!("{text} ({remedy})");
        }
        Some(Self {
            topic,
            cause,
            text,
            at: Instant::now(),
        })
    }

    async fn has_recovered(&self, osier: &Osier) -> bool {
        let (Cause::Recovering, Ok(topic)) = (self.cause, osier.topic(self.topic)) else {
            return false;
        };
        let detail = topic.completion().await;
        detail.is_some_and(|detail| !detail.is_recovering)
    }

    /// Blocks on the disk.
    fn lasts(&self, osier: &Osier) -> bool {
        let Ok(store) = osier.store() else {
            return false;
        };
        match self.cause {
            Cause::TopicFull(limit) => store
                .topic_bytes(self.topic)
                .is_ok_and(|bytes| bytes > limit),
            Cause::DiskFull => !store.has_room(),
            _ => self.at.elapsed() < SHOWN_FOR,
        }
    }
}

/// Lists the last refusal among the node's problems for as long as its cause lasts.
pub(crate) async fn report(relay: Arc<Relay>, mut refusals: watch::Receiver<Option<Refused>>) {
    let osier = &relay.osier;
    let mut at_start = find_lack_of_room(&relay, true).await;
    loop {
        let found = match at_start.take() {
            None => match timeout(CHECK_EVERY, refusals.changed()).await {
                Ok(Ok(())) => refusals.borrow_and_update().clone(),
                Ok(Err(_)) => return,
                Err(_) => find_lack_of_room(&relay, false).await,
            },
            found => found,
        };
        let Some(refused) = found else {
            continue;
        };
        // A refusal waits in the channel while the one before it is listed.
        if refused.has_recovered(osier).await {
            continue;
        }
        // `/readyz` shows only this word.
        let part = match refused.cause {
            Cause::TopicFull(_) => "topic_full",
            Cause::DiskFull => "disk_full",
            _ => "relay",
        };
        let health = osier.health(part, "refusal");
        health.warn(&refused.text);
        // A node without a grant may be meant only for reading, and must stay ready.
        if refused.cause.is_lack_of_room() {
            health.fail(&refused.text);
        }
        loop {
            let began = Instant::now();
            if refused.has_recovered(osier).await || !block_in_place(|| refused.lasts(osier)) {
                break;
            }
            let pause = match refused.cause {
                Cause::Recovering => limit::RECOVERY_CHECK_INTERVAL,
                _ => CHECK_EVERY,
            };
            sleep(pause.max(began.elapsed() * REST_PER_CHECK)).await;
        }
        health.succeed();
    }
}

/// A relay is also full when no client has tried it yet: after a start, or by what other nodes have accepted.
async fn find_lack_of_room(relay: &Relay, is_start: bool) -> Option<Refused> {
    let target = relay.target.borrow().clone();
    for topic in target.topics() {
        if !is_start
            && topic
                .completion()
                .await
                .is_none_or(|detail| detail.refusal.is_none())
        {
            continue;
        }
        let of_topic = relay
            .settings()
            .server
            .topic_bytes_max
            .map(CommandError::TopicFull);
        let of_disk = CommandError::DiskFull("it has no room beyond its reserve".to_owned());
        for cause in of_topic.into_iter().chain([of_disk]) {
            let refused = Refused::new(topic.id(), &Error::Node(NodeError::Command(cause)))?;
            // Most nodes have nothing to do with Nostr, and must stay ready.
            let has_events = || relay.index.view()?.has_events();
            if block_in_place(|| has_events().unwrap_or(true) && refused.lasts(&relay.osier)) {
                return Some(refused);
            }
        }
    }
    None
}
