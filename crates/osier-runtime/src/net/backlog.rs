//! Slows a topic's downloads while it offloads more slowly than they arrive (`TIE-202`).

use osier_core::TopicId;
use osier_task::{Instant, block_in_place, sleep};

use super::NetContext;
use crate::limit::{BACKLOG_POLL, BACKLOG_WAIT_MAX};

/// Call it before a download hears that its batch is durable. Other topics are not held up.
pub(super) async fn wait_for_offloading(net: &NetContext, topic: TopicId) {
    let until = Instant::now() + BACKLOG_WAIT_MAX;
    while Instant::now() < until && block_in_place(|| net.source.is_backlogged(topic)) {
        sleep(BACKLOG_POLL).await;
    }
}
