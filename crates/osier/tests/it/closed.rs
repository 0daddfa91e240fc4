//! Closed spaces between nodes on loopback (`specs/23-closed-spaces.md`).

mod devices;
mod leaving;
mod members;
mod servers;

use std::{future::Future, net::SocketAddr, time::Duration};

use osier::{
    CommandError, Error, MemberId, NodeError, Osier, Roster, RosterError, ServerToken, Space,
    TimelineUpdate, Topic, Window, Writing,
};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(40);

/// A space on a server, with the topic `general`. Its owner is not the server.
struct Club {
    folder: TempDir,
    server: Osier,
    owner: Person,
}

struct Person {
    node: Osier,
    space: Space,
}

async fn open(folder: &TempDir, name: &str) -> Osier {
    let builder = Osier::builder()
        .data_dir(folder.path().join(name))
        .mdns(false);
    let builder = builder
        .listen(SocketAddr::from(([127, 0, 0, 1], 0)))
        .keep_port(true);
    builder.open().await.expect("a node opens")
}

fn token_of(server: &Osier) -> ServerToken {
    server.server_token(1, None).expect("it is running")
}

impl Club {
    async fn found() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let server = open(&folder, "server").await;
        let node = open(&folder, "owner").await;
        let space = node
            .create_closed_space("club", Some(&token_of(&server)))
            .await;
        let space = space.expect("the server takes it");
        space
            .create_topic(Writing::Open, "general")
            .await
            .expect("the owner may");
        let owner = Person { node, space };
        Self {
            folder,
            server,
            owner,
        }
    }

    async fn node(&self, name: &str) -> Osier {
        open(&self.folder, name).await
    }

    async fn admit(&self, name: &str) -> Person {
        let invite = self
            .owner
            .space
            .invite(1, None)
            .await
            .expect("the owner may");
        let node = self.node(name).await;
        let space = node.join_link(&invite).await.expect("the invite is open");
        Person { node, space }
    }

    async fn close(self, others: &[&Osier]) {
        for node in others
            .iter()
            .copied()
            .chain([&self.owner.node, &self.server])
        {
            node.shutdown().await;
        }
    }
}

impl Person {
    fn id(&self) -> MemberId {
        self.space
            .roster()
            .expect("it has a roster")
            .me
            .expect("it has joined")
    }

    async fn topic(&self, name: &str) -> Topic {
        let found = async {
            loop {
                if let Some(topic) = self.space.topic(name).await.expect("the store is read") {
                    return topic;
                }
                sleep(Duration::from_millis(20)).await;
            }
        };
        in_time(name, found).await
    }

    async fn until_roster(&self, holds: impl Fn(&Roster) -> bool) -> Roster {
        let mut watch = self.space.watch_roster().expect("it is closed");
        let found = async {
            loop {
                let roster = watch.next().await.expect("the node runs");
                if holds(&roster) {
                    return roster;
                }
            }
        };
        in_time("the roster", found).await
    }
}

async fn in_time<T>(what: &str, work: impl Future<Output = T>) -> T {
    let done = timeout(PATIENCE, work).await;
    done.unwrap_or_else(|_| panic!("{what} has not come in time"))
}

async fn until_screen(topic: &Topic, holds: impl Fn(&TimelineUpdate) -> bool) -> TimelineUpdate {
    let mut timeline = topic.timeline(Window::newest(50)).await.expect("it opens");
    let mut last = None;
    let found = async {
        loop {
            let update = timeline
                .next()
                .await
                .expect("it is open")
                .expect("it reads");
            if holds(&update) {
                return update;
            }
            last = Some((update.status.clone(), texts(&update)));
        }
    };
    let found = timeout(PATIENCE, found).await;
    found.unwrap_or_else(|_| panic!("{:?} still shows {last:?}", topic.name()))
}

fn texts(update: &TimelineUpdate) -> Vec<String> {
    let texts = update.messages.iter().filter_map(osier::Message::text);
    texts.map(str::to_owned).collect()
}

/// Waits for a proven screen with just these texts, none of them pending.
async fn shows(topic: &Topic, expected: &[&str]) -> TimelineUpdate {
    let is_it = |update: &TimelineUpdate| {
        let is_settled = update.messages.iter().all(|message| !message.is_pending);
        update.status.unproven.is_none() && is_settled && texts(update) == expected
    };
    until_screen(topic, is_it).await
}

#[track_caller]
fn refusal<T>(result: Result<T, Error>) -> RosterError {
    match result.map(drop) {
        Err(Error::Node(NodeError::Command(CommandError::Roster(error)))) => error,
        other => panic!("not refused by the roster: {other:?}"),
    }
}
