//! `newcomer`: a new light node's first screen in a closed space, against that in an open one.
//!
//! One archive in this process serves both spaces. They have the same channels, with the same history by the same
//! authors. In the closed one, each author is a member.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use osier::{JoinOptions, Space, Ticket, Timestamp, Topic};
use tokio::time::{sleep, timeout};

use super::{
    closed_space::{ClosedSpace, Population},
    timeline::{FAR, HISTORY, NEAR, Node, SCREEN, TIMEOUT, milliseconds, only_through, screen},
};
use crate::{
    args::Args,
    dataset::time_of,
    link::Link,
    report::{OSIER, Report, Threshold, median},
};

struct Spaces {
    server: Node,
    open: Ticket,
    closed: ClosedSpace,
}

#[derive(Debug, Clone, Copy)]
enum Access {
    Open,
    Closed,
}

#[derive(Debug, Clone, Copy)]
enum Route {
    Loopback,
    Link,
}

/// What one newcomer has measured from the call that joins.
struct Visit {
    joined_ms: f64,
    screen_ms: f64,
    /// On the link until the screen, in both directions.
    bytes: f64,
}

pub(super) async fn run(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    ensure!(args.rounds > 0, "the row needs at least one round");
    for size in args.sizes(sizes) {
        ensure!(size > 0, "the row needs at least one member");
        let spaces = Spaces::create(size).await?;
        // The server has just started, so its first answers come from the disk.
        for access in [Access::Open, Access::Closed] {
            spaces.visit(access, Route::Loopback).await?;
        }
        for route in [Route::Loopback, Route::Link] {
            spaces.compare(route, size, args, report).await?;
        }
        spaces.server.osier.shutdown().await;
    }
    Ok(())
}

impl Spaces {
    async fn create(members: u64) -> Result<Self> {
        let server = Node::open(FAR).await?;
        let address = server.address()?;
        let open = server.filled_space(HISTORY, members).await?.ticket()?;
        let population = Population {
            members,
            authors: members,
            messages: HISTORY,
        };
        let closed = ClosedSpace::create(&server, &population).await?;
        Ok(Self {
            // The roster has this address.
            server: Node::open_in(server.folder, address).await?,
            open,
            closed,
        })
    }

    async fn compare(
        &self,
        route: Route,
        size: u64,
        args: &Args,
        report: &mut Report,
    ) -> Result<()> {
        let (mut open, mut closed) = (Vec::new(), Vec::new());
        for _ in 0..args.rounds {
            open.push(self.visit(Access::Open, route).await?);
            closed.push(self.visit(Access::Closed, route).await?);
        }
        let medians = |figure: fn(&Visit) -> f64| {
            [&open, &closed].map(|visits| median(visits.iter().map(figure).collect()))
        };
        let [open_ms, closed_ms] = medians(|visit| visit.screen_ms);
        let [_, joined_ms] = medians(|visit| visit.joined_ms);
        let [open_bytes, closed_bytes] = medians(|visit| visit.bytes);

        let place = match route {
            Route::Loopback => "on loopback",
            Route::Link => "over the link",
        };
        let mut column = report.column(OSIER, size);
        column.add(format!("{place}: open"), open_ms, "ms");
        column.add(format!("{place}: closed"), closed_ms, "ms");
        column.add(format!("{place}: closed, the join call"), joined_ms, "ms");
        column
            .add(format!("{place}: closed / open"), closed_ms / open_ms, "x")
            .require(Threshold::AtMost(2.0));
        if matches!(route, Route::Link) {
            let roster_bytes = self.closed.roster_bytes as f64;
            ensure!(
                roster_bytes < closed_bytes,
                "the roster went around the link"
            );
            column.add("bytes on the link: open", open_bytes / 1e3, "KB");
            column.add("bytes on the link: closed", closed_bytes / 1e3, "KB");
            column.add("the roster's records", roster_bytes / 1e3, "KB");
            column.add("the roster's share", roster_bytes / closed_bytes, "x");
        }
        Ok(())
    }

    async fn visit(&self, access: Access, route: Route) -> Result<Visit> {
        let server = self.server.address()?;
        let (link, listen) = match route {
            Route::Loopback => (None, FAR),
            Route::Link => (Some(Link::to(server)?), NEAR),
        };
        let address = link.as_ref().map_or(server, |link| link.address);
        let newcomer = Node::open(listen).await?;

        let begun = Instant::now();
        let space = self.join(&newcomer, access, address).await?;
        let joined_ms = milliseconds(begun.elapsed());
        // An application follows all channels, and shows one.
        space.follow().await?;
        let channel = timeout(TIMEOUT, first_channel(&space)).await??;
        let (_, shown) = screen(&channel).await?;
        let visit = Visit {
            joined_ms,
            screen_ms: milliseconds(begun.elapsed()),
            bytes: link.as_ref().map_or(0, Link::bytes) as f64,
        };

        let oldest = Timestamp::from_millis(time_of(HISTORY - u64::from(SCREEN)));
        let mut messages = shown.messages.iter();
        ensure!(
            messages.all(|message| message.entry.header().time() >= oldest),
            "the screen does not have the newest messages"
        );
        newcomer.osier.shutdown().await;
        Ok(visit)
    }

    async fn join(&self, newcomer: &Node, access: Access, address: SocketAddr) -> Result<Space> {
        let node = &newcomer.osier;
        Ok(match access {
            Access::Open => {
                let ticket = only_through(&self.open, address)?;
                node.join_space_with(&ticket, JoinOptions::new().light())
                    .await?
            }
            Access::Closed => {
                let server = self.server.osier.id();
                let invite = self.closed.invite_through(server, &address.to_string())?;
                node.join_link_with(&invite, JoinOptions::new().light())
                    .await?
            }
        })
    }
}

/// A watch would report the list only after it has joined every channel, which would slow down the baseline.
async fn first_channel(space: &Space) -> Result<Topic> {
    loop {
        if let Some(channel) = space.topic("channel 0").await? {
            return Ok(channel);
        }
        sleep(Duration::from_millis(1)).await;
    }
}
