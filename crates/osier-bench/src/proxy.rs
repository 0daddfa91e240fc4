//! A TCP proxy on loopback that counts what passes, and can be as slow as a mobile link.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::Result;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    task::JoinSet,
    time::sleep,
};

/// What one segment carries on Ethernet.
const SEGMENT_BYTES: usize = 1448;
/// The IPv4 and TCP headers of a segment, and of its acknowledgement.
const HEADER_BYTES: u64 = 2 * 52;

#[derive(Debug)]
pub(crate) struct Proxy {
    pub(crate) address: SocketAddr,
    bytes: Arc<AtomicU64>,
    _task: JoinSet<()>,
}

impl Proxy {
    /// `bytes_per_second` limits each direction of each connection.
    pub(crate) async fn to(server: SocketAddr, bytes_per_second: Option<f64>) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let bytes = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&bytes);
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(serve(
                    client,
                    server,
                    bytes_per_second,
                    Arc::clone(&counted),
                ));
            }
        });
        Ok(Self {
            address,
            bytes,
            _task: task,
        })
    }

    /// In both directions, with headers.
    pub(crate) fn bytes(&self) -> f64 {
        self.bytes.load(Ordering::Relaxed) as f64
    }
}

async fn serve(
    mut client: TcpStream,
    server: SocketAddr,
    rate: Option<f64>,
    bytes: Arc<AtomicU64>,
) -> Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    tokio::select! {
        result = forward(from_client, to_server, rate, &bytes) => result,
        result = forward(from_server, to_client, rate, &bytes) => result,
    }
}

async fn forward(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    rate: Option<f64>,
    bytes: &AtomicU64,
) -> Result<()> {
    let mut segment = [0; SEGMENT_BYTES];
    loop {
        let length = from.read(&mut segment).await?;
        if length == 0 {
            return Ok(());
        }
        bytes.fetch_add(length as u64 + HEADER_BYTES, Ordering::Relaxed);
        if let Some(rate) = rate {
            sleep(Duration::from_secs_f64(length as f64 / rate)).await;
        }
        to.write_all(&segment[..length]).await?;
    }
}
