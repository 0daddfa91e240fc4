//! A stand-in for strfry with its shipped settings. It hangs up on a message over 131,072 bytes,
//! refuses an event over 65,536, and lists private messages in negentropy without serving them.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard},
    thread,
};

use data_encoding::HEXLOWER;
use osier_nostr::{Event, EventId, Filter, UnverifiedEvent, nip::nip77};
use osier_reconcile::{FrameLimit, MemoryResponder};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{Message, WebSocket, accept};

use super::basic_relay::event_message;

const EVENT_BYTES_MAX: usize = 65_536;
const NEGENTROPY_FRAME_BYTES: usize = 500_000;
const PAGE_MAX: u64 = 500;
const PRIVATE_KINDS: [u16; 2] = [4, 1_059];

pub(crate) struct Strfry {
    pub(crate) url: String,
    state: Arc<Mutex<StrfryState>>,
}

pub(crate) struct StrfryState {
    pub(crate) events: BTreeMap<EventId, Event>,
    pub(crate) message_bytes_max: usize,
    /// The subscriptions of mirrors, which ask for one stored event, each with its socket.
    live: Vec<(Value, WebSocket<TcpStream>)>,
}

impl Strfry {
    pub(crate) fn start(events: impl IntoIterator<Item = Event>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let state = StrfryState {
            events: events
                .into_iter()
                .map(|event| (event.id(), event))
                .collect(),
            message_bytes_max: 131_072,
            live: Vec::new(),
        };
        let relay = Self {
            url: format!("ws://{}", listener.local_addr().expect("it is bound")),
            state: Arc::new(Mutex::new(state)),
        };
        let state = Arc::clone(&relay.state);
        // These threads end with the test's process.
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let state = Arc::clone(&state);
                thread::spawn(move || serve(stream, &state));
            }
        });
        relay
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, StrfryState> {
        self.state.lock().expect("no thread has panicked")
    }

    /// Sends an event to the subscribers without storing it, so that no later comparison finds it.
    pub(crate) fn stream(&self, event: &Event) {
        for (id, socket) in &mut self.state().live {
            let _ = socket.send(Message::text(event_message(id, event).to_string()));
        }
    }
}

fn serve(stream: TcpStream, state: &Mutex<StrfryState>) -> Option<()> {
    let mut socket = accept(stream).ok()?;
    let mut session = None;
    loop {
        let Message::Text(text) = socket.read().ok()? else {
            continue;
        };
        let mut state = state.lock().ok()?;
        if text.len() > state.message_bytes_max {
            return socket.get_ref().shutdown(std::net::Shutdown::Both).ok();
        }
        let message: Value = serde_json::from_str(&text).expect("a client sends JSON");
        for answer in state.answer(&message, &mut session) {
            socket.send(Message::text(answer.to_string())).ok()?;
        }
        if message[0] == "REQ" && message[2]["limit"] == 1 {
            let stream = socket.get_ref().try_clone().ok()?;
            let role = tokio_tungstenite::tungstenite::protocol::Role::Server;
            let writer = WebSocket::from_raw_socket(stream, role, None);
            state.live.push((message[1].clone(), writer));
        }
    }
}

impl StrfryState {
    fn answer(&mut self, message: &Value, session: &mut Option<MemoryResponder>) -> Vec<Value> {
        let id = &message[1];
        match message[0].as_str() {
            Some("REQ") => self.page(id, &message[2]),
            Some("EVENT") => vec![self.take(id)],
            Some("NEG-OPEN") => {
                let filter = Filter::parse(&message[2].to_string()).expect("a filter");
                let matching = self.events.values().filter(|event| filter.matches(event));
                let items: Vec<_> = matching.map(nip77::item).collect();
                let frames = FrameLimit::new(NEGENTROPY_FRAME_BYTES).expect("a limit");
                *session = Some(MemoryResponder::new(&items, frames).expect("a set"));
                vec![reconcile(id, &message[3], session)]
            }
            Some("NEG-MSG") => vec![reconcile(id, &message[2], session)],
            Some("CLOSE" | "NEG-CLOSE") => Vec::new(),
            _ => vec![json!(["NOTICE", "ERROR: bad msg: unknown cmd"])],
        }
    }

    fn take(&mut self, json: &Value) -> Value {
        let event = UnverifiedEvent::parse(&json.to_string())
            .expect("an event")
            .trust_stored();
        if event.json().len() > EVENT_BYTES_MAX {
            return json!(["OK", json["id"], false, "invalid: event too large"]);
        }
        self.events.insert(event.id(), event);
        json!(["OK", json["id"], true, ""])
    }

    fn page(&self, id: &Value, filter: &Value) -> Vec<Value> {
        let filter = Filter::parse(&filter.to_string()).expect("a filter");
        let is_served =
            |event: &&Event| filter.matches(event) && !PRIVATE_KINDS.contains(&event.kind().get());
        let mut events: Vec<_> = self.events.values().filter(is_served).collect();
        events.sort_by_key(|event| Reverse(event.created_at()));
        let limit = filter.limit().unwrap_or(PAGE_MAX).min(PAGE_MAX);
        events.truncate(usize::try_from(limit).expect("small"));
        let events = events.into_iter().map(|event| event_message(id, event));
        events.chain([json!(["EOSE", id])]).collect()
    }
}

fn reconcile(id: &Value, hex: &Value, session: &mut Option<MemoryResponder>) -> Value {
    let frame = HEXLOWER.decode(hex.as_str().expect("a frame").as_bytes());
    let session = session.as_mut().expect("a session is open");
    let answer = session.answer(&frame.expect("hex")).expect("a valid frame");
    json!(["NEG-MSG", id, HEXLOWER.encode(&answer)])
}
