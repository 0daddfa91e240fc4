//! A node and a relay without a listener, for unit tests.

use std::sync::Arc;

use bytes::Bytes;
use osier::{Osier, TopicId};
use osier_nostr::testing;
use osier_nostr_db::EventIndex;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
};

use crate::{
    Bridge, EventSource, Settings, Target,
    clock::Clock,
    ingest::ephemeral::Ephemeral,
    live::hub::Hub,
    query::topics::Completion,
    relay::Relay,
    server::{connection::Connection, socket::Socket},
};

pub(crate) struct Fixture {
    pub(crate) relay: Arc<Relay>,
    pub(crate) index: EventIndex,
    pub(crate) clock: Clock,
    osier: Osier,
    _dir: tempfile::TempDir,
}

impl Fixture {
    /// Each note has the tags `["t","x"]` and `["r","y"]`.
    pub(crate) async fn with_notes(notes: u64) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        let bridge = Bridge::new(Settings::new(([127, 0, 0, 1], 0).into()));
        let osier = Osier::builder().data_dir(dir.path().join("data"));
        let osier = osier.projection(bridge.projection()).open().await;
        let osier = osier.expect("a node");
        let topic = osier.create_topic("lobby").await.expect("a topic");
        let attached = bridge.attach(&osier, &mut |_, _| {}).expect("an index");
        let note = |at| testing::event(1, at, 1, &[&["t", "x"], &["r", "y"]], "");
        let lines: Vec<String> = (0..notes).map(|at| note(at).json().to_owned()).collect();
        let importer = attached.importer();
        let imported = importer
            .import(
                &Target::to(topic),
                &Bytes::from(lines.join("\n")),
                EventSource::Operator,
            )
            .await;
        assert_eq!(imported.expect("it is stored").stored, notes);
        let clock = Clock::start();
        let index = attached.index.clone();
        let completion = Arc::new(Completion::new(
            watch::channel(0).1,
            0,
            osier_nostr::nip::nip17::Gate::default(),
            Arc::clone(&attached.unfinished),
        ));
        let hub = Arc::new(Hub::new(1));
        let ephemeral = Arc::new(Ephemeral::new(index.clone(), Arc::clone(&hub), clock));
        let target = watch::channel(Target::default()).1;
        let relay = Relay::start(attached, target, hub, ephemeral, completion, None);
        Self {
            relay: Arc::new(relay.expect("threads")),
            index,
            clock,
            osier,
            _dir: dir,
        }
    }

    pub(crate) fn topic(&self) -> TopicId {
        let topics = self.osier.topics().expect("its own topics");
        topics.first().expect("there is one").id()
    }

    pub(crate) fn target(&self) -> Target {
        Target::to(self.osier.topic(self.topic()).expect("its own topic"))
    }

    /// A connection whose task is not running, and the client's end of it.
    pub(crate) async fn connect(&self) -> (Box<Connection>, TcpStream) {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let client = TcpStream::connect(listener.local_addr().expect("an address"));
        let (client, server) = tokio::join!(client, listener.accept());
        let (server, _) = server.expect("a client");
        let socket = Socket::new(
            server,
            Vec::new(),
            osier_nostr::limit::MESSAGE_BYTES_MAX,
            None,
        );
        let connection = Connection::open(
            Arc::clone(&self.relay),
            [127, 0, 0, 1].into(),
            false,
            "c",
            socket,
        );
        (connection, client.expect("a server"))
    }

    pub(crate) async fn stop(self) {
        let Self {
            relay,
            index,
            osier,
            _dir,
            ..
        } = self;
        drop((relay, index));
        osier.shutdown().await;
    }
}
