//! Runs one session over a QUIC stream and reports its events to the driver.

use std::{collections::VecDeque, future::ready, sync::Arc};

use osier_core::EntryHash;
use osier_engine::SessionEvent;
use osier_proto::{CloseCode, FailureReason, Moved, Session, SessionOutput};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::mpsc,
    time::sleep_until,
};

use super::{
    reporter::SessionReporter,
    stream::{Exchanged, Wire},
};
use crate::{limit::OUTBOX_BYTES_MAX, shared::Shared};

#[derive(Debug, Clone)]
pub(crate) enum SessionCommand {
    Durable {
        batch: u64,
        ok: bool,
        withheld: Vec<EntryHash>,
    },
    Cancel(FailureReason),
}

pub(crate) type Machine = Box<dyn Session + Send>;

pub(crate) struct Runner {
    machine: Machine,
    wire: Wire,
    orders: mpsc::Receiver<SessionCommand>,
    reporter: SessionReporter,
    net: Arc<Shared>,
    /// Events waiting for the driver. The stream is not read until they are sent.
    told: VecDeque<SessionEvent>,
    code: CloseCode,
    /// Whether the read buffer may hold a complete message.
    unread: bool,
    told_closed: bool,
}

impl Runner {
    /// `wire` may already hold bytes that followed `Hello`.
    pub(crate) fn new(
        machine: Machine,
        wire: Wire,
        orders: mpsc::Receiver<SessionCommand>,
        reporter: SessionReporter,
    ) -> Self {
        Self {
            machine,
            wire,
            orders,
            net: Arc::clone(reporter.net()),
            reporter,
            told: VecDeque::new(),
            code: CloseCode::Cancelled,
            unread: true,
            told_closed: false,
        }
    }

    /// Runs the session to its end and closes the stream.
    pub(crate) async fn run(mut self) {
        let mut orders_open = true;
        loop {
            if self.has_work() {
                blocking(|| self.turn());
            }
            self.drain();
            if self.machine.is_over() && self.told.is_empty() {
                break;
            }
            let wake = self.machine.deadline().map(|at| self.net.clock.wake_at(at));
            let reads = self.reads();
            let writes = self.wire.waiting_bytes() > 0;
            tokio::select! {
                biased;
                () = self.reporter.tell_next(&mut self.told), if !self.told.is_empty() => {}
                order = self.orders.recv(), if orders_open => {
                    orders_open = order.is_some();
                    blocking(|| self.obey(order));
                }
                () = sleep_until(wake.unwrap_or_else(tokio::time::Instant::now)),
                    if wake.is_some() => {
                    let now = self.net.clock.at();
                    blocking(|| self.machine.on_time(now));
                }
                exchanged = self.wire.exchange(reads, writes) => self.exchanged(exchanged),
                () = ready(()), if self.machine.has_work() => {
                    let now = self.net.clock.at();
                    blocking(|| self.machine.work(now));
                }
            }
            if self.net.arrivals.is_closed() {
                return self.wire.abort(CloseCode::Cancelled);
            }
        }
        self.wire.close(self.code).await;
    }

    /// Partial transfers count as progress, because a large message can take long.
    fn exchanged(&mut self, exchanged: Exchanged) {
        match exchanged {
            Exchanged::Read => self.unread = true,
            Exchanged::Wrote(bytes) => {
                let waiting = self.wire.waiting_bytes();
                let moved = Moved::Wrote { bytes, waiting };
                self.machine.stream_moved(moved, self.net.clock.at());
            }
            Exchanged::End => {}
        }
    }

    /// Backpressure: stops reading while the disk, the driver or the peer is behind.
    fn reads(&self) -> bool {
        !self.unread && !self.wire.has_ended() && self.takes_more()
    }

    fn takes_more(&self) -> bool {
        self.machine.wants_input()
            && self.told.is_empty()
            && self.wire.waiting_bytes() < OUTBOX_BYTES_MAX
    }

    /// Whether `turn` has anything to do.
    fn has_work(&self) -> bool {
        let feeds = self.unread && self.takes_more();
        let closes = self.wire.has_ended() && !self.told_closed;
        let pulls = self.wire.waiting_bytes() == 0 && !self.wire.is_deaf();
        feeds || closes || pulls
    }

    /// Handles received messages, and pulls bulk data once the write buffer is empty. May verify
    /// signatures and read the disk.
    fn turn(&mut self) {
        self.drain();
        while self.unread && self.takes_more() {
            let now = self.net.clock.at();
            match self.wire.next_message() {
                Ok(Some(message)) => self.machine.handle(message, now),
                Ok(None) => {
                    self.unread = false;
                    let partial = self.wire.partial_bytes();
                    self.machine.stream_moved(Moved::Read { partial }, now);
                }
                Err(error) => {
                    self.unread = false;
                    self.machine.fault(error.into(), now);
                }
            }
            self.drain();
        }
        if self.wire.has_ended() && !self.unread && !self.told_closed {
            self.told_closed = true;
            self.machine.stream_closed(self.net.clock.at());
            self.drain();
        }
        if self.wire.waiting_bytes() == 0 && !self.wire.is_deaf() {
            if let Some(message) = self.machine.poll_bulk(self.net.clock.at()) {
                self.wire.push(&message);
            }
            self.drain();
        }
    }

    /// A closed channel means that the driver saw the session end or abandoned it.
    fn obey(&mut self, order: Option<SessionCommand>) {
        let now = self.net.clock.at();
        match order {
            Some(SessionCommand::Durable {
                batch,
                ok,
                withheld,
            }) => {
                self.machine.withheld(withheld);
                self.machine.durable(batch, ok, now);
            }
            Some(SessionCommand::Cancel(reason)) => self.machine.cancel(reason, now),
            None if self.reporter.has_ended() => {}
            None => self.machine.cancel(FailureReason::Cancelled, now),
        }
    }

    fn drain(&mut self) {
        while let Some(output) = self.machine.poll() {
            match output {
                SessionOutput::Send(message) => self.wire.push(&message),
                SessionOutput::Started(started) => self.told.push_back(SessionEvent::Started {
                    session: started.session,
                    mode: started.mode,
                    summary: started.summary,
                    role: started.role,
                    token_unserviceable: started.token_unserviceable,
                }),
                SessionOutput::Ingest(ingest) => self.told.push_back(SessionEvent::Ingest {
                    batch: ingest.batch,
                    entries: ingest.entries,
                    token: ingest.token,
                }),
                SessionOutput::Peers(peers) => self.told.push_back(SessionEvent::Peers(peers)),
                SessionOutput::Progress { received, expected } => self
                    .told
                    .push_back(SessionEvent::Progress { received, expected }),
                SessionOutput::ClientEnded(end) => {
                    self.code = end.close_code();
                    self.told.push_back(SessionEvent::ClientEnded(end));
                }
                SessionOutput::ProviderEnded(end) => {
                    self.code = end.close_code();
                    self.told.push_back(SessionEvent::ProviderEnded(end));
                }
            }
        }
    }
}

/// Runs disk reads or signature checks without stalling other tasks.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::MultiThread => tokio::task::block_in_place(work),
        _ => work(),
    }
}
