//! The relays under test, and a WebSocket client for them.

use std::{
    ops::Range,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result};
use futures_util::{SinkExt, StreamExt};
use osier::Osier;
use osier_nostr::{Event, testing};
use osier_relay::{Bridge, Settings};
use tokio::{net::TcpStream, runtime::Runtime};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async, tungstenite::Message};

use crate::{
    process::{self, Server},
    report::Threshold,
};

/// Prefix of the `--child` argument that starts a relay.
pub(crate) const CHILD: &str = "relay:";

const BUILDER: &str = "builder-relay";

pub(crate) const AUTHORS: u8 = 200;

const TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(crate) struct Target {
    pub(crate) name: String,
    url: String,
    started: Option<(Server, tempfile::TempDir)>,
    pub(crate) is_ours: bool,
}

/// Other relays to compare with.
#[derive(Debug)]
pub(crate) struct Peers {
    /// Each as `name=ws://address`.
    named: Vec<String>,
    /// rust-nostr's LMDB relay from `tests/interop/rust`, if it is built and wanted.
    builder: Option<PathBuf>,
}

impl Peers {
    pub(crate) fn new(named: &[String], alone: bool) -> Result<Self> {
        let bench = std::env::current_exe()?;
        // Only a build with the same profile is a fair comparison.
        let profile = bench.parent().context("a binary lies in a folder")?;
        let name = profile.file_name().context("the folder of a profile")?;
        let target = profile.parent().context("the target folder")?;
        let path = target.join("interop-rust").join(name).join(BUILDER);
        Ok(Self {
            named: named.to_vec(),
            builder: (!alone && path.exists()).then_some(path),
        })
    }
}

impl Target {
    /// Starts an empty Osier relay, followed by the peers.
    pub(crate) fn all(peers: &Peers) -> Result<Vec<Self>> {
        let bench = std::env::current_exe()?;
        let mut all = vec![Self::start("osier", &bench, &format!("--child={CHILD}"))?];
        if let Some(path) = &peers.builder {
            all.push(Self::start("builder", path, "")?);
        }
        for peer in &peers.named {
            let (name, url) = peer
                .split_once('=')
                .context("a peer is named as name=ws://address")?;
            all.push(Self {
                name: name.to_owned(),
                url: url.to_owned(),
                started: None,
                is_ours: false,
            });
        }
        Ok(all)
    }

    /// Starts a relay whose last argument is `prefix` followed by an empty data folder.
    fn start(name: &str, program: &Path, prefix: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let argument = format!("{prefix}{}", folder.path().display());
        let server = Server::start(Command::new(program).arg(argument))?;
        Ok(Self {
            name: name.to_owned(),
            url: server.address.clone(),
            started: Some((server, folder)),
            is_ours: name == "osier",
        })
    }

    /// Thresholds apply only to Osier.
    pub(crate) fn threshold(&self, threshold: Threshold) -> Option<Threshold> {
        self.is_ours.then_some(threshold)
    }

    /// `None` for a relay that was started externally.
    pub(crate) fn cpu(&self) -> Option<Duration> {
        let (server, _) = self.started.as_ref()?;
        Some(process::cpu_time(server.pid()))
    }

    /// Anonymous memory in bytes, or `None` as for [`Self::cpu`].
    pub(crate) fn memory(&self) -> Option<u64> {
        let (server, _) = self.started.as_ref()?;
        Some(process::memory_bytes(server.pid(), "RssAnon:"))
    }

    pub(crate) async fn connect(&self) -> Result<Client> {
        let (socket, _) = connect_async(&self.url)
            .await
            .with_context(|| format!("cannot connect to {}", self.url))?;
        if let MaybeTlsStream::Plain(stream) = socket.get_ref() {
            stream.set_nodelay(true)?;
        }
        Ok(Client(socket))
    }
}

#[derive(Debug)]
pub(crate) struct Client(pub(crate) WebSocketStream<MaybeTlsStream<TcpStream>>);

impl Client {
    pub(crate) async fn send(&mut self, text: String) -> Result<()> {
        Ok(self.0.send(Message::text(text)).await?)
    }

    /// The next text frame.
    pub(crate) async fn next(&mut self) -> Result<Message> {
        // Pings do not reset the timeout.
        let text = async {
            loop {
                let frame = self.0.next().await;
                let frame = frame.context("the relay closed the connection")??;
                if frame.is_text() {
                    return Ok(frame);
                }
            }
        };
        let text = tokio::time::timeout(TIMEOUT, text).await;
        text.context("the relay has said nothing for a minute")?
    }

    /// Skips to the next frame with the given prefix.
    pub(crate) async fn until(&mut self, start: &str) -> Result<Message> {
        loop {
            let frame = self.next().await?;
            if frame.to_text()?.starts_with(start) {
                return Ok(frame);
            }
        }
    }
}

/// Numbered notes, one second apart and ending now, signed round-robin.
pub(crate) fn notes(count: u64) -> Vec<Event> {
    notes_of(count, 0..count)
}

/// A slice of [`notes`].
pub(crate) fn notes_of(count: u64, part: Range<u64>) -> Vec<Event> {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs());
    let note = |n: u64| {
        let author = u8::try_from(n % u64::from(AUTHORS)).unwrap_or(0) + 1;
        let content = format!("{n} {}", "words of a note ".repeat(12));
        testing::note(author, now - (count - n), &content)
    };
    part.map(note).collect()
}

/// Serves a relay until standard input closes.
pub(crate) fn child(folder: &str) -> Result<()> {
    Runtime::new()?.block_on(async {
        let bridge = Bridge::new(Settings::new(([127, 0, 0, 1], 0).into()));
        let node = Osier::builder()
            .data_dir(Path::new(folder).join("data"))
            .mdns(false)
            .projection(bridge.projection())
            .open()
            .await?;
        let topic = node.create_topic("lobby").await?;
        let server = bridge.attach(&node, &mut |_, _| {})?.serve(topic).await?;
        process::announce_and_wait(&format!("ws://{}", server.address())).await?;
        server.shutdown().await;
        node.shutdown().await;
        Ok(())
    })
}
