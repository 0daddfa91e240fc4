//! Keeps a download from filling the buffers of an iroh relay.
//!
//! Cubic sends more until packets are lost. A relayed path runs over TCP, which loses none, so
//! seconds of data pile up in front of every other stream of the connection. This adds a second limit
//! to Cubic's, which shrinks while packets take much longer than the path needs.

use std::{any::Any, sync::Arc, time::Duration};

use noq_proto::{
    RttEstimator,
    congestion::{Controller, ControllerFactory, CubicConfig},
};
use web_time::Instant;

use crate::limit::{DELAYED_WINDOW_BYTES_MIN, QUEUE_DELAY_MAX};

#[derive(Debug)]
pub(super) struct DelayLimitedCubic;

impl ControllerFactory for DelayLimitedCubic {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(Path {
            cubic: Arc::new(CubicConfig::default()).build(now, mtu),
            limit: u64::MAX,
        })
    }
}

#[derive(Debug)]
struct Path {
    cubic: Box<dyn Controller>,
    /// Bytes in flight.
    limit: u64,
}

impl Path {
    /// In one round trip, the window halves or may grow by half.
    fn adjust(&mut self, acknowledged: u64, queued_for: Duration) {
        let step = acknowledged / 2;
        if queued_for > QUEUE_DELAY_MAX {
            let reduced = self.window().saturating_sub(step);
            self.limit = reduced.max(DELAYED_WINDOW_BYTES_MIN);
        } else {
            self.limit = self.limit.saturating_add(step);
        }
    }
}

impl Controller for Path {
    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        number: u64,
        is_app_limited: bool,
        rtt: &RttEstimator,
    ) {
        // Cubic must not grow a window that was never tried.
        let is_held_back = is_app_limited || self.limit < self.cubic.window();
        self.cubic
            .on_ack(now, sent, bytes, number, is_held_back, rtt);
        let took = now.saturating_duration_since(sent);
        self.adjust(bytes, took.saturating_sub(rtt.min()));
    }

    fn on_congestion_event(
        &mut self,
        now: Instant,
        sent: Instant,
        is_persistent: bool,
        is_ecn: bool,
        lost_bytes: u64,
        last_lost: u64,
    ) {
        self.cubic
            .on_congestion_event(now, sent, is_persistent, is_ecn, lost_bytes, last_lost);
    }

    fn on_spurious_congestion_event(&mut self) {
        self.cubic.on_spurious_congestion_event();
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window().min(self.limit)
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self {
            cubic: self.cubic.clone_box(),
            limit: self.limit,
        })
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
