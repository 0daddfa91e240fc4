//! How a command reaches the node of a data directory: the running one over its local API, or, for
//! what needs no network, the same API served by this very process over the store.

use std::{net::TcpStream, time::Duration};

use osier::{Home, Osier};
use osier_console::{Console, Settings};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::{
    bridge::{self, Intake},
    client::Client,
    config::Config,
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    store_failure,
};

/// Time for a node to say who it is. It asks neither disk nor engine for that, so one that takes
/// longer is stopped, or has no time for anybody.
const TELLS_WITHIN: Duration = Duration::from_secs(5);

/// A way to a node, for as long as it lives.
#[derive(Debug)]
pub(crate) struct NodeConnection {
    /// Its API.
    pub(crate) api: Client,
    here: Option<EmbeddedNode>,
}

/// A node without network in this process.
#[derive(Debug)]
struct EmbeddedNode {
    runtime: Runtime,
    osier: Osier,
    console: Console,
}

/// What to do when nothing was ever made in the data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    /// Say so.
    Refuse,
    /// Make key and store.
    Create,
}

impl NodeConnection {
    /// The running node; or this process over the store.
    pub(crate) fn any(config: &Config, missing: Missing) -> Result<Self> {
        if let Some(api) = running(config)? {
            return Ok(Self { api, here: None });
        }
        let home = Home::at(&config.data_dir);
        if missing == Missing::Refuse && !home.is_initialised() {
            return Err(nothing_here(config));
        }
        let here = EmbeddedNode::start(config, &home)?;
        let token = home
            .read_token()
            .map_err(|error| store_failure::from(&error))?;
        let api = Client::new(here.console.address(), &token);
        Ok(Self {
            api,
            here: Some(here),
        })
    }

    /// The running node, for what only it can do.
    pub(crate) fn running(config: &Config) -> Result<Self> {
        let api = running(config)?.ok_or_else(|| no_node(config))?;
        Ok(Self { api, here: None })
    }

    /// Whether the node runs in another process, with network.
    pub(crate) fn is_running(&self) -> bool {
        self.here.is_none()
    }
}

impl Drop for NodeConnection {
    fn drop(&mut self) {
        if let Some(here) = self.here.take() {
            here.runtime.block_on(async {
                here.console.shutdown().await;
                here.osier.shutdown().await;
            });
        }
    }
}

impl EmbeddedNode {
    fn start(config: &Config, home: &Home) -> Result<Self> {
        let runtime = Runtime::new()
            .map_err(|error| Failure::other("cannot start worker threads").because(error))?;
        let (osier, console) = runtime.block_on(async {
            let bridge = bridge::prepare(config);
            let osier = Osier::builder()
                .data_dir(home.dir())
                .replay_entries(config.replay_entries)
                .projection(bridge.projection())
                .offline()
                .open()
                .await
                .map_err(|error| store_failure::from(&error))?;
            let out = Output::detect(true);
            let attached = bridge::attach(out, bridge, &osier)?;
            let token = osier
                .new_token()
                .map_err(|error| store_failure::from(&error))?;
            let listen = ([127, 0, 0, 1], 0).into();
            let mut settings = Settings::new(listen, token);
            settings.request_bytes_max = config.request_bytes_max;
            settings.nostr = Some(Intake::of(&attached, &osier, config));
            let console = Console::start(osier.clone(), settings)
                .await
                .map_err(|error| {
                    Failure::other("cannot serve the API to this command").because(error)
                })?;
            Ok((osier, console))
        })?;
        Ok(Self {
            runtime,
            osier,
            console,
        })
    }
}

/// The API of the node that runs on this data directory, if one does.
///
/// # Errors
/// If one seems to run and cannot be asked.
fn running(config: &Config) -> Result<Option<Client>> {
    let home = Home::at(&config.data_dir);
    let Some(run) = home.read_run() else {
        return Ok(None);
    };
    // A node that was killed leaves its files behind, and another program may have its port.
    let Some(address) = run
        .api
        .filter(|address| TcpStream::connect_timeout(address, TELLS_WITHIN).is_ok())
    else {
        return Ok(None);
    };
    let token = home
        .read_token()
        .map_err(|error| store_failure::from(&error))?;
    let api = Client::new(address, &token);
    let told = api
        .who(TELLS_WITHIN)?
        .filter(|told| told["node"] == json!(run.node));
    Ok(told.map(|_| api))
}

fn start_hint(config: &Config) -> String {
    format!(
        "Start one with `osier run --data-dir {}`",
        config.data_dir.display()
    )
}

fn no_node(config: &Config) -> Failure {
    let what = format!("no node is running on {}", config.data_dir.display());
    Failure::new(Exit::NoNode, what).hint(start_hint(config))
}

pub(crate) fn nothing_here(config: &Config) -> Failure {
    let what = format!("there is no node in {}", config.data_dir.display());
    let next = format!("{}, or name another directory", start_hint(config));
    Failure::new(Exit::NoNode, what).hint(next)
}
