//! The addresses and tickets that `osier run` prints at startup.

use std::{fmt, net::SocketAddr};

use osier::RunFile;
use osier_daemon::Daemon;
use serde::Serialize;

use super::systemd;
use crate::{
    command::topic::TICKET_ADMITS_NOBODY,
    failure::Result,
    output::Output,
    text::{one_line, or_dash},
};

pub(super) fn print(out: Output, daemon: &Daemon, run: RunFile) -> Result {
    let osier = daemon.osier();
    let spaces = osier.spaces()?;
    let mut topics = Vec::new();
    for topic in osier.topics()? {
        topics.push(Topic {
            kind: if spaces.iter().any(|space| space.id() == topic.id()) {
                "space"
            } else {
                "topic"
            },
            id: topic.id().to_string(),
            name: topic.name().to_owned(),
            ticket: topic.ticket()?.to_string(),
            is_closed: topic.is_closed(),
        });
    }
    let banner = Banner {
        node: run.node.to_string(),
        pid: run.pid,
        addresses: run.addresses,
        p2p: run.p2p,
        api: run.api.map(|api| format!("http://{api}")),
        dashboard: daemon.dashboard_link()?,
        relay: run.relay.map(|relay| format!("ws://{relay}")),
        iroh_relay: daemon.iroh_relay_url().map(str::to_owned),
        data_dir: osier.home().dir().display().to_string(),
        topics,
        shows_secrets: !systemd::is_stdout_the_journal(),
    };
    out.print(&banner, &banner)
}

#[derive(Serialize)]
struct Banner {
    node: String,
    pid: u32,
    addresses: Vec<String>,
    p2p: Option<SocketAddr>,
    api: Option<String>,
    dashboard: String,
    relay: Option<String>,
    iroh_relay: Option<String>,
    data_dir: String,
    topics: Vec<Topic>,
    #[serde(skip)]
    shows_secrets: bool,
}

#[derive(Serialize)]
struct Topic {
    kind: &'static str,
    id: String,
    name: String,
    ticket: String,
    #[serde(skip)]
    is_closed: bool,
}

impl fmt::Display for Banner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let api = or_dash(self.api.as_ref());
        let page = &self.dashboard;
        let data = &self.data_dir;
        writeln!(f, "node    {}", self.node)?;
        writeln!(f, "peers   {}", self.addresses.join(" "))?;
        writeln!(f, "API     {api} (token in {data}/api.token)")?;
        if self.shows_secrets {
            writeln!(
                f,
                "page    {page} (opens once; `osier dashboard` prints another)"
            )?;
        }
        writeln!(f, "relay   {}", or_dash(self.relay.as_ref()))?;
        if let Some(url) = &self.iroh_relay {
            writeln!(f, "iroh    {url}")?;
        }
        write!(f, "data    {data}")?;
        for Topic {
            kind,
            id,
            name,
            ticket,
            ..
        } in &self.topics
        {
            write!(f, "\n{kind}   {} ({id})", one_line(name))?;
            if self.shows_secrets {
                write!(f, "\nticket  {ticket}")?;
            }
        }
        if self.shows_secrets && self.topics.iter().any(|topic| topic.is_closed) {
            write!(f, "\nnote    {TICKET_ADMITS_NOBODY}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_addresses_and_tickets() {
        let banner = Banner {
            node: "aa".into(),
            pid: 1,
            addresses: vec!["127.0.0.1:4".into(), "192.0.2.1:4".into()],
            p2p: None,
            api: Some("http://127.0.0.1:7780".into()),
            dashboard: "http://127.0.0.1:7780/#c0de".into(),
            relay: Some("ws://127.0.0.1:7777".into()),
            iroh_relay: Some("https://relay.example/".into()),
            data_dir: "d".into(),
            topics: vec![Topic {
                kind: "topic",
                id: "bb".into(),
                name: "lobby".into(),
                ticket: "osier1x".into(),
                is_closed: true,
            }],
            shows_secrets: true,
        };
        insta::assert_snapshot!(banner, @r"
        node    aa
        peers   127.0.0.1:4 192.0.2.1:4
        API     http://127.0.0.1:7780 (token in d/api.token)
        page    http://127.0.0.1:7780/#c0de (opens once; `osier dashboard` prints another)
        relay   ws://127.0.0.1:7777
        iroh    https://relay.example/
        data    d
        topic   lobby (bb)
        ticket  osier1x
        note    a ticket admits nobody to a closed space; `osier space invite` prints a link that does
        ");
    }
}
