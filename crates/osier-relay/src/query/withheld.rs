//! Tells the operator what a node withholds because it lacks part of the history (`NOS-260`).

use std::{sync::Arc, time::Duration};

use tokio::{task::block_in_place, time::sleep};

use crate::{limit, query::topics::Completion, relay::Relay};

/// Events arrive by sync, usually right after the node has joined.
const CHECK_EVERY: Duration = Duration::from_secs(5);

const RECOVERING: &str = "until this node has recovered the entries that it has lost, its Nostr relay shows no \
                          group events, which are those with an h tag";

const PARTIAL: &str = "this node keeps only recent history, so its Nostr relay shows no group events, and \
                       no events that are dated before that history; as a light node that follows a \
                       moderator, it shows none at all. To serve them, join as a peer";

pub(crate) async fn warn(relay: Arc<Relay>, completion: Arc<Completion>) {
    let health = relay.osier.health("relay", "withheld");
    let gate = &relay.index.db().settings().gate;
    let mut pause = CHECK_EVERY;
    loop {
        sleep(pause).await;
        pause = CHECK_EVERY;
        // Most light nodes have nothing to do with Nostr, and should not be warned.
        let has_events = || block_in_place(|| relay.index.view()?.has_events()).unwrap_or(true);
        if !gate.lacks_records() || gate.groups().is_none() && !has_events() {
            health.succeed();
        } else if completion.keeps_everything() {
            health.warn(RECOVERING);
            pause = limit::RECOVERY_CHECK_INTERVAL;
        } else {
            health.warn(PARTIAL);
        }
    }
}
