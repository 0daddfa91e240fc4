//! Tells the operator why a relay whose topics are complete sends no `finish`, and what ends that (`NOS-60`, `NOS-262`).

use std::{sync::Arc, time::Duration};

use osier::{NodeId, Osier, Topic, TopicId, internal::Health};
use tokio::{task::block_in_place, time::sleep};

use super::topics::Completion;
use crate::{ingest::import_records::ImportRecord, relay::Relay};

const CHECK_EVERY: Duration = Duration::from_secs(2);

pub(crate) async fn warn(relay: Arc<Relay>, completion: Arc<Completion>) {
    let of_archives = relay.osier.health("relay", "away");

    loop {
        sleep(CHECK_EVERY).await;
        // Most nodes have nothing to do with Nostr, and should not be warned.
        let is_used = || {
            relay.has_had_clients()
                || block_in_place(|| relay.index.view()?.has_events()).unwrap_or(true)
        };
        let absent = completion
            .absent_archive()
            .filter(|_| relay.settings().server.nostr.finish_needs_sync && is_used());
        report(
            &of_archives,
            absent.map(|absent| absence(&relay.osier, absent)),
        );
        // Handing this thread's tasks to another would be most of an idle relay's work.
        if completion.imports().has_changes() {
            block_in_place(|| completion.imports().update());
        }
    }
}

pub(super) fn report_imports(topic: &Topic, records: &[&ImportRecord]) {
    report(
        &topic.health("relay", "import"),
        records
            .first()
            .map(|first| unfinished(topic.id(), first, records.len())),
    );
}

fn report(health: &Health, cause: Option<String>) {
    match cause {
        Some(cause) => health.note(format_args!(
            "the Nostr relay sends no `finish` and no exact counts, because {cause}"
        )),
        None => health.succeed(),
    }
}

fn absence(osier: &Osier, (id, archive): (TopicId, NodeId)) -> String {
    let topic = id.short();
    let remedy = match block_in_place(|| source_of_trust(osier, id, archive)) {
        Some("grant") => format!("run `osier revoke {topic} {archive}` on the topic's owner"),
        _ => format!("run `osier trust rm {topic} {archive}` on each node"),
    };
    format!(
        "the archive {} of topic {topic} is away, and may have accepted events. Start it, or make it reachable. If it is gone for \
         good, {remedy}, and keep it off",
        archive.short()
    )
}

fn source_of_trust(osier: &Osier, topic: TopicId, archive: NodeId) -> Option<&'static str> {
    let topic = osier.topic(topic).ok()?;
    // An owner may have granted itself a rank, but cannot be revoked.
    if archive == topic.owner() {
        return None;
    }
    let mut rows = topic.trust_list().ok()?.into_iter();
    rows.find(|row| row.node == archive).map(|row| row.source)
}

fn unfinished(topic: TopicId, record: &ImportRecord, count: usize) -> String {
    let topic = topic.short();
    let among = if count > 1 {
        format!(", the first of {count}")
    } else {
        String::new()
    };
    format!(
        "node {} has not finished an import{among}. If that is no longer running, repeat it, or give up its \
         missing events with `osier import {topic} --give-up {}`",
        record.node.short(),
        record.id()
    )
}
