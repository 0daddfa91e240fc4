//! A network link with a delay and a capacity, between two nodes on this machine.
//!
//! It forwards UDP between IPv4 and IPv6 loopback. Each node listens on only one of the two, so
//! they cannot find a direct path around it.

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

pub(crate) const ROUND_TRIP: Duration = Duration::from_millis(100);

/// 50 Mbit/s in each direction, counting UDP payloads.
pub(crate) const BYTES_PER_SECOND: f64 = 6_250_000.0;

/// A packet that would wait longer than this for the link is dropped, as by a router whose buffer
/// holds one round trip.
const QUEUED_MAX: Duration = ROUND_TRIP;

/// Packets under way in one direction. The queue's time limit is reached long before.
const PACKETS_MAX: usize = 1 << 16;

/// How soon an idle thread notices that the link was dropped.
const STOP_CHECK_EVERY: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(crate) struct Link {
    /// Where a node on IPv4 reaches the far one.
    pub(crate) address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    near_node: OnceLock<SocketAddr>,
    bytes: AtomicU64,
    is_stopped: AtomicBool,
}

impl Link {
    /// `far_node` listens on IPv6.
    pub(crate) fn to(far_node: SocketAddr) -> Result<Self> {
        Self::with_capacity(far_node, BYTES_PER_SECOND)
    }

    pub(crate) fn with_capacity(far_node: SocketAddr, bytes_per_second: f64) -> Result<Self> {
        let near = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        let far =
            UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).context("the link needs IPv6 loopback")?;
        let shared = Arc::new(Shared::default());
        forward(&near, &far, Some(far_node), bytes_per_second, &shared)?;
        forward(&far, &near, None, bytes_per_second, &shared)?;
        let address = near.local_addr()?;
        Ok(Self { address, shared })
    }

    /// The bytes that have crossed it, in both directions.
    pub(crate) fn bytes(&self) -> u64 {
        self.shared.bytes.load(Ordering::Relaxed)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
    }
}

/// Starts the two threads of one direction. Without `far_node`, packets go to the near one.
fn forward(
    from: &UdpSocket,
    to: &UdpSocket,
    far_node: Option<SocketAddr>,
    bytes_per_second: f64,
    shared: &Arc<Shared>,
) -> Result<()> {
    let from = from.try_clone()?;
    let to = to.try_clone()?;
    from.set_read_timeout(Some(STOP_CHECK_EVERY))?;
    let (queue, queued) = mpsc::sync_channel::<(Instant, Vec<u8>)>(PACKETS_MAX);
    let receiving = Arc::clone(shared);
    thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        let mut free_at = Instant::now();
        while !receiving.is_stopped.load(Ordering::Relaxed) {
            let Ok((length, sender)) = from.recv_from(&mut buffer) else {
                continue;
            };
            if far_node.is_some() {
                receiving.near_node.get_or_init(|| sender);
            }
            let now = Instant::now();
            if free_at <= now + QUEUED_MAX {
                free_at =
                    free_at.max(now) + Duration::from_secs_f64(length as f64 / bytes_per_second);
                let _ = queue.try_send((free_at + ROUND_TRIP / 2, buffer[..length].to_vec()));
            }
        }
    });
    let sending = Arc::clone(shared);
    thread::spawn(move || {
        for (due, packet) in queued {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            sending
                .bytes
                .fetch_add(packet.len() as u64, Ordering::Relaxed);
            if let Some(node) = far_node.or(sending.near_node.get().copied()) {
                // A packet that cannot be sent is lost, as on any link.
                let _ = to.send_to(&packet, node);
            }
        }
    });
    Ok(())
}
