//! `first-screen`, `light-space`, `page-back` and `link-join`: what an application waits for.
//!
//! The archive runs in this process, and listens on IPv6 loopback so that a [`Link`] can reach it.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use osier::{
    JoinOptions, Mark, Osier, Role, Space, Ticket, Timeline, TimelineUpdate, Timestamp, Topic,
    Window, internal::JoinRole,
};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::put;
use crate::{
    args::Args,
    dataset::{EntryGenerator, time_of},
    link::{self, Link},
    report::{Column, OSIER, Report, Threshold, median},
};

pub(super) const AUTHORS: u64 = 1_000;
pub(super) const SCREEN: u32 = 50;
pub(super) const CHANNELS: usize = 20;
/// More than a light node keeps of a channel.
pub(super) const HISTORY: u64 = 1_100;
const MANY_AUTHORS: u64 = 20_000;
const PAGES: u32 = 20;
pub(super) const TIMEOUT: Duration = Duration::from_mins(5);

pub(super) const NEAR: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
pub(super) const FAR: IpAddr = IpAddr::V6(Ipv6Addr::LOCALHOST);

pub(super) async fn first_screen(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        let archive = Node::open(FAR).await?;
        let topic = archive.filled_topic("bench", size, AUTHORS).await?;
        for _ in 0..args.rounds {
            for (name, role) in [
                (OSIER, JoinRole::Light),
                ("full peer", JoinRole::Replica(Role::Peer)),
            ] {
                measure_screen(&archive, &topic, role, &mut report.column(name, size)).await?;
            }
        }
        archive.osier.shutdown().await;
    }
    Ok(())
}

async fn measure_screen(
    archive: &Node,
    topic: &Topic,
    role: JoinRole,
    column: &mut Column<'_>,
) -> Result<()> {
    let (near, _) = join_for_screen(topic, role, archive.address()?, FAR, None).await?;
    let link = Link::to(archive.address()?)?;
    let (far, bytes) = join_for_screen(topic, role, link.address, NEAR, Some(&link)).await?;
    // The handshake takes one, and the rest of the time on loopback is the nodes' work.
    let round_trips = (far.saturating_sub(near)).div_duration_f64(link::ROUND_TRIP) - 1.0;
    for (what, value, unit, most) in [
        ("on loopback", milliseconds(near), "ms", 100.0),
        ("over the link", milliseconds(far), "ms", 1_000.0),
        ("round trips after connecting", round_trips, "x", 5.0),
        ("bytes on the link", bytes as f64 / 1e3, "KB", 200.0),
    ] {
        column
            .add(what, value, unit)
            .require(Threshold::AtMost(most));
    }
    Ok(())
}

/// Returns the time from joining to the proven screen, and the link's bytes by then.
async fn join_for_screen(
    topic: &Topic,
    role: JoinRole,
    address: SocketAddr,
    listen: IpAddr,
    link: Option<&Link>,
) -> Result<(Duration, u64)> {
    let joiner = Node::open(listen).await?;
    let ticket = only_through(&topic.ticket()?, address)?;
    let begun = Instant::now();
    let shown = screen(
        &joiner
            .osier
            .join_with(&ticket, JoinOptions::of(Some(role), false))
            .await?,
    )
    .await?
    .1;
    let result = (begun.elapsed(), link.map_or(0, Link::bytes));
    ensure!(
        shown.messages == screen(topic).await?.1.messages,
        "the screens differ"
    );
    joiner.osier.shutdown().await;
    Ok(result)
}

pub(super) async fn light_space(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        for authors in [AUTHORS, MANY_AUTHORS] {
            join_space(size, authors, args, report).await?;
        }
    }
    Ok(())
}

async fn join_space(size: u64, authors: u64, args: &Args, report: &mut Report) -> Result<()> {
    let archive = Node::open(FAR).await?;
    let space = archive.filled_space(size, authors).await?;
    for _ in 0..args.rounds {
        let light = Node::open(FAR).await?;
        let begun = Instant::now();
        let joined = light
            .osier
            .join_space_with(&space.ticket()?, JoinOptions::new().light())
            .await?;
        joined.follow().await?;
        let osier = &light.osier;
        let listed = space.manifest()?.context("it has a list")?;
        let screens = listed.topics().iter().map(|listed| async move {
            let id = listed.ticket()?.topic();
            while osier.topic(id).is_err() {
                sleep(Duration::from_millis(1)).await;
            }
            screen(&osier.topic(id)?).await
        });
        let _open = timeout(TIMEOUT, try_join_all(screens)).await??;
        let seconds = begun.elapsed().as_secs_f64();
        report
            .add(
                size,
                format!("{authors} authors: every first screen"),
                seconds,
                "s",
            )
            .require(Threshold::AtMost(2.0));
        for topic in light.osier.topics()? {
            until_synced(&topic).await?;
        }
        report
            .add(
                size,
                format!("{authors} authors: bytes until all are synced"),
                light.megabytes()?,
                "MB",
            )
            .require(Threshold::AtMost(1.5));
        light.osier.shutdown().await;
    }
    archive.osier.shutdown().await;
    Ok(())
}

pub(super) async fn page_back(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        let archive = Node::open(FAR).await?;
        let topic = archive.filled_topic("bench", size, AUTHORS).await?;
        let paged = u64::from(SCREEN * (PAGES + 1));
        ensure!(
            size >= 2 * paged,
            "the row needs at least {} entries",
            2 * paged
        );
        for (depth, start) in [("newest", size), ("middle", size / 2), ("oldest", paged)] {
            let place = Mark::at(Timestamp::from_millis(time_of(start)));
            let timeline = topic.timeline(Window::around(place, SCREEN, 0)).await?;
            let mut times = Vec::new();
            for page in 2..=PAGES + 1 {
                let begun = Instant::now();
                let update = timeline.older(SCREEN).await?;
                times.push(milliseconds(begun.elapsed()));
                let is_whole = update.messages.len() == (page * SCREEN) as usize;
                ensure!(is_whole && update.status.is_proven(), "a page is missing");
            }
            let what = format!("one page, at the {depth} part");
            report
                .add(size, what, median(times), "ms")
                .require(Threshold::AtMost(2.0));
        }
        archive.osier.shutdown().await;
    }
    Ok(())
}

pub(super) async fn link_join(sizes: &[u64], args: &Args, report: &mut Report) -> Result<()> {
    for size in args.sizes(sizes) {
        let archive = Node::open(FAR).await?;
        let topic = archive.filled_topic("bench", size, AUTHORS).await?;
        let sample = screen(&topic).await?.1.messages[0].entry.to_wire();
        let entry_bytes = osier_core::encode_canonical(&sample).len() as f64;
        for _ in 0..args.rounds {
            let link = Link::to(archive.address()?)?;
            let joiner = Node::open(NEAR).await?;
            let begun = Instant::now();
            let joined = joiner
                .osier
                .join(&only_through(&topic.ticket()?, link.address)?)
                .await?;
            until_synced(&joined).await?;
            let rate = size as f64 / begun.elapsed().as_secs_f64();
            ensure!(joined.info().await?.entries == size, "entries are missing");
            report.add(size, "cold join", rate, "entries/s");
            let share = rate * entry_bytes / link::BYTES_PER_SECOND;
            report
                .add(size, "of the link's capacity", share, "x")
                .require(Threshold::AtLeast(0.8));
            joiner.osier.shutdown().await;
        }
        archive.osier.shutdown().await;
    }
    Ok(())
}

pub(super) struct Node {
    pub(super) osier: Osier,
    pub(super) folder: TempDir,
}

impl Node {
    pub(super) async fn open(listen: IpAddr) -> Result<Self> {
        Self::open_in(tempfile::tempdir()?, (listen, 0).into()).await
    }

    pub(super) async fn open_in(folder: TempDir, listen: SocketAddr) -> Result<Self> {
        let builder = Osier::builder().data_dir(folder.path());
        Ok(Self {
            osier: builder.listen(listen).mdns(false).open().await?,
            folder,
        })
    }

    pub(super) fn address(&self) -> Result<SocketAddr> {
        self.osier.listens_on().context("the node is running")
    }

    /// Creates an open space whose channels have `size` messages each.
    pub(super) async fn filled_space(&self, size: u64, authors: u64) -> Result<Space> {
        let space = self.osier.create_space("bench").await?;
        for n in 0..CHANNELS {
            let name = format!("channel {n}");
            space
                .add(&self.filled_topic(&name, size, authors).await?)
                .await?;
        }
        Ok(space)
    }

    /// Creates a topic, and fills its store directly.
    pub(super) async fn filled_topic(&self, name: &str, size: u64, authors: u64) -> Result<Topic> {
        let fill = |store: &osier::Store, mut generator: EntryGenerator| {
            generator
                .batches(size)
                .try_for_each(|batch| put(store, batch))
        };
        self.topic_with(name, authors, fill).await
    }

    pub(super) async fn topic_with(
        &self,
        name: &str,
        authors: u64,
        fill: impl FnOnce(&osier::Store, EntryGenerator) -> Result<()>,
    ) -> Result<Topic> {
        let secret = osier::TopicSecret::from_bytes([5; 32]);
        let ticket = Ticket::new(self.osier.id(), secret, name)?;
        fill(
            &self.osier.store()?,
            EntryGenerator::in_topic(ticket.topic(), authors),
        )?;
        let topic = self.osier.join_as(&ticket, Role::Archive).await?;
        topic.declare_complete().await?;
        until_synced(&topic).await?;
        Ok(topic)
    }

    /// What its sessions and excerpts have moved, in both directions.
    fn megabytes(&self) -> Result<f64> {
        let metrics = self.osier.metrics().context("the node is running")?;
        Ok((metrics.session_received_bytes + metrics.session_sent_bytes) as f64 / 1e6)
    }
}

pub(super) fn only_through(ticket: &Ticket, address: SocketAddr) -> Result<Ticket> {
    let bare = Ticket::of(
        ticket.writing(),
        ticket.owner(),
        ticket.secret().clone(),
        ticket.name(),
    )?;
    Ok(bare.with_address(ticket.owner(), &address.to_string()))
}

pub(super) async fn screen(topic: &Topic) -> Result<(Timeline, TimelineUpdate)> {
    let timeline = topic.timeline(Window::newest(SCREEN)).await?;
    let update = timeout(TIMEOUT, timeline.loaded()).await??;
    ensure!(update.status.is_proven(), "not proven: {:?}", update.status);
    ensure!(
        update.messages.len() == SCREEN as usize,
        "the screen is not full"
    );
    Ok((timeline, update))
}

pub(super) async fn until_synced(topic: &Topic) -> Result<()> {
    let mut events = topic.events().await?;
    loop {
        match timeout(TIMEOUT, events.next())
            .await?
            .context("the topic was closed")?
            .1
        {
            osier::SyncEvent::State(state) if state.synced.is_some() => return Ok(()),
            osier::SyncEvent::HistorySynced(_) => return Ok(()),
            _ => {}
        }
    }
}

pub(super) fn milliseconds(span: Duration) -> f64 {
    span.as_secs_f64() * 1e3
}
