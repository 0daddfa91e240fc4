//! A connection to another relay, with a timeout on every wait.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use futures_util::{SinkExt, StreamExt};
use osier_nostr::{
    ClientMessage, EventDraft, EventId, EventKey, EventKind, PublicKey, RelayMessage,
    RelayMessageInvalid, SubscriptionId, Tag, limit as nostr_limit, nip::nip42::RelayUrl,
};
use tokio::{
    net::TcpStream,
    time::{Instant, timeout, timeout_at},
};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream, connect_async_with_config,
    tungstenite::{Error, Message, protocol::WebSocketConfig},
};

use super::{MirrorError, words};
use crate::{clock::Clock, import::Giver, limit};

const KNOCKING: &str = "to accept our key";

pub(super) struct Link {
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    url: String,
    key: Option<EventKey>,
    own: BTreeSet<PublicKey>,
    challenge: Option<Box<str>>,
    /// Whether the relay has accepted our answer to the challenge.
    is_known: bool,
    /// `OK` messages that arrived during authentication.
    aside: VecDeque<RelayMessage>,
    /// Malformed events, with their parse errors.
    unreadable: Vec<(Option<EventId>, String)>,
    /// Pings since the last received frame.
    pings: u32,
    patience: Duration,
    clock: Clock,
    requests: u64,
}

impl Link {
    pub(super) async fn open(
        url: &str,
        key: Option<EventKey>,
        patience: Duration,
        clock: Clock,
    ) -> Result<Self, MirrorError> {
        if RelayUrl::parse(url).is_none() {
            return Err(MirrorError::Url(url.chars().take(200).collect()));
        }
        let failed = |cause: String| MirrorError::Connect {
            url: url.to_owned(),
            cause,
        };
        // Other relays may allow larger messages than we do.
        let bytes_max = Some(4 * nostr_limit::MESSAGE_BYTES_MAX);
        let config = WebSocketConfig::default()
            .read_buffer_size(limit::WRITE_BYTES)
            .write_buffer_size(limit::WRITE_BYTES)
            .max_write_buffer_size(4 * nostr_limit::MESSAGE_BYTES_MAX)
            .max_message_size(bytes_max)
            .max_frame_size(bytes_max);
        let connecting = Box::pin(connect_async_with_config(url, Some(config), true));
        let connected = timeout(limit::MIRROR_CONNECT_WITHIN, connecting).await;
        let (socket, _) = connected
            .map_err(|_| failed("no answer in time; is the address right?".to_owned()))?
            .map_err(|error| failed(error.to_string()))?;
        Ok(Self {
            socket,
            url: url.to_owned(),
            own: key.iter().map(EventKey::pubkey).collect(),
            key,
            challenge: None,
            is_known: false,
            aside: VecDeque::new(),
            unreadable: Vec::new(),
            pings: 0,
            patience: patience.clamp(limit::MIRROR_TICK, limit::MIRROR_PATIENCE_MAX),
            clock,
            requests: 0,
        })
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn giver(&self) -> Giver<'_> {
        Giver::Relay(&self.own)
    }

    /// Authenticates up front if possible. Otherwise the relay may silently omit private events.
    pub(super) async fn introduce(&mut self) -> Result<(), MirrorError> {
        if self.key.is_none() {
            return Ok(());
        }
        let until = Instant::now() + limit::MIRROR_ASKED_WITHIN;
        while self.challenge.is_none() && self.receive(KNOCKING, until).await?.is_some() {}
        match self.challenge.clone() {
            Some(challenge) => self.authenticate(KNOCKING, &challenge).await,
            None => Ok(()),
        }
    }

    pub(super) fn patience(&self) -> Duration {
        self.patience
    }

    pub(super) fn now(&self) -> osier::Instant {
        self.clock.now().instant
    }

    pub(super) fn challenge(&self) -> Option<&str> {
        self.challenge.as_deref()
    }

    /// The challenge, if we have a key to answer it with.
    pub(super) fn answerable(&self) -> Option<Box<str>> {
        self.challenge.clone().filter(|_| self.key.is_some())
    }

    pub(super) fn next_id(&mut self) -> SubscriptionId {
        self.requests += 1;
        SubscriptionId::new(&format!("osier-{}", self.requests)).expect("short, and not empty")
    }

    pub(super) async fn send(
        &mut self,
        doing: &'static str,
        message: &ClientMessage,
    ) -> Result<(), MirrorError> {
        self.write(doing, Message::text(message.to_json())).await
    }

    async fn write(&mut self, doing: &'static str, message: Message) -> Result<(), MirrorError> {
        match timeout(self.patience, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.lost(doing, &error.to_string())),
            Err(_) => Err(self.silent(doing, "")),
        }
    }

    /// Returns `None` on timeout.
    pub(super) async fn next(
        &mut self,
        doing: &'static str,
        within: Duration,
    ) -> Result<Option<RelayMessage>, MirrorError> {
        match self.aside.pop_front() {
            Some(message) => Ok(Some(message)),
            None => self.receive(doing, Instant::now() + within).await,
        }
    }

    async fn receive(
        &mut self,
        doing: &'static str,
        until: Instant,
    ) -> Result<Option<RelayMessage>, MirrorError> {
        // `timeout_at` alone never fires while messages keep arriving.
        while Instant::now() < until {
            let message = match timeout_at(until, self.socket.next()).await {
                Err(_) => return Ok(None),
                Ok(None | Some(Err(Error::ConnectionClosed))) => {
                    return Err(self.lost(doing, "without a reason"));
                }
                Ok(Some(Err(error))) => return Err(self.lost(doing, &error.to_string())),
                Ok(Some(Ok(message))) => message,
            };
            self.pings = 0;
            match message {
                Message::Text(text) => {
                    if let Some(message) = self.understand(&text) {
                        return Ok(Some(message));
                    }
                }
                Message::Close(frame) => {
                    let cause = frame.map_or_else(String::new, |frame| frame.to_string());
                    return Err(self.lost(doing, &cause));
                }
                _ => {}
            }
        }
        Ok(None)
    }

    fn understand(&mut self, text: &str) -> Option<RelayMessage> {
        match RelayMessage::parse(text) {
            Ok(message) => {
                if let RelayMessage::Auth { challenge } = &message {
                    self.challenge = Some(challenge.clone());
                    self.is_known = false;
                }
                Some(message)
            }
            Err(RelayMessageInvalid::Event { id, why }) => {
                if self.unreadable.len() < limit::MIRROR_UNREADABLE_MAX {
                    self.unreadable.push((id, why.to_string()));
                }
                None
            }
            Err(error) => {
                tracing::debug!(url = %self.url, %error, "a message is passed over");
                None
            }
        }
    }

    pub(super) fn unreadable(&mut self) -> Vec<(Option<EventId>, String)> {
        std::mem::take(&mut self.unreadable)
    }

    /// Sleeps while answering pings and discarding other messages.
    pub(super) async fn rest(
        &mut self,
        doing: &'static str,
        time: Duration,
    ) -> Result<(), MirrorError> {
        let until = Instant::now() + time;
        while self.receive(doing, until).await?.is_some() {}
        Ok(())
    }

    /// Sends `AUTH` and waits for its `OK`. A request sent earlier might be treated as anonymous
    /// (`NOS-72`).
    pub(super) async fn authenticate(
        &mut self,
        doing: &'static str,
        challenge: &str,
    ) -> Result<(), MirrorError> {
        let Some(key) = &self.key else {
            return Err(self.refused(doing, "it wants to know who asks; set OSIER_NOSTR_KEY"));
        };
        if self.is_known {
            return Ok(());
        }
        let tag = |name: &str, value: &str| Tag::new([name, value]);
        let tags = [tag("relay", &self.url), tag("challenge", challenge)];
        let draft = EventDraft {
            created_at: self.clock.now().wall,
            kind: EventKind::AUTH,
            tags: tags.into_iter().flatten().collect(),
            content: String::new(),
        };
        let event = draft.sign(key);
        let id = event.id();
        self.send(KNOCKING, &ClientMessage::Auth(event.into()))
            .await?;
        self.accepted(id).await?;
        self.is_known = true;
        Ok(())
    }

    async fn accepted(&mut self, own: EventId) -> Result<(), MirrorError> {
        let until = Instant::now() + self.patience;
        while let Some(message) = self.receive(KNOCKING, until).await? {
            match &message {
                RelayMessage::Ok {
                    id,
                    accepted,
                    reason,
                } if *id == own => {
                    return match accepted {
                        true => Ok(()),
                        false => Err(self.refused(KNOCKING, &words(reason))),
                    };
                }
                // At most this many events are in flight.
                RelayMessage::Ok { .. } if self.aside.len() < limit::MIRROR_SENDING => {
                    self.aside.push_back(message);
                }
                _ => {}
            }
        }
        Err(self.silent(KNOCKING, ""))
    }

    /// Fails if too many earlier pings are unanswered.
    pub(super) async fn ping(&mut self, doing: &'static str) -> Result<(), MirrorError> {
        if self.pings == limit::MIRROR_PINGS {
            return Err(self.silent_for(self.patience * (self.pings + 1), doing, ""));
        }
        self.pings += 1;
        self.write(doing, Message::Ping(bytes::Bytes::new())).await
    }

    pub(super) async fn close(mut self) {
        let _ = timeout(limit::CLOSE_WITHIN, self.socket.close(None)).await;
    }

    pub(super) fn refused(&self, doing: &'static str, reason: &str) -> MirrorError {
        MirrorError::Refused {
            url: self.url.clone(),
            doing,
            reason: reason.to_owned(),
        }
    }

    pub(super) fn silent(&self, doing: &'static str, notice: &str) -> MirrorError {
        self.silent_for(self.patience, doing, notice)
    }

    fn silent_for(&self, time: Duration, doing: &'static str, notice: &str) -> MirrorError {
        let notice = match notice {
            "" => String::new(),
            text => format!("; its last notice was: {text}"),
        };
        MirrorError::Silent {
            url: self.url.clone(),
            doing,
            seconds: time.as_secs(),
            notice,
        }
    }

    fn lost(&self, doing: &'static str, cause: &str) -> MirrorError {
        MirrorError::Lost {
            url: self.url.clone(),
            doing,
            cause: cause.to_owned(),
        }
    }
}
