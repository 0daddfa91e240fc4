//! Does what `osier status` tells a person to do.

use std::time::{Duration, Instant};

use super::{PATIENCE, node::Node, poll};

/// The arguments of the command that the status recommends.
pub(crate) fn until_advised(node: &Node, command: &str) -> String {
    poll(
        Instant::now() + PATIENCE,
        Duration::from_millis(200),
        || {
            let status = node.ok(&["status"]);
            let mut quoted = status
                .split('`')
                .filter_map(|part| part.strip_prefix("osier "));
            quoted
                .find(|words| words.split(' ').any(|word| word == command))
                .map(str::to_owned)
                .ok_or(status.clone())
        },
    )
}

pub(crate) fn follow_advice(node: &Node, command: &str) {
    node.ok(&until_advised(node, command).split(' ').collect::<Vec<_>>());
}
