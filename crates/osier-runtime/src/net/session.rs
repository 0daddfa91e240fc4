//! Runs one session over a QUIC stream and reports its events to the driver.

use std::{collections::VecDeque, future::ready, sync::Arc};

use osier_core::TopicId;
use osier_session::{CloseCode, FailureReason, Moved};
pub(crate) use osier_sync::SessionCommand;
use osier_sync::{Capacity, SessionAction, SessionDriver, SessionEvent, SessionInput};
use osier_task::{block_in_place, cooperate, sleep_until};
use tokio::sync::mpsc;

use super::{
    backlog::wait_for_offloading,
    reporter::SessionReporter,
    stream::{Exchanged, Wire},
};
use crate::{
    limit::{OUTBOX_BYTES_MAX, PACKET_BYTES},
    net::NetContext,
};

pub(crate) struct Runner {
    session: SessionDriver,
    wire: Wire,
    commands: mpsc::Receiver<SessionCommand>,
    reporter: SessionReporter,
    net: Arc<NetContext>,
    /// Events waiting for the driver. The stream is not read until they are sent.
    events: VecDeque<SessionEvent>,
    code: CloseCode,
    /// Whether the read buffer may hold a complete message.
    unread: bool,
    input_closed: bool,
    /// The topic, if this side fetches its history.
    download: Option<TopicId>,
}

const fn is_sent_to_many(command: &SessionCommand) -> bool {
    matches!(
        command,
        SessionCommand::Advance(_)
            | SessionCommand::Notify(_)
            | SessionCommand::Exchange(_)
            | SessionCommand::Announce(_)
            | SessionCommand::Cancel(FailureReason::Restarting)
    )
}

impl Runner {
    /// `wire` may already hold bytes that followed `Hello`.
    pub(crate) fn new(
        session: SessionDriver,
        wire: Wire,
        commands: mpsc::Receiver<SessionCommand>,
        reporter: SessionReporter,
    ) -> Box<Self> {
        Box::new(Self {
            session,
            wire,
            commands,
            net: Arc::clone(reporter.net()),
            reporter,
            events: VecDeque::new(),
            code: CloseCode::Cancelled,
            unread: true,
            input_closed: false,
            download: None,
        })
    }

    pub(crate) fn downloading(mut self: Box<Self>, topic: TopicId) -> Box<Self> {
        self.download = Some(topic);
        self
    }

    /// Runs the session to its end and closes the stream.
    pub(crate) async fn run(mut self: Box<Self>) {
        let mut commands_open = true;
        loop {
            cooperate().await;
            if self.has_work() {
                self.step(Self::turn);
            }
            self.drain();
            if self.session.machine().is_over() && self.events.is_empty() {
                break;
            }
            if self.events.is_empty() {
                self.events.shrink_to_fit();
            }
            let wake = self
                .session
                .machine()
                .deadline()
                .map(|at| self.net.clock.wake_at(at));
            let reads = self.reads();
            let writes = self.wire.waiting_bytes() > 0;
            tokio::select! {
                biased;
                () = self.reporter.send_next(&mut self.events), if !self.events.is_empty() => {}
                command = self.commands.recv(), if commands_open => {
                    commands_open = command.is_some();
                    if let (Some(SessionCommand::Durable { .. }), Some(topic)) = (&command, self.download) {
                        Box::pin(wait_for_offloading(&self.net, topic)).await;
                    }
                    let is_to_many = command.as_ref().is_some_and(is_sent_to_many);
                    self.step(|runner| runner.apply(command));
                    if is_to_many {
                        Box::pin(self.await_turn()).await;
                    }
                }
                () = sleep_until(wake.unwrap_or_else(osier_task::Instant::now)),
                    if wake.is_some() => {
                    block_in_place(|| self.handle(SessionInput::Tick));
                }
                exchanged = self.wire.exchange(reads, writes) => self.exchanged(exchanged),
                () = ready(()), if self.session.machine().has_work() => {
                    block_in_place(|| self.handle(SessionInput::Work));
                }
            }
            if self.net.to_driver.is_closed() {
                return self.wire.abort(CloseCode::Cancelled);
            }
        }
        Box::pin(self.wire.close(self.code)).await;
    }

    /// What is commanded meanwhile goes out together, so that a busy topic cannot fill the channel.
    async fn await_turn(&mut self) {
        self.net.pacer.turn().await;
        while let Ok(command) = self.commands.try_recv() {
            self.step(|runner| runner.apply(Some(command)));
        }
    }

    fn step(&mut self, step: impl FnOnce(&mut Self)) {
        if self.session.machine().may_block() {
            block_in_place(|| step(self));
        } else {
            step(self);
        }
    }

    /// Partial transfers count as progress, because a large message can take long.
    fn exchanged(&mut self, exchanged: Exchanged) {
        match exchanged {
            Exchanged::Read => self.unread = true,
            Exchanged::Wrote(bytes) => {
                let waiting = self.wire.waiting_bytes();
                self.handle(SessionInput::Moved(Moved::Wrote { bytes, waiting }));
            }
            Exchanged::End => {}
        }
    }

    /// Backpressure: stops reading while the disk, the driver or the peer is behind.
    fn reads(&self) -> bool {
        !self.unread && !self.wire.has_ended() && self.accepts_input()
    }

    fn accepts_input(&self) -> bool {
        self.session.machine().wants_input()
            && self.events.is_empty()
            && self.wire.waiting_bytes() < OUTBOX_BYTES_MAX
    }

    /// Whether `turn` has anything to do.
    fn has_work(&self) -> bool {
        let feeds = self.unread && self.accepts_input();
        let closes = self.wire.has_ended() && !self.input_closed;
        let pulls = self.wire.waiting_bytes() == 0 && !self.wire.is_send_closed();
        feeds || closes || pulls
    }

    /// Handles received messages, and pulls bulk data once the write buffer is empty. May verify
    /// signatures and read the disk.
    fn turn(&mut self) {
        self.drain();
        while self.unread && self.accepts_input() {
            let input = match self.wire.next_message() {
                Ok(Some(message)) => SessionInput::Message(message),
                Ok(None) => SessionInput::Moved(Moved::Read {
                    partial: self.wire.partial_bytes(),
                }),
                Err(error) => SessionInput::Malformed(error),
            };
            self.unread = matches!(input, SessionInput::Message(_));
            self.handle(input);
        }
        if self.wire.has_ended() && !self.unread && !self.input_closed {
            self.input_closed = true;
            self.handle(SessionInput::Closed);
        }
        let capacity = Capacity {
            send: self.wire.waiting_bytes() == 0 && !self.wire.is_send_closed(),
            // `run` works in slices, so that commands and keep-alives are not delayed.
            work: false,
        };
        while let Some(action) = self.session.step(capacity, self.net.clock.at()) {
            self.execute(action);
            if self.wire.waiting_bytes() >= PACKET_BYTES {
                break;
            }
        }
    }

    /// A closed channel means that the driver saw the session end or abandoned it.
    fn apply(&mut self, command: Option<SessionCommand>) {
        if command.is_some() || !self.reporter.has_ended() {
            let command = command.unwrap_or(SessionCommand::Cancel(FailureReason::Cancelled));
            self.handle(SessionInput::Command(command));
        }
    }

    fn handle(&mut self, input: SessionInput) {
        self.session.handle(input, self.net.clock.at());
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(action) = self.session.poll() {
            self.execute(action);
        }
    }

    fn execute(&mut self, action: SessionAction) {
        match action {
            SessionAction::Send(message) => self.wire.push(&message),
            SessionAction::Report(event) => {
                match &event {
                    SessionEvent::ClientEnded(end) => self.code = end.close_code(),
                    SessionEvent::ProviderEnded(end) => self.code = end.close_code(),
                    _ => {}
                }
                self.events.push_back(event);
            }
        }
    }
}
