//! `flood`: what one member can do to the others on its server, in its own closed space and in another.
//!
//! Every node has a link of its own to the server. One device of the flooding member writes messages and values, and makes
//! links, as fast as it can. Four more download the history at 1 Mbit/s, which takes all of the server's sessions.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use osier::{JoinOptions, Space, SpaceLink, Topic};
use tokio::{task::JoinSet, time::sleep};

use super::{
    closed_space::{ClosedSpace, Population, link_through},
    timeline::{FAR, NEAR, Node, TIMEOUT, milliseconds, screen},
};
use crate::{
    args::Args,
    link::Link,
    report::{OSIER, Report, Threshold, median},
};

const POPULATION: Population = Population {
    members: 100,
    authors: 100,
    messages: 3_000,
};
const DOWNLOADERS: usize = 4;
const SLOW_LINK_BYTES_PER_SECOND: f64 = 125_000.0;
const WARMING_UP_TAKES: Duration = Duration::from_secs(5);
const STEPS: [&str; 3] = [
    "a join",
    "a first screen",
    "a write, until it is not pending",
];

struct Device {
    node: Node,
    space: Space,
    _link: Link,
}

pub(super) async fn run(args: &Args, report: &mut Report) -> Result<()> {
    let mut server = Node::open(FAR).await?;
    let address = server.address()?;
    let mut invites = Vec::new();
    for _ in 0..2 {
        let space = ClosedSpace::create(&server, &POPULATION).await?;
        invites.push(space.invite_through(server.osier.id(), &address.to_string())?);
        server = Node::open_in(server.folder, address).await?;
    }
    let mut usual = Vec::new();
    for invite in &invites {
        usual.push(visits(&server, invite, args).await?);
    }

    let light = JoinOptions::new().light();
    let flooder = Device::join(&server, &invites[0], light, Link::to(address)?).await?;
    let mut downloaders = Vec::new();
    for _ in 0..DOWNLOADERS {
        let link = Link::with_capacity(address, SLOW_LINK_BYTES_PER_SECOND)?;
        let device_link = flooder.space.device_link().await?;
        downloaders.push(Device::join(&server, &device_link, JoinOptions::new(), link).await?);
    }
    let flooded = flooder.channel("channel 1").await?;
    let mut floods = flood(&flooder.space, &flooded);
    sleep(WARMING_UP_TAKES).await;

    for ((place, invite), usual) in ["its space", "another space"]
        .iter()
        .zip(&invites)
        .zip(usual)
    {
        let times = visits(&server, invite, args).await?;
        for ((step, usual_ms), ms) in STEPS.iter().zip(usual).zip(times) {
            let mut column = report.column(OSIER, POPULATION.members);
            column.add(format!("{place}: {step}"), usual_ms, "ms");
            column
                .add(
                    format!("{place}: {step}, flooded / usual"),
                    ms / usual_ms,
                    "x",
                )
                .require(Threshold::AtMost(2.0));
        }
    }
    floods.shutdown().await;
    let arrived = server.osier.topic(flooded.id())?.info().await?.entries - POPULATION.messages;
    report.add(
        POPULATION.members,
        "entries of the flood",
        arrived as f64,
        "",
    );
    ensure!(arrived > 0, "the flood has not reached the server");
    for device in downloaders {
        let is_complete = device.space.completion().await?.is_complete();
        ensure!(!is_complete, "a download ended too soon");
        device.node.osier.shutdown().await;
    }
    flooder.node.osier.shutdown().await;
    server.osier.shutdown().await;
    Ok(())
}

fn flood(space: &Space, topic: &Topic) -> JoinSet<()> {
    let mut floods = JoinSet::new();
    for kind in ["messages", "values", "links"] {
        let (space, topic) = (space.clone(), topic.clone());
        floods.spawn(async move {
            for n in 0..u64::MAX {
                let is_refused = match kind {
                    "messages" => topic.publish("x".repeat(1_000)).await.is_err(),
                    "values" => topic
                        .set("profile", &n.to_string(), vec![0; 60_000])
                        .await
                        .is_err(),
                    _ => space.device_link().await.is_err(),
                };
                if is_refused {
                    sleep(Duration::from_millis(10)).await;
                }
            }
        });
    }
    floods
}

/// The median of each of [`STEPS`].
async fn visits(server: &Node, invite: &SpaceLink, args: &Args) -> Result<[f64; 3]> {
    let mut rounds = Vec::new();
    for _ in 0..args.rounds {
        rounds.push(visit(server, invite).await?);
    }
    Ok([0, 1, 2].map(|step| median(rounds.iter().map(|times| times[step]).collect())))
}

async fn visit(server: &Node, invite: &SpaceLink) -> Result<[f64; 3]> {
    let link = Link::to(server.address()?)?;
    let begun = Instant::now();
    let device = Device::join(server, invite, JoinOptions::new().light(), link).await?;
    let joined = begun.elapsed();
    let channel = device.channel("channel 0").await?;
    let _open = screen(&channel).await?;
    let shown = begun.elapsed();
    channel.publish("hello").await?;
    while channel.pending_entries().await? > 0 {
        ensure!(begun.elapsed() < TIMEOUT, "the write stays pending");
        sleep(Duration::from_millis(2)).await;
    }
    let times = [
        joined,
        shown.saturating_sub(joined),
        begun.elapsed().saturating_sub(shown),
    ];
    device.node.osier.shutdown().await;
    Ok(times.map(milliseconds))
}

impl Device {
    async fn join(server: &Node, by: &SpaceLink, options: JoinOptions, link: Link) -> Result<Self> {
        let by = link_through(by, server.osier.id(), &link.address.to_string())?;
        let node = Node::open(NEAR).await?;
        let space = node.osier.join_link_with(&by, options).await?;
        Ok(Self {
            node,
            space,
            _link: link,
        })
    }

    async fn channel(&self, name: &str) -> Result<Topic> {
        self.space.topic(name).await?.context("the roster lists it")
    }
}
