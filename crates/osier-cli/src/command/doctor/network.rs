//! Checks of the node, its ports and its reachability.

use std::net::{TcpListener, UdpSocket};

use netdev::Interface;
use osier_api::Relay;
use osier_daemon::{
    config::{Config, Mdns},
    iroh_relay,
};

use super::{Check, CheckResult, CheckStatus, Context};
use crate::{exit::Exit, text::one_line};

/// Reports the running node's addresses or, if none is running, whether one could start.
pub(super) fn node(context: &Context) -> Vec<CheckResult> {
    let check = Check("node");
    let config = &context.config;
    match context.connect_running().and_then(|node| node.info()) {
        Ok(node) => {
            let running = check.ok(format!("running, reached at {}", node.addresses.join(", ")));
            let problems = node.problems.iter().map(|problem| {
                let verdict = if problem.serious {
                    CheckStatus::Bad
                } else {
                    CheckStatus::Warn
                };
                Check("problem").report(verdict, &problem.part, &one_line(&problem.text))
            });
            [running].into_iter().chain(problems).collect()
        }
        Err(failure) if failure.exit == Exit::NoNode => {
            let mut findings = vec![check.ok("not running"), api_port(config), p2p_port(config)];
            if context.home().store_path().exists() {
                findings.push(store(context));
            }
            findings
        }
        Err(failure) => {
            let hint = "if this persists, restart the node; its process id is in `run.json`";
            vec![check.report(CheckStatus::Bad, failure.to_string(), hint)]
        }
    }
}

fn api_port(config: &Config) -> CheckResult {
    let check = Check("API port");
    let address = config.listen_api;
    let Err(error) = TcpListener::bind(address) else {
        return check.ok(format!("{address} is free"));
    };
    let seen = format!("{address}: {error}");
    if config.listen_api_is_default {
        return check.report(CheckStatus::Warn, seen, "`osier run` will use a free port");
    }
    let hint = "stop what uses it, or choose another with --listen-api";
    check.report(CheckStatus::Bad, seen, hint)
}

fn p2p_port(config: &Config) -> CheckResult {
    let check = Check("peer port");
    let address = config.listen_p2p;
    match UdpSocket::bind(address) {
        Ok(_) => check.ok(format!("{address} can be bound (UDP)")),
        Err(error) => {
            let hint = "stop what uses it, or choose another with --listen-p2p";
            check.report(CheckStatus::Bad, format!("{address}: {error}"), hint)
        }
    }
}

fn store(context: &Context) -> CheckResult {
    let check = Check("store");
    match context.connect() {
        Ok(_) => check.ok("opens"),
        Err(failure) => {
            let hint = "docs/troubleshooting.md explains each message";
            check.report(CheckStatus::Bad, failure.to_string(), hint)
        }
    }
}

pub(super) fn reachability(config: &Config) -> CheckResult {
    let check = Check("reachability");
    if config.listen_p2p.ip().is_loopback() {
        let hint = "listen on 0.0.0.0 to be reached from other machines";
        return check.report(CheckStatus::Warn, "this machine only", hint);
    }
    let is_usable = |interface: &Interface| {
        interface.is_up() && !interface.is_loopback() && !interface.ip_addrs().is_empty()
    };
    if !netdev::interfaces().any(|interface| is_usable(&interface)) {
        let hint = "connect this machine to a network; a running node needs no restart";
        return check.report(CheckStatus::Warn, "no network: this machine only", hint);
    }
    let lan = match config.discovery.mdns {
        Mdns::Auto | Mdns::On => "mDNS is on",
        Mdns::Off => "mDNS is off",
    };
    let outside = match config.discovery.relays.len() {
        _ if config.iroh_relay.serve => "reached through its own iroh relay".to_owned(),
        0 if config.announce_p2p.is_empty() => {
            "no relay: other networks need a route to this machine".to_owned()
        }
        0 => "no relay: other networks use announce_p2p".to_owned(),
        relays => format!("reached through {relays} relays"),
    };
    let dns = match (config.discovery.dns, config.discovery.relays.is_empty()) {
        (true, false) => "; the relay is published in DNS",
        (true, true) => "; DNS discovery has no effect without discovery.relays",
        (false, _) => "",
    };
    check.ok(format!("{lan}; {outside}{dns}"))
}

/// Whether others can use the URL that tickets name for the built-in iroh relay.
pub(super) fn iroh_relay(context: &Context) -> Option<CheckResult> {
    let check = Check("iroh relay");
    let config = &context.config;
    // A running node may have other settings than this command.
    let running = context.connect_running();
    let url = match running.and_then(|node| node.get::<Relay>("/v1/relay")) {
        Ok(relays) => relays.iroh_relay?.url,
        Err(_) if config.iroh_relay.serve => iroh_relay::expected_url(config),
        Err(_) => return None,
    };
    let is_behind_proxy =
        config.iroh_relay.serve && iroh_relay::listen_address(config).ip().is_loopback();
    let is_local = ["http://127.", "http://[::1]", "http://localhost"]
        .iter()
        .any(|start| url.starts_with(start));
    let (seen, hint) = if is_local {
        let hint = "set iroh_relay.url to the URL of a proxy, or listen on 0.0.0.0";
        ("tickets name a loopback address: this machine only", hint)
    } else if !url.starts_with("https") {
        let hint = "put a TLS proxy in front, and set iroh_relay.url to its URL";
        ("it has no TLS: pages served over HTTPS cannot use it", hint)
    } else if is_behind_proxy && config.relay.proxies.is_empty() {
        let hint = "list the proxy in relay.proxies";
        ("its limit per address cannot see past the proxy", hint)
    } else {
        return Some(check.ok(format!("tickets name {url}")));
    };
    Some(check.report(CheckStatus::Warn, seen, hint))
}
