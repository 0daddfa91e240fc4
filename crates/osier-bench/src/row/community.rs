//! `community`: members of a space with 20 channels, who reach one server only through its iroh relay.
//!
//! The server is the `osier` program, and the members share this process. Each shows one channel. The
//! baseline is the same program as a Nostr relay, with one WebSocket for each member.
//!
//! The column `closed` repeats it in a closed space. Its roster lists the history's authors and the members from the
//! start, so each member downloads it once. The row `newcomer` measures a join.

mod chat;
mod member;
mod nostr;
mod restart;
mod server;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use osier::{JoinOptions, Osier, Role, internal::JoinRole};
use tokio::time::sleep;

use self::{chat::Chat, member::Member, server::Server};
use super::timeline::{screen, until_synced};
use crate::{
    args::Args,
    proxy::Proxy,
    report::{CLOSED, Column, OSIER, Report, Threshold},
};

/// The members whose traffic is counted. A proxy for all would take CPU from the server.
const COUNTED: u64 = 10;
/// The numbers of two members who come after the chat. No roster lists them before.
const RETURNING: u64 = COUNTED;
const DOWNLOADING: u64 = COUNTED + 1;
/// Full peers each verify the whole history, so one machine runs only so many.
const PEERS_MAX: u64 = 10;
const JOINING_AT_ONCE: usize = 4;
const SLOW_LINK_BYTES_PER_SECOND: f64 = 125_000.0;
/// The subscriptions follow the proofs.
const SUBSCRIBING_TAKES: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_mins(3);

pub(super) async fn run(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        ensure!(size >= COUNTED, "the row needs at least {COUNTED} members");
        for (name, is_closed) in [(OSIER, false), (CLOSED, true)] {
            let server = Server::start(is_closed.then_some(size)).await?;
            measure(
                server,
                JoinRole::Light,
                size,
                &mut report.column(name, size),
            )
            .await?;
        }
        if args.alone {
            continue;
        }
        nostr::measure(size, &mut report.column("Nostr", size)).await?;
        if size <= PEERS_MAX {
            measure(
                Server::start(None).await?,
                JoinRole::Replica(Role::Peer),
                size,
                &mut report.column("full peers", size),
            )
            .await?;
        }
    }
    Ok(())
}

async fn measure(
    mut server: Server,
    role: JoinRole,
    size: u64,
    column: &mut Column<'_>,
) -> Result<()> {
    let proxy = Proxy::to(server.address, None).await?;
    let chat = Chat::new(size);
    let counted = server.invitation(proxy.address)?;
    let direct = server.invitation(server.address)?;
    let joins = stream::iter(0..size).map(|n| {
        let invitation = if n < COUNTED { &counted } else { &direct };
        Member::join(n, invitation, role, &chat)
    });
    let members: Vec<Member> = joins
        .buffer_unordered(JOINING_AT_ONCE)
        .try_collect()
        .await?;
    let publish = async |n: usize, text: String| {
        members[n * 7 % members.len()].channel.publish(text).await?;
        Ok(())
    };
    chat.measure(server.pid(), &proxy, publish, column).await?;
    let lost = members.iter().map(Member::proofs_lost).sum::<u64>();
    column
        .add("proofs lost", lost as f64, "")
        .require(Threshold::AtMost(0.0));

    restart::measure(&mut server, &members, column).await?;
    stream::iter(&members)
        .for_each_concurrent(100, |member| member.node.shutdown())
        .await;

    if size == COUNTED {
        returning(&server, role, &chat, column).await?;
        beside_a_download(&server, role, &chat, column).await?;
    }
    Ok(())
}

async fn returning(
    server: &Server,
    role: JoinRole,
    chat: &Chat,
    column: &mut Column<'_>,
) -> Result<()> {
    let proxy = Proxy::to(server.address, None).await?;
    let invitation = server.invitation(proxy.address)?;
    let folder = Member::join(RETURNING, &invitation, role, chat)
        .await?
        .stop()
        .await;
    let before = proxy.bytes();
    let member = Member::open(folder, RETURNING, &invitation, role, chat).await?;
    sleep(SUBSCRIBING_TAKES).await;
    column
        .add(
            "returning to no change",
            (proxy.bytes() - before) / 1e3,
            "KB",
        )
        .require(Threshold::AtMost(20.0));
    member.stop().await;
    returning_to_one_topic(server, role, column).await
}

/// Separates the cost of the connection and the screen from that of each further topic.
async fn returning_to_one_topic(
    server: &Server,
    role: JoinRole,
    column: &mut Column<'_>,
) -> Result<()> {
    let proxy = Proxy::to(server.address, None).await?;
    let [_, ticket] = server.other_tickets(proxy.address);
    let folder = tempfile::tempdir()?;
    let mut bytes = 0.0;
    for _visit in ["first", "second"] {
        let before = proxy.bytes();
        let node = Osier::builder().data_dir(folder.path()).open().await?;
        let topic = node
            .join_with(&ticket, JoinOptions::of(Some(role), true))
            .await?;
        let _open = screen(&topic).await?;
        until_synced(&topic).await?;
        sleep(SUBSCRIBING_TAKES).await;
        bytes = proxy.bytes() - before;
        node.shutdown().await;
    }
    column.add("returning to one topic", bytes / 1e3, "KB");
    Ok(())
}

async fn beside_a_download(
    server: &Server,
    role: JoinRole,
    chat: &Chat,
    column: &mut Column<'_>,
) -> Result<()> {
    let proxy = Proxy::to(server.address, Some(SLOW_LINK_BYTES_PER_SECOND)).await?;
    let invitation = server.invitation(proxy.address)?;
    let member = Member::join(DOWNLOADING, &invitation, role, chat).await?;
    let [large, unseen] = server.other_tickets(proxy.address);
    let download = member.node.join_as(&large, Role::Peer).await?;
    sleep(Duration::from_secs(5)).await;
    let begun = Instant::now();
    screen(
        &member
            .node
            .join_with(&unseen, JoinOptions::of(Some(role), false))
            .await?,
    )
    .await?;
    column
        .add(
            "a first screen beside a download, at 1 Mbit/s",
            begun.elapsed().as_secs_f64(),
            "s",
        )
        .require(Threshold::AtMost(2.0));
    let state = download.info().await?.state;
    ensure!(
        state.is_some_and(|state| state.synced.is_none()),
        "the download ended too soon"
    );
    member.stop().await;
    Ok(())
}

/// Returns how long it took.
async fn until(what: &str, mut is_done: impl FnMut() -> bool) -> Result<Duration> {
    let begun = Instant::now();
    while !is_done() {
        ensure!(begun.elapsed() < TIMEOUT, "timed out waiting until {what}");
        sleep(Duration::from_millis(20)).await;
    }
    Ok(begun.elapsed())
}
