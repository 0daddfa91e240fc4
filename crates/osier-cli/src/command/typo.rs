//! Catches a mistyped node id. An id has no checksum, so a typo names a node that never appears.

use osier_api::Providers;

use crate::{
    client::Client,
    failure::{Failure, Result},
};

/// Ids are random, so no two real ones are this close.
const WRONG_DIGITS_MAX: usize = 8;

/// Refuses an id that is almost that of a connected node.
pub(super) fn refuse_mistyped(client: &Client, typed: &str) -> Result {
    if !client.is_running() {
        return Ok(());
    }
    // The list covers every topic, and a fault in one must not prevent a command about another.
    let Ok(list) = client.get::<Providers>("/v1/providers") else {
        return Ok(());
    };
    for row in list.providers {
        let known = row.provider.node;
        // One that is not connected may itself come from an earlier typo.
        if row.provider.connected && is_typo_of(typed, known.as_str()) {
            return Err(Failure::usage("the node id is mistyped")
                .because("it differs in a few digits from that of a connected node")
                .hint(format!("Repeat the command with {known}")));
        }
    }
    Ok(())
}

fn is_typo_of(typed: &str, id: &str) -> bool {
    let pairs = typed.bytes().zip(id.bytes());
    let wrong = pairs.filter(|(a, b)| !a.eq_ignore_ascii_case(b)).count();
    typed.len() == id.len() && (1..=WRONG_DIGITS_MAX).contains(&wrong)
}
