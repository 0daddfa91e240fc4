//! The node's Nostr side, as the settings describe it.
//!
//! | module | purpose |
//! | --- | --- |
//! | `settings` | translates the `[relay]` section into the relay's settings |
//! | [`destination`], `target` | which topics receive published events |
//! | `gated_kinds` | keeps the gate shut for commands on the stopped node |
//! | `mirror` | transfers with other relays |
//! | `figures` | the counters of a running relay |
//! | `service` | what the local API's Nostr and moderation routes work with |

pub mod destination;
mod figures;
pub(crate) mod gated_kinds;
mod mirror;
mod service;
mod settings;
mod target;

use std::net::SocketAddr;

use osier::Osier;
use osier_relay::{Attached, Bridge, Gate, RelayError, Server, Target, UnhostedGroups};

pub use self::mirror::{parse_key, reconnect_delay, with_hex_keys};
pub(crate) use self::{
    figures::figures,
    mirror::{InvalidTransfer, api_report, follow_mirrors, transfer_options},
    service::NostrService,
    settings::settings,
    target::{changed_target, target},
};
use crate::{DaemonError, Reporter, config::Config, error::Result, iroh_relay::ServedRelay};

/// Creates the event index, which must exist before the node opens its store.
pub(crate) fn prepare(config: &Config) -> Bridge {
    Bridge::new(settings(config))
}

/// Like [`prepare`], and also gates what the node's last run has.
pub(crate) fn prepare_offline(config: &Config) -> Result<Bridge> {
    let mut settings = settings(config);
    let mut kinds = gated_kinds::saved(&config.data_dir)?;
    kinds.extend(settings.nostr.gate.kinds());
    settings.nostr.gate = Gate::of(kinds);
    Ok(Bridge::new(settings))
}

/// Catches the event index up with the log.
pub(crate) fn attach(reporter: &dyn Reporter, bridge: Bridge, osier: &Osier) -> Result<Attached> {
    let attached = bridge.attach(osier, &mut *reporter.index_progress());
    attached.map_err(DaemonError::EventIndex)
}

/// Starts the relay. Falls back to a free port if the default one is busy.
pub(crate) async fn serve(
    reporter: &dyn Reporter,
    config: &Config,
    attached: Attached,
    target: Target,
    iroh: Option<&ServedRelay>,
) -> Result<Server> {
    if let Some(iroh) = iroh
        && let Some(listener) = iroh.take_shared_port()
    {
        let served = attached.serve_on(listener, Some(iroh.relay.clone()), target);
        return served.await.map_err(DaemonError::Relay);
    }
    let served = match attached.clone().serve(target.clone()).await {
        Err(RelayError::Bind { listen, cause }) if config.listen_relay_is_default => {
            reporter.note(&format!(
                "{listen} is taken ({cause}): the relay takes a free port"
            ));
            let free = SocketAddr::new(listen.ip(), 0);
            attached.listen(free).serve(target).await
        }
        served => served,
    };
    served.map_err(DaemonError::Relay)
}

/// For the operator who has started an import or a pull.
pub(crate) fn warning_about_groups(unhosted: UnhostedGroups) -> String {
    let what = match unhosted {
        UnhostedGroups::Hidden => {
            "belong to groups that this node does not host, so it hides them. To show them"
        }
        UnhostedGroups::Public => {
            "name a group, and everybody can read them here while relay.groups is off. If such a group is private"
        }
    };
    format!("some of these events {what}, follow \"Moving a group here\" in docs/guide/groups.md")
}
