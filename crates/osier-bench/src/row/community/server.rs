//! The archive, which is also the iroh relay. It listens for peers on IPv6, and the members on IPv4,
//! so that they find no direct path.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::Result;
use osier::Ticket;
use tempfile::TempDir;

use super::until;
use crate::{
    process,
    row::timeline::{AUTHORS, CHANNELS, FAR, Node},
};

/// More than a light node keeps of a channel.
const HISTORY: u64 = 1_100;
/// Takes about a minute at 1 Mbit/s.
const DOWNLOAD: u64 = 20_000;

pub(super) struct Server {
    pub(super) address: SocketAddr,
    space: Ticket,
    others: [Ticket; 2],
    process: process::Server,
    folder: TempDir,
}

impl Server {
    pub(super) async fn start() -> Result<Self> {
        let node = Node::open(FAR).await?;
        let space = node.osier.create_space("bench").await?;
        for n in 0..CHANNELS {
            space
                .add(
                    &node
                        .filled_topic(&format!("channel {n}"), HISTORY, AUTHORS)
                        .await?,
                )
                .await?;
        }
        let others = [
            node.filled_topic("large", DOWNLOAD, AUTHORS)
                .await?
                .ticket()?,
            node.filled_topic("unseen", HISTORY, AUTHORS)
                .await?
                .ticket()?,
        ];
        node.osier.create_topic("lobby").await?;
        let space = space.ticket()?;
        node.osier.shutdown().await;
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let process = run(node.folder.path(), address)?;
        Ok(Self {
            address,
            space,
            others,
            process,
            folder: node.folder,
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.process.pid()
    }

    pub(super) async fn stop(&mut self) -> Result<()> {
        self.process.terminate()?;
        until("the server stops", || self.process.has_exited()).await?;
        Ok(())
    }

    pub(super) fn start_again(&mut self) -> Result<()> {
        self.process = run(self.folder.path(), self.address)?;
        Ok(())
    }

    pub(super) fn space_ticket(&self, relay: SocketAddr) -> Ticket {
        through(&self.space, relay)
    }

    /// A large and a small topic outside the space.
    pub(super) fn other_tickets(&self, relay: SocketAddr) -> [Ticket; 2] {
        self.others.each_ref().map(|ticket| through(ticket, relay))
    }
}

fn through(ticket: &Ticket, relay: SocketAddr) -> Ticket {
    let bare = Ticket::new(ticket.owner(), ticket.secret().clone(), ticket.name())
        .expect("the name is valid");
    bare.with_address(ticket.owner(), &format!("http://{relay}/"))
}

fn run(folder: &Path, address: SocketAddr) -> Result<process::Server> {
    let mut command = Command::new(std::env::current_exe()?.with_file_name("osier"));
    command
        .current_dir(folder)
        .args([
            "run",
            "--json",
            "--data-dir=.",
            "--listen-p2p=[::1]:0",
            "--listen-api=127.0.0.1:0",
        ])
        .arg(format!("--listen-relay={address}"))
        .env("OSIER_DISCOVERY_SERVE_RELAY", "true")
        // All members have one address.
        .env("OSIER_DISCOVERY_RELAY_CONNECTIONS_PER_IP_MAX", "2048");
    process::Server::start(command.stderr(Stdio::null()))
}
