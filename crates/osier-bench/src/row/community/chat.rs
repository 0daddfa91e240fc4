//! Measures a quiet half minute, and then one with two messages of 100 bytes a second.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use tokio::time::{interval, sleep};

use super::{COUNTED, until};
use crate::{
    process::{cpu_time, memory_bytes},
    proxy::Proxy,
    report::{Column, Threshold, percentiles},
};

const SETTLE: Duration = Duration::from_secs(10);
const IDLE: Duration = Duration::from_secs(30);
const MESSAGES: usize = 60;
const PACE: Duration = Duration::from_millis(500);

#[derive(Debug, Clone)]
pub(super) struct Chat {
    members: u64,
    sent: Arc<[OnceLock<Instant>]>,
    delays_ms: Arc<Mutex<Vec<f64>>>,
}

/// Totals so far.
struct Usage {
    at: Instant,
    member_bytes: f64,
    server_cpu: Duration,
    member_cpu: Duration,
}

impl Chat {
    pub(super) fn new(members: u64) -> Self {
        Self {
            members,
            sent: vec![OnceLock::new(); MESSAGES].into(),
            delays_ms: Arc::default(),
        }
    }

    /// Records that one member shows a new message.
    pub(super) fn shown(&self, text: &str) {
        let number = text.trim_end().parse::<usize>().ok();
        if let Some(sent) = number.and_then(|number| self.sent.get(number)?.get()) {
            self.delays_ms
                .lock()
                .push(sent.elapsed().as_secs_f64() * 1e3);
        }
    }

    pub(super) async fn measure(
        &self,
        server: u32,
        proxy: &Proxy,
        mut publish: impl AsyncFnMut(usize, String) -> Result<()>,
        column: &mut Column<'_>,
    ) -> Result<()> {
        let usage = || Usage {
            at: Instant::now(),
            member_bytes: proxy.bytes() / COUNTED as f64,
            server_cpu: cpu_time(server),
            member_cpu: cpu_time(std::process::id()),
        };
        sleep(SETTLE).await;
        let start = usage();
        sleep(IDLE).await;
        let idle = usage();
        let mut ticks = interval(PACE);
        for (number, sent) in self.sent.iter().enumerate() {
            ticks.tick().await;
            sent.get_or_init(Instant::now);
            publish(number, format!("{number:<100}")).await?;
        }
        let expected = MESSAGES * self.members as usize;
        until("every member shows every message", || {
            self.delays_ms.lock().len() >= expected
        })
        .await?;
        let end = usage();
        let delays = std::mem::take(&mut *self.delays_ms.lock());
        ensure!(delays.len() == expected, "a message was shown twice");

        let quiet = idle.at - start.at;
        let busy = end.at - idle.at;
        let idle_rate = (idle.member_bytes - start.member_bytes) / quiet.as_secs_f64();
        let delivered = end.member_bytes - idle.member_bytes - idle_rate * busy.as_secs_f64();
        let cores =
            |from: Duration, to: Duration, span| to.saturating_sub(from).div_duration_f64(span);
        let [median, p99] = percentiles(delays, [50, 99]);
        let memory = memory_bytes(server, "VmRSS:") as f64 / f64::from(1 << 20);
        for (what, value, unit, most) in [
            (
                "idle: a member's traffic",
                idle_rate * 60.0 / 1e3,
                "KB/min",
                Some(20.0),
            ),
            (
                "idle: the server's CPU",
                cores(start.server_cpu, idle.server_cpu, quiet),
                "cores",
                None,
            ),
            (
                "chat: one delivery, above idle",
                delivered / MESSAGES as f64 / 1e3,
                "KB",
                Some(1.5),
            ),
            (
                "chat: the server's CPU",
                cores(idle.server_cpu, end.server_cpu, busy),
                "cores",
                Some(0.5),
            ),
            (
                "chat: all members' CPU",
                cores(idle.member_cpu, end.member_cpu, busy),
                "cores",
                None,
            ),
            ("chat: the server's memory", memory, "MiB", Some(512.0)),
            ("chat: median delay", median, "ms", None),
            ("chat: p99 delay", p99, "ms", None),
        ] {
            column
                .add(what, value, unit)
                .require(most.map(Threshold::AtMost));
        }
        Ok(())
    }
}
