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
use serde_json::Value;
use tokio::{
    net::TcpStream,
    time::{Instant, timeout, timeout_at},
};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream, connect_async_with_config,
    tungstenite::{Error, Message, protocol::WebSocketConfig},
};

use super::{MirrorError, Result, reason_text};
use crate::{clock::Clock, ingest::import::EventSource, limit, server::http::HISTORY_HEADER};

/// How much of an unreadable answer its error quotes.
const EXCERPT_CHARS: usize = 80;

const AUTH_ACTION: &str = "to accept our key";

pub(super) struct RelayLink {
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    pub(super) url: String,
    /// Whether the relay has said that it lacks part of its history.
    pub(super) is_partial: bool,
    key: Option<EventKey>,
    own: BTreeSet<PublicKey>,
    pub(super) challenge: Option<Box<str>>,
    /// Whether the relay has accepted our answer to the challenge.
    authenticated: bool,
    /// `OK` messages that arrived during authentication.
    deferred: VecDeque<RelayMessage>,
    /// Malformed events, with their parse errors.
    unreadable: Vec<(Option<EventId>, String)>,
    /// Pings since the last received frame.
    pings: u32,
    pub(super) patience: Duration,
    clock: Clock,
    requests: u64,
    open_request: Option<SubscriptionId>,
}

impl RelayLink {
    pub(super) async fn open(
        url: &str,
        key: Option<EventKey>,
        patience: Duration,
        clock: Clock,
    ) -> Result<Self> {
        if RelayUrl::parse(url).is_none() {
            return Err(MirrorError::Url(url.chars().take(200).collect()));
        }
        // The library that connects takes neither blanks nor a scheme in capitals.
        let (scheme, rest) = url.trim().split_once(':').unwrap_or_default();
        let url = &format!("{}:{rest}", scheme.to_ascii_lowercase());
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
        let connected = timeout(limit::MIRROR_CONNECT_TIMEOUT, connecting).await;
        let (socket, handshake) = connected
            .map_err(|_| failed("no answer in time; is the address right?".to_owned()))?
            .map_err(|error| failed(error.to_string()))?;
        let history = handshake.headers().get(HISTORY_HEADER);
        let mut link = Self {
            is_partial: history.is_some_and(|state| state != "complete" && state != "sole"),
            socket,
            url: url.to_owned(),
            own: key.iter().map(EventKey::pubkey).collect(),
            key,
            challenge: None,
            authenticated: false,
            deferred: VecDeque::new(),
            unreadable: Vec::new(),
            pings: 0,
            patience: patience.clamp(limit::MIRROR_TICK, limit::MIRROR_TIMEOUT_MAX),
            clock,
            requests: 0,
            open_request: None,
        };
        link.authenticate_early().await?;
        Ok(link)
    }

    pub(super) fn event_source(&self, is_live: bool) -> EventSource<'_> {
        EventSource::Relay {
            url: &self.url,
            keys: &self.own,
            is_live,
        }
    }

    /// Authenticates up front if possible. Otherwise the relay may silently omit private events.
    async fn authenticate_early(&mut self) -> Result<()> {
        if self.key.is_none() {
            return Ok(());
        }
        let until = Instant::now() + limit::MIRROR_CHALLENGE_TIMEOUT;
        while self.challenge.is_none() && self.receive(AUTH_ACTION, until).await?.is_some() {}
        match self.challenge.clone() {
            Some(challenge) => self.authenticate(AUTH_ACTION, &challenge).await,
            None => Ok(()),
        }
    }

    pub(super) fn now(&self) -> osier::Instant {
        self.clock.now().instant
    }

    /// The challenge, if we have a key to answer it with.
    pub(super) fn usable_challenge(&self) -> Option<Box<str>> {
        match self.key {
            Some(_) => self.challenge.clone(),
            None => None,
        }
    }

    pub(super) fn next_id(&mut self) -> SubscriptionId {
        self.requests += 1;
        self.open_request = SubscriptionId::new(&format!("osier-{}", self.requests));
        self.open_request.clone().expect("short, and not empty")
    }

    pub(super) async fn send(
        &mut self,
        action: &'static str,
        message: &ClientMessage,
    ) -> Result<()> {
        if let ClientMessage::Close { .. } | ClientMessage::NegClose { .. } = message {
            self.open_request = None;
        }
        self.write(action, Message::text(message.to_json())).await
    }

    async fn write(&mut self, action: &'static str, message: Message) -> Result<()> {
        match timeout(self.patience, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.lost(action, &error.to_string())),
            Err(_) => Err(self.silent(action, "")),
        }
    }

    /// Returns `None` on timeout.
    pub(super) async fn next(
        &mut self,
        action: &'static str,
        within: Duration,
    ) -> Result<Option<RelayMessage>> {
        match self.deferred.pop_front() {
            Some(message) => Ok(Some(message)),
            None => self.receive(action, Instant::now() + within).await,
        }
    }

    async fn receive(
        &mut self,
        action: &'static str,
        until: Instant,
    ) -> Result<Option<RelayMessage>> {
        // `timeout_at` alone never fires while messages keep arriving.
        while Instant::now() < until {
            let message = match timeout_at(until, self.socket.next()).await {
                Err(_) => return Ok(None),
                Ok(None | Some(Err(Error::ConnectionClosed))) => {
                    return Err(self.lost(action, "without a reason"));
                }
                Ok(Some(Err(error))) => return Err(self.lost(action, &error.to_string())),
                Ok(Some(Ok(message))) => message,
            };
            self.pings = 0;
            match message {
                Message::Text(text) => {
                    if let Some(message) = self.parse(action, &text)? {
                        return Ok(Some(message));
                    }
                }
                Message::Binary(_) => return Err(self.bad_answer(action, "a binary frame")),
                Message::Close(frame) => {
                    let cause = match frame {
                        None => "no reason given".to_owned(),
                        Some(frame) if frame.reason.is_empty() => format!("code {}", frame.code),
                        Some(frame) => frame.to_string(),
                    };
                    return Err(self.lost(action, &cause));
                }
                _ => {}
            }
        }
        Ok(None)
    }

    fn parse(&mut self, action: &'static str, text: &str) -> Result<Option<RelayMessage>> {
        Ok(match RelayMessage::parse(text) {
            Ok(message) => {
                if let RelayMessage::Auth { challenge } = &message {
                    self.challenge = Some(challenge.clone());
                    self.authenticated = false;
                }
                Some(message)
            }
            Err(RelayMessageInvalid::Event { id, why }) => {
                if self.unreadable.len() < limit::MIRROR_UNREADABLE_MAX {
                    self.unreadable.push((id, why.to_string()));
                }
                None
            }
            Err(error) if error == RelayMessageInvalid::UnknownVerb || self.is_unrelated(text) => {
                tracing::debug!(url = %self.url, %error, "ignoring a message");
                None
            }
            Err(error) => {
                let excerpt: String = text.chars().take(EXCERPT_CHARS).collect();
                return Err(self.bad_answer(action, &format!("{error}, in {excerpt:?}")));
            }
        })
    }

    /// Whether a malformed message is evidently not an answer that we are waiting for.
    fn is_unrelated(&self, text: &str) -> bool {
        let message: Value = serde_json::from_str(text).unwrap_or_default();
        match (message[0].as_str(), message[1].as_str()) {
            (Some("NOTICE" | "AUTH"), _) => true,
            (Some("OK") | None, _) | (_, None) => false,
            (_, id) => id != self.open_request.as_ref().map(SubscriptionId::as_str),
        }
    }

    pub(super) fn unreadable(&mut self) -> Vec<(Option<EventId>, String)> {
        std::mem::take(&mut self.unreadable)
    }

    /// Sleeps while answering pings and discarding other messages.
    pub(super) async fn sleep(&mut self, action: &'static str, time: Duration) -> Result<()> {
        let until = Instant::now() + time;
        while self.receive(action, until).await?.is_some() {}
        Ok(())
    }

    /// Sends `AUTH` and waits for its `OK`. A request sent earlier might be treated as anonymous
    /// (`NOS-238`).
    pub(super) async fn authenticate(
        &mut self,
        action: &'static str,
        challenge: &str,
    ) -> Result<()> {
        let Some(key) = &self.key else {
            return Err(self.refused(action, "it requires authentication; set OSIER_NOSTR_KEY"));
        };
        if self.authenticated {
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
        self.send(AUTH_ACTION, &ClientMessage::Auth(event.into()))
            .await?;
        self.await_auth_ok(id).await?;
        self.authenticated = true;
        Ok(())
    }

    async fn await_auth_ok(&mut self, own: EventId) -> Result<()> {
        let until = Instant::now() + self.patience;
        while let Some(message) = self.receive(AUTH_ACTION, until).await? {
            match &message {
                RelayMessage::Ok {
                    id,
                    accepted,
                    reason,
                } if *id == own => {
                    return match accepted {
                        true => Ok(()),
                        false => Err(self.refused(AUTH_ACTION, &reason_text(reason))),
                    };
                }
                // At most this many events are in flight.
                RelayMessage::Ok { .. } if self.deferred.len() < limit::MIRROR_IN_FLIGHT_MAX => {
                    self.deferred.push_back(message);
                }
                _ => {}
            }
        }
        Err(self.silent(AUTH_ACTION, ""))
    }

    /// Fails if too many earlier pings are unanswered.
    pub(super) async fn ping(&mut self, action: &'static str) -> Result<()> {
        if self.pings == limit::MIRROR_PINGS {
            return Err(self.silent_for(self.patience * (self.pings + 1), action, ""));
        }
        self.pings += 1;
        self.write(action, Message::Ping(bytes::Bytes::new())).await
    }

    pub(super) async fn close(mut self) {
        let _ = timeout(limit::CLOSE_TIMEOUT, self.socket.close(None)).await;
    }

    pub(super) fn refused(&self, action: &'static str, reason: &str) -> MirrorError {
        MirrorError::Refused {
            url: self.url.clone(),
            action,
            reason: reason.to_owned(),
        }
    }

    pub(super) fn silent(&self, action: &'static str, notice: &str) -> MirrorError {
        self.silent_for(self.patience, action, notice)
    }

    fn silent_for(&self, time: Duration, action: &'static str, notice: &str) -> MirrorError {
        let notice = match notice {
            "" => String::new(),
            text => format!("; its last notice was: {text}"),
        };
        MirrorError::Silent {
            url: self.url.clone(),
            action,
            seconds: time.as_secs(),
            notice,
        }
    }

    fn bad_answer(&self, action: &'static str, cause: &str) -> MirrorError {
        MirrorError::Unreadable {
            url: self.url.clone(),
            action,
            cause: cause.to_owned(),
        }
    }

    fn lost(&self, action: &'static str, cause: &str) -> MirrorError {
        MirrorError::Lost {
            url: self.url.clone(),
            action,
            cause: cause.to_owned(),
        }
    }
}
