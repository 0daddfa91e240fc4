//! A mock relay that knows only `REQ`, `EVENT` and `CLOSE`, and sends the newest 300 matches.

use std::{
    cmp::Reverse,
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard},
    thread,
};

use osier_nostr::{Event, Filter, UnverifiedEvent};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{Message, accept};

const PAGE_MAX: u64 = 300;

pub(crate) struct BasicRelay {
    pub(crate) url: String,
    state: Arc<Mutex<BasicRelayState>>,
}

#[derive(Default)]
pub(crate) struct BasicRelayState {
    pub(crate) events: Vec<Event>,
    pub(crate) quirk: Option<Quirk>,
    connections: Vec<TcpStream>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quirk {
    IgnoresUntil,
    IgnoresUntilZero,
    ClosesAfterEvents(usize),
    WriteOnly,
}

impl BasicRelay {
    pub(crate) fn start(events: impl IntoIterator<Item = Event>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let relay = Self {
            url: format!("ws://{}", listener.local_addr().expect("it is bound")),
            state: Arc::default(),
        };
        relay.state().events.extend(events);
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

    pub(crate) fn with(self, quirk: Quirk) -> Self {
        self.state().quirk = Some(quirk);
        self
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, BasicRelayState> {
        self.state.lock().expect("no thread has panicked")
    }

    pub(crate) fn disconnect_all(&self) {
        for stream in self.state().connections.drain(..) {
            let _ = stream.shutdown(std::net::Shutdown::Both);
        }
    }
}

fn serve(stream: TcpStream, state: &Mutex<BasicRelayState>) -> Option<()> {
    state
        .lock()
        .ok()?
        .connections
        .push(stream.try_clone().ok()?);
    let mut socket = accept(stream).ok()?;
    let mut published = 0;
    loop {
        let Message::Text(text) = socket.read().ok()? else {
            continue;
        };
        // After closing, only drain the input.
        if !socket.can_write() {
            continue;
        }
        let message: Value = serde_json::from_str(&text).expect("a client sends JSON");
        let answers = state.lock().ok()?.answer(&message);
        for answer in answers {
            socket.send(Message::text(answer.to_string())).ok()?;
        }
        published += usize::from(message[0] == "EVENT");
        if state.lock().ok()?.quirk == Some(Quirk::ClosesAfterEvents(published)) {
            socket.close(None).ok()?;
        }
    }
}

impl BasicRelayState {
    fn answer(&mut self, message: &Value) -> Vec<Value> {
        match message[0].as_str() {
            Some("REQ") if self.quirk == Some(Quirk::WriteOnly) => {
                vec![json!(["CLOSED", message[1], "restricted: write only"])]
            }
            Some("REQ") => self.page(&message[1], &message[2]),
            Some("EVENT") => {
                let event = UnverifiedEvent::parse(&message[1].to_string())
                    .expect("an event")
                    .trust_stored();
                if !self.events.contains(&event) {
                    self.events.push(event);
                }
                vec![json!(["OK", message[1]["id"], true, ""])]
            }
            Some("CLOSE") => Vec::new(),
            _ => vec![json!(["NOTICE", "ERROR: bad msg: unknown cmd"])],
        }
    }

    fn page(&mut self, id: &Value, request: &Value) -> Vec<Value> {
        let filter = Filter::parse(&request.to_string()).expect("a filter");
        let filter = match self.quirk {
            Some(Quirk::IgnoresUntil) => filter.with_until(None),
            Some(Quirk::IgnoresUntilZero) if request["until"] == 0 => filter.with_until(None),
            _ => filter,
        };
        let limit = filter.limit().unwrap_or(PAGE_MAX).min(PAGE_MAX);
        self.events
            .sort_by_key(|event| (Reverse(event.created_at()), event.id()));
        self.events
            .iter()
            .filter(|event| filter.matches(event))
            .take(usize::try_from(limit).expect("small"))
            .map(|event| event_message(id, event))
            .chain([json!(["EOSE", id])])
            .collect()
    }
}

pub(crate) fn event_message(subscription: &Value, event: &Event) -> Value {
    let event: Value = serde_json::from_str(event.json()).expect("an event");
    json!(["EVENT", subscription, event])
}
