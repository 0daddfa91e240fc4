//! Runs transfers with other relays, for the local API and for `relay.mirrors`.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

use osier::internal::Health;
use osier_api::{MirrorDirection, MirrorReport, MirrorRequest};
use osier_relay::{
    Attached, Direction, EventKey, Extent, Filter, Mirror, PublicKey, Target, TransferOptions,
    TransferReport, limit,
};
use serde_json::Value;
use tokio::{task::JoinSet, time::sleep};

use crate::config::Config;

/// A connection that outlasts the time to connect counts as working.
const WORKS_AFTER: Duration = limit::MIRROR_CONNECT_TIMEOUT.saturating_mul(2);

/// Follows the relays in `relay.mirrors` until dropped, provided that some topic takes events.
pub(crate) fn follow_mirrors(config: &Config, attached: &Attached, target: &Target) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    if target.topics().next().is_none() {
        return tasks;
    }
    for url in &config.relay.mirrors {
        let options = TransferOptions {
            url: url.as_str().to_owned(),
            filter: Filter::default(),
            direction: Direction::Pull,
            key: None,
            again: false,
            private_groups: false,
            patience: limit::MIRROR_TIMEOUT,
        };
        let health = attached.health("mirror", &options.url);
        tasks.spawn(keep_following(
            attached.mirror(),
            target.clone(),
            options,
            health,
        ));
    }
    tasks
}

async fn keep_following(mirror: Mirror, target: Target, options: TransferOptions, health: Health) {
    let health = ClearedOnDrop(health);
    let mut delay = Duration::ZERO;
    loop {
        let started = Instant::now();
        let mut following = pin!(mirror.follow(&target, &options));
        let Err(error) = tokio::select! {
            ended = &mut following => ended,
            () = sleep(WORKS_AFTER) => {
                health.0.succeed();
                following.await
            }
        };
        health.0.warn(format_args!("{error}; reconnecting"));
        delay = reconnect_delay(delay, started.elapsed());
        sleep(delay).await;
    }
}

/// A mirror that a reload has removed is no longer a problem.
struct ClearedOnDrop(Health);

impl Drop for ClearedOnDrop {
    fn drop(&mut self) {
        self.0.succeed();
    }
}

/// Exponential backoff, which a long-lived connection resets.
pub fn reconnect_delay(previous: Duration, uptime: Duration) -> Duration {
    const MIN: Duration = Duration::from_secs(1);
    const MAX: Duration = Duration::from_mins(1);
    if uptime > MAX {
        MIN
    } else {
        (previous * 2).clamp(MIN, MAX)
    }
}

pub fn parse_key(hex: &str) -> Option<EventKey> {
    let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(hex.trim().as_bytes());
    EventKey::from_bytes(&bytes.ok()?.try_into().ok()?)
}

/// Writes the npubs in a filter's `authors` and `#p` in hex, as relays expect them.
pub fn with_hex_keys(filter: &str) -> String {
    let Ok(Value::Object(mut fields)) = serde_json::from_str(filter) else {
        return filter.to_owned();
    };
    let mut is_changed = false;
    for name in ["authors", "#p"] {
        let keys = fields.get_mut(name).and_then(Value::as_array_mut);
        for key in keys.into_iter().flatten() {
            let npub = key.as_str().filter(|text| text.starts_with("npub1"));
            if let Some(parsed) = npub.and_then(PublicKey::parse) {
                *key = parsed.to_string().into();
                is_changed = true;
            }
        }
    }
    if is_changed {
        Value::Object(fields).to_string()
    } else {
        filter.to_owned()
    }
}

/// A request for a transfer that cannot be carried out.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidTransfer {
    #[error("in the filter, {0}")]
    Filter(String),
    #[error("the key is not 64 hex digits")]
    Key,
}

pub(crate) fn transfer_options(request: MirrorRequest) -> Result<TransferOptions, InvalidTransfer> {
    let filter = Filter::parse(&with_hex_keys(request.filter.as_deref().unwrap_or("{}")));
    let key = match request.key {
        Some(hex) => Some(parse_key(&hex).ok_or(InvalidTransfer::Key)?),
        None => None,
    };
    Ok(TransferOptions {
        url: request.url,
        filter: filter.map_err(|error| InvalidTransfer::Filter(error.to_string()))?,
        direction: match request.direction {
            MirrorDirection::Pull => Direction::Pull,
            MirrorDirection::Push => Direction::Push,
            MirrorDirection::Sync => Direction::Sync,
        },
        key,
        again: request.again == Some(true),
        private_groups: request.private_groups == Some(true),
        patience: request
            .patience_s
            .map_or(limit::MIRROR_TIMEOUT, Duration::from_secs),
    })
}

pub(crate) fn api_report(report: TransferReport) -> MirrorReport {
    MirrorReport {
        paged_because: report.paged_because,
        complete: report.extent == Extent::Everything,
        incomplete_because: match report.extent {
            Extent::Part(why) => Some(why.to_owned()),
            _ if report.rejected > report.needless => Some(format!(
                "it has refused {} of the events",
                report.rejected - report.needless
            )),
            Extent::Nothing | Extent::Everything | Extent::AllServed => None,
        },
        resumed: report.resumed,
        received: report.received,
        stored: report.stored,
        held: report.held,
        refused: report.refused,
        withheld: report.withheld,
        sent: report.sent,
        taken: report.taken,
        rejected: report.rejected,
        protected: report.protected,
        reasons: report.reasons,
        warning: report.unhosted_groups.map(super::warning_about_groups),
    }
}
