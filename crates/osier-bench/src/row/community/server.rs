//! The archive, which is also the iroh relay. It listens for peers on IPv6, and the members on IPv4,
//! so that they find no direct path.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::Result;
use osier::{NodeId, SpaceLink, Ticket};
use tempfile::TempDir;

use super::until;
use crate::{
    process,
    row::{
        closed_space::{ClosedSpace, Population},
        timeline::{AUTHORS, FAR, HISTORY, Node},
    },
};

/// Takes about a minute at 1 Mbit/s.
const DOWNLOAD: u64 = 20_000;

pub(super) struct Server {
    pub(super) address: SocketAddr,
    id: NodeId,
    space: Hosted,
    others: [Ticket; 2],
    process: process::Server,
    folder: TempDir,
}

enum Hosted {
    Open(Ticket),
    Closed(ClosedSpace),
}

/// What a member joins with.
pub(super) enum Invitation {
    Ticket(Ticket),
    Link(SpaceLink),
}

impl Server {
    /// With `listed`, the space is closed, and its roster has that many members beside the history's authors.
    pub(super) async fn start(listed: Option<u64>) -> Result<Self> {
        let node = Node::open(FAR).await?;
        let id = node.osier.id();
        let others = [
            node.filled_topic("large", DOWNLOAD, AUTHORS)
                .await?
                .ticket()?,
            node.filled_topic("unseen", HISTORY, AUTHORS)
                .await?
                .ticket()?,
        ];
        node.osier.create_topic("lobby").await?;
        let space = if let Some(listed) = listed {
            let population = Population {
                members: AUTHORS + listed,
                authors: AUTHORS,
                messages: HISTORY,
            };
            Hosted::Closed(ClosedSpace::create(&node, &population).await?)
        } else {
            let ticket = node.filled_space(HISTORY, AUTHORS).await?.ticket()?;
            node.osier.shutdown().await;
            Hosted::Open(ticket)
        };
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let process = run(node.folder.path(), address)?;
        Ok(Self {
            address,
            id,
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

    pub(super) fn invitation(&self, relay: SocketAddr) -> Result<Invitation> {
        Ok(match &self.space {
            Hosted::Open(ticket) => Invitation::Ticket(through(ticket, relay)),
            Hosted::Closed(space) => {
                Invitation::Link(space.invite_through(self.id, &url_of(relay))?)
            }
        })
    }

    /// A large and a small topic outside the space.
    pub(super) fn other_tickets(&self, relay: SocketAddr) -> [Ticket; 2] {
        self.others.each_ref().map(|ticket| through(ticket, relay))
    }
}

fn through(ticket: &Ticket, relay: SocketAddr) -> Ticket {
    let bare = Ticket::new(ticket.owner(), ticket.secret().clone(), ticket.name())
        .expect("the name is valid");
    bare.with_address(ticket.owner(), &url_of(relay))
}

fn url_of(relay: SocketAddr) -> String {
    format!("http://{relay}/")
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
        .env("OSIER_IROH_RELAY_SERVE", "true")
        // All members have one address.
        .env("OSIER_IROH_RELAY_CONNECTIONS_PER_IP_MAX", "2048");
    process::Server::start(command.stderr(Stdio::null()))
}
