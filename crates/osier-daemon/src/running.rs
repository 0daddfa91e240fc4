//! The parts of a running node that follow its settings.

use std::mem::take;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use osier::Osier;
use osier_api::GroupDecider;
use osier_api::RelayInvite;
use osier_api::RelayMembers;
use osier_api::RelayMembership;
use osier_api::Reloaded;
use osier_api::RemovedGroup;
use osier_api::RevokedInvite;
use osier_api::hex;
use osier_daemon::Control;
use osier_relay::Attached;
use osier_relay::Handle;
use osier_relay::PublicKey;
use osier_relay::Reason;
use osier_relay::Target;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::task::block_in_place;

use crate::bridge::Intake;
use crate::bridge::{self};
use crate::command::reload::describe;
use crate::config::Config;
use crate::config::Layers;
use crate::config::NOT_A_KEY;
use crate::failure::Failure;
use crate::failure::Result;
use crate::output::Output;

pub(super) struct Running {
    out: Output,
    osier: Osier,
    relay: Option<Handle>,
    pub(super) intake: Arc<Intake>,
    state: Mutex<State>,
}

struct State {
    layers: Layers,
    config: Config,
    attached: Attached,
    target: Target,
    mirrors: JoinSet<()>,
}

/// Changing one of these reconnects the mirrors.
const ROUTING: [&str; 3] = ["relay.topic", "relay.route", "relay.mirrors"];

impl Running {
    pub(super) fn start(
        out: Output,
        osier: &Osier,
        layers: Layers,
        attached: Attached,
        target: Target,
        relay: Option<Handle>,
    ) -> Result<Arc<Self>> {
        let config = Config::from_layers(&layers)?;
        Ok(Arc::new(Self {
            out,
            osier: osier.clone(),
            relay,
            intake: Intake::of(&attached, osier, &config),
            state: Mutex::new(State {
                mirrors: bridge::mirrors(&config, &attached, &target),
                layers,
                config,
                attached,
                target,
            }),
        }))
    }

    /// Resolves the names of topics again, after one was joined or left.
    pub(super) fn follow_names(&self) {
        let mut state = self.state.lock();
        if let Some(new) = bridge::changed_target(&self.osier, &state.config, &state.target) {
            let ids: Vec<String> = new.topics().map(|it| it.id().short()).collect();
            self.retarget(&mut state, new);
            self.out
                .note(format!("published events go to {} now", ids.join(", ")));
        }
    }

    pub(super) async fn stop_mirrors(&self) {
        let mut mirrors = take(&mut self.state.lock().mirrors);
        mirrors.shutdown().await;
    }

    fn retarget(&self, state: &mut State, target: Target) {
        if let Some(relay) = &self.relay {
            relay.retarget(target.clone());
        }
        state.mirrors = bridge::mirrors(&state.config, &state.attached, &target);
        state.target = target;
    }

    /// Everything that can fail comes before the first change (`ACC-4`).
    fn apply_settings(&self) -> Result<Reloaded> {
        let mut state = self.state.lock();
        let (layers, mut report) = state.layers.reload()?;
        let mut config = Config::for_node(self.out, &layers)?;
        let old = &state.config.relay;
        let new = &mut config.relay;
        if old.relay_key.is_some() && old.relay_key != new.relay_key {
            report
                .needs_restart
                .extend(new.relay_key.map(|_| "relay.key_file".to_owned()));
            new.relay_key = old.relay_key;
            new.key = old.key.clone();
        }
        let reroutes = report.applied.iter().any(|it| ROUTING.contains(&&*it.key));
        let target = reroutes
            .then(|| bridge::target(self.out, &self.osier, &config))
            .transpose()?;
        let settings = bridge::settings(&config);
        if let Some(relay) = &self.relay {
            relay.reconfigure(&settings).map_err(|error| {
                Failure::other("cannot read the relay's members").because(error)
            })?;
        }
        state.attached.configure(settings);
        self.intake.configure(&config);
        state.layers = layers;
        state.config = config;
        if let Some(target) = target {
            self.retarget(&mut state, target);
        }
        Ok(report)
    }

    fn relay(&self) -> Result<&Handle, &'static str> {
        self.relay
            .as_ref()
            .ok_or("this node runs no relay; set listen_relay")
    }

    fn members_relay(&self) -> Result<&Handle, &'static str> {
        let relay = self.relay()?;
        relay.has_members().then_some(relay).ok_or(
            "this relay has no members; set relay.write or relay.read to \"members\", and run \
             `osier reload`",
        )
    }
}

impl Control for Running {
    fn reload(&self) -> Result<Reloaded, String> {
        block_in_place(|| self.apply_settings())
            .map_err(|failure| format!("the settings stay as they were: {failure}"))
            .inspect(|report| self.out.note(describe(report)))
            .inspect_err(|error| self.out.note(error))
    }

    fn members(&self) -> Result<RelayMembers, String> {
        let members = self
            .members_relay()?
            .members()
            .into_iter()
            .map(hex)
            .collect();
        Ok(RelayMembers { members })
    }

    fn set_member(
        &self,
        key: String,
        member: bool,
    ) -> BoxFuture<'_, Result<RelayMembership, String>> {
        async move {
            let key = PublicKey::parse(&key).ok_or(format!("not a public key: {NOT_A_KEY}"))?;
            let changed = self.members_relay()?.set_member(key, member).await;
            Ok(RelayMembership {
                key: hex(key),
                member,
                changed: changed.map_err(|why| sentence(&why))?,
            })
        }
        .boxed()
    }

    fn invite(&self) -> Result<RelayInvite, String> {
        let code = self
            .members_relay()?
            .invite()
            .map_err(|why| sentence(&why))?;
        Ok(RelayInvite { code })
    }

    fn revoke_invite(&self, code: String) -> BoxFuture<'_, Result<RevokedInvite, String>> {
        async move {
            let changed = self.members_relay()?.revoke_invite(&code).await;
            let changed = changed.map_err(|why| sentence(&why))?;
            Ok(RevokedInvite { changed })
        }
        .boxed()
    }

    fn decider(&self) -> Result<GroupDecider, String> {
        let node = self.relay()?.decider().map_err(|why| sentence(&why))?;
        Ok(GroupDecider {
            is_this_node: node == Some(self.osier.id()),
            node: node.map(hex),
        })
    }

    fn take_over(&self) -> BoxFuture<'_, Result<GroupDecider, String>> {
        async move {
            self.relay()?
                .take_over()
                .await
                .map_err(|why| sentence(&why))?;
            self.decider()
        }
        .boxed()
    }

    fn remove_group(&self, id: String) -> BoxFuture<'_, Result<RemovedGroup, String>> {
        async move {
            let changed = self.relay()?.remove_group(&id).await;
            let changed = changed.map_err(|why| sentence(&why))?;
            Ok(RemovedGroup { group: id, changed })
        }
        .boxed()
    }
}

fn sentence(reason: &Reason) -> String {
    let (_, sentence) = reason
        .text()
        .split_once(": ")
        .unwrap_or(("", reason.text()));
    sentence.to_owned()
}
