//! Joins the topics that the rosters list. It runs for as long as the node does, because a server has no application
//! that would ask for it.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use osier_core::{RecordHash, TopicId};
use osier_roster::Log;
use osier_runtime::{Rosters, uses_relays};
use tokio::sync::watch;

use crate::{
    Error, Osier, Result, Space, Topic, TopicLabel, leftover::Kept, node::Inner,
    topic::with_addresses,
};

/// The wait after a topic could not be joined, as on a full disk.
const RETRY_AFTER: Duration = Duration::from_secs(5);

impl Osier {
    /// Starts the tasks that closed spaces need. They end with the node.
    pub(crate) fn tend_closed_spaces(&self) {
        let Some(node) = self.inner.running() else {
            return;
        };
        osier_task::spawn(follow_all(Arc::downgrade(&self.inner), node.rosters()));
        // A browser is no server, and need not download that code.
        if !cfg!(target_family = "wasm")
            && let Some(asks) = node.take_host_asks()
        {
            osier_task::spawn(super::hosting::serve(Arc::downgrade(&self.inner), asks));
        }
    }

    /// Joins now what the closed spaces list under a name or id, or all that they list. A join leaves that to the
    /// background, so that a first screen does not wait for the other topics. A failure is among [`Osier::problems`].
    #[doc(hidden)]
    pub async fn join_listed(&self, named: Option<&str>) {
        let Some(node) = self.inner.running() else {
            return;
        };
        let rosters = node.rosters().borrow().clone();
        for (space, log) in rosters {
            if self.inner.spaces.followed.lock().get(&space) == Some(&self.state_in(&log, space)) {
                continue;
            }
            for (id, topic) in log.roster().topics() {
                let is_wanted =
                    named.is_none_or(|named| TopicLabel::may_mean(named, *id, &topic.name));
                if is_wanted && log.roster().lists_reader(*id, self.id()) {
                    let _ = self.join_sibling(space, *id, &topic.name).await;
                }
            }
        }
    }

    async fn join_sibling(&self, space: TopicId, id: TopicId, name: &str) -> Result<Topic> {
        let space = self.space(space)?;
        let listed = space.control.ticket.sibling(id, name)?.without_addresses();
        space.join_listed(&listed).await
    }

    /// What decides which topics this node has of a space.
    fn state_in(&self, log: &Log, space: TopicId) -> (RecordHash, bool) {
        (
            log.roster().last_decision(),
            log.roster().lists_reader(space, self.id()),
        )
    }
}

async fn follow_all(node: Weak<Inner>, mut rosters: watch::Receiver<Rosters>) {
    loop {
        let Some(node) = node.upgrade().map(|inner| Osier { inner }) else {
            return;
        };
        let present = rosters.borrow_and_update().clone();
        let followed = &node.inner.spaces.followed;
        followed
            .lock()
            .retain(|space, _| present.contains_key(space));
        let mut has_failed = false;
        for (id, log) in present {
            let state = node.state_in(&log, id);
            if followed.lock().get(&id) == Some(&state) {
                continue;
            }
            let health = node.inner.problems.health("roster", Some(id), "");
            match async { node.space(id)?.follow_roster().await }.await {
                Ok(()) | Err(Error::NoSpace(_)) => {
                    followed.lock().insert(id, state);
                    health.succeed();
                }
                Err(Error::Stopped) => return,
                Err(error) => {
                    health.fail(format_args!(
                        "cannot follow the space's list of topics: {error}"
                    ));
                    has_failed = true;
                }
            }
        }
        drop(node);
        tokio::select! {
            changed = rosters.changed() => if changed.is_err() { return },
            () = osier_task::sleep(RETRY_AFTER), if has_failed => {}
        }
    }
}

impl Space {
    /// Joins the topics that this node reads, gives them their present names, and deletes those that are erased.
    pub(crate) async fn follow_roster(&self) -> Result<()> {
        let inner = &self.node.inner;
        let record = inner
            .store()?
            .topic(self.id())?
            .ok_or(Error::NoSpace(self.id()))?;
        if let Some(node) = inner.running() {
            // The space may have moved to a server with another iroh relay.
            let bare = self.control.ticket.clone().without_addresses();
            let ticket = with_addresses(bare, &self.control.listed_archives()?);
            node.adopt_relays(&ticket, uses_relays(&record)).await;
        }
        self.all_topics().await?;
        let log = self.control.roster_log()?;
        let erased: Vec<TopicId> = log.iter().flat_map(|log| log.erased_topics()).collect();
        for topic in erased {
            self.delete_locally(topic).await?;
        }
        Ok(())
    }

    /// Like [`Space::joined_topics`], but does not leave those of a closed space to the background.
    pub(crate) async fn all_topics(&self) -> Result<Vec<Topic>> {
        if !self.is_closed() {
            return self.joined_topics();
        }
        let mut topics = Vec::new();
        for listed in self.listed()? {
            topics.push(self.join_listed(&listed).await?);
        }
        Ok(topics)
    }

    /// The bucket's copy goes first, because only the topic's record says where it is (`ROS-24`).
    async fn delete_locally(&self, id: TopicId) -> Result<()> {
        let _guard = self.node.inner.spaces.membership.lock().await;
        let known = self.node.topic(id).ok();
        let Some(topic) = known.filter(|topic| topic.ticket.closed_space() == Some(self.id()))
        else {
            return Ok(());
        };
        // No upload can begin after this.
        if let Some(node) = self.node.inner.running() {
            node.close(id).await?;
        }
        topic.delete_bucket_copy().await?;
        self.node.remove_topic(id, Kept::Nothing).await
    }
}
