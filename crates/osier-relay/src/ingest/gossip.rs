//! Ephemeral items between the relay's nodes, in parts if they exceed one message (`NOS-115`).

use std::sync::Arc;

use bytes::Bytes;
use osier::{Kind, PassedOn, Topic};
use osier_nostr::{
    groups::forward,
    parts::{self, Assembler},
};
use parking_lot::Mutex;
use tokio::{sync::mpsc, task::block_in_place, time::sleep};

use crate::{ingest::ephemeral::Ephemeral, limit};

/// A single message is preferred, because older releases ignore parts.
pub(crate) async fn send(topic: &Topic, kind: Kind, item: Bytes) -> osier::Result<PassedOn> {
    let whole = topic.pass_on(kind, item.clone()).await?;
    if whole != PassedOn::TooLarge {
        return Ok(whole);
    }
    let Some(parts) = parts::split(kind, &item) else {
        return Ok(PassedOn::TooLarge);
    };
    // Giving up halfway wastes the parts already sent, so it waits a little for the rate limit.
    let mut retries = 0;
    for part in parts.into_iter().map(Bytes::from) {
        loop {
            match topic.pass_on(parts::KIND, part.clone()).await? {
                PassedOn::Sent => break,
                PassedOn::TooMany if retries < limit::PART_RETRIES_MAX => {
                    retries += 1;
                    sleep(limit::PART_RETRY_DELAY).await;
                }
                failed => return Ok(failed),
            }
        }
    }
    Ok(PassedOn::Sent)
}

/// Takes the items of all served topics.
#[derive(Debug)]
pub(crate) struct Inbound {
    assembler: Mutex<Assembler>,
    ephemeral: Arc<Ephemeral>,
    for_groups: mpsc::Sender<Bytes>,
}

impl Inbound {
    /// Also returns the messages about changes to groups.
    pub(crate) fn new(ephemeral: Arc<Ephemeral>) -> (Arc<Self>, mpsc::Receiver<Bytes>) {
        let (for_groups, messages) = mpsc::channel(limit::FORWARDED_REQUESTS_MAX);
        let inbound = Self {
            assembler: Mutex::default(),
            ephemeral,
            for_groups,
        };
        (Arc::new(inbound), messages)
    }

    pub(crate) fn receive(&self, kind: Kind, item: Bytes) {
        if kind != parts::KIND {
            return self.deliver(kind, item);
        }
        let whole = self.assembler.lock().add(&item);
        if let Some((kind, item)) = whole {
            self.deliver(kind, item.into());
        }
    }

    fn deliver(&self, kind: Kind, item: Bytes) {
        if kind == forward::KIND {
            // A request that finds no room is sent again.
            let _ = self.for_groups.try_send(item);
        } else {
            block_in_place(|| self.ephemeral.receive_remote(kind, &item));
        }
    }
}
