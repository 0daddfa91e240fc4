//! A relay with a node of its own, and its clients.

use std::{net::SocketAddr, time::Duration};

use futures_util::{SinkExt, StreamExt};
use osier::Osier;
use osier_relay::{Bridge, Server, Settings};
use tokio::{net::TcpStream, time::timeout};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream, connect_async,
    tungstenite::{Error, Message, client::IntoClientRequest},
};

pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) type Socket = WebSocketStream<MaybeTlsStream<TcpStream>>;

pub(crate) struct Running {
    pub(crate) osier: Osier,
    pub(crate) server: Server,
    _dir: tempfile::TempDir,
}

impl Running {
    pub(crate) async fn start(set: impl FnOnce(&mut Settings)) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        let mut settings = Settings::new(([127, 0, 0, 1], 0).into());
        set(&mut settings);
        let bridge = Bridge::new(settings);
        let builder = Osier::builder().data_dir(dir.path().join("data"));
        let osier = builder.projection(bridge.projection()).open().await;
        let osier = osier.expect("a node");
        let topic = osier.create_topic("lobby").await;
        let topic = topic.expect("a topic");
        let attached = bridge.attach(&osier, &mut |_, _| {});
        let attached = attached.expect("an index");
        let server = attached.serve(topic).await.expect("a free port");
        Self {
            osier,
            server,
            _dir: dir,
        }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.server.address()
    }

    pub(crate) async fn connect(&self) -> Result<Socket, Error> {
        let (socket, _) = self.connect_by(None).await?;
        Ok(socket)
    }

    /// Connects like a proxy, with `X-Forwarded-For`. Also returns the challenge.
    pub(crate) async fn connect_by(
        &self,
        forwarded_for: Option<&'static str>,
    ) -> Result<(Socket, String), Error> {
        let mut request = format!("ws://{}", self.address()).into_client_request()?;
        if let Some(addresses) = forwarded_for {
            let value = addresses.parse().expect("a header");
            request.headers_mut().insert("x-forwarded-for", value);
        }
        let (mut socket, _) = connect_async(request).await?;
        let challenge = socket.next().await.expect("a challenge")?;
        let challenge = challenge.to_text()?.strip_prefix("[\"AUTH\",\"");
        let challenge = challenge.expect("a challenge").trim_end_matches("\"]");
        Ok((socket, challenge.to_owned()))
    }

    pub(crate) async fn stop(self) {
        self.server.shutdown().await;
        self.osier.shutdown().await;
    }
}

/// Sends `text` and returns the first message that starts with `begins`.
pub(crate) async fn ask(socket: &mut Socket, text: &str, begins: &str) -> String {
    socket.send(Message::text(text)).await.expect("it is open");
    let read = async {
        loop {
            let message = socket.next().await.expect("it is open").expect("a message");
            let text = message.to_text().unwrap_or_default();
            if text.starts_with(begins) {
                return text.to_owned();
            }
        }
    };
    timeout(PATIENCE, read).await.expect("an answer")
}

/// Waits for a close frame and returns its code.
pub(crate) async fn closed(socket: &mut Socket) -> Option<u16> {
    let read = async {
        while let Some(message) = socket.next().await {
            if let Ok(Message::Close(frame)) = message {
                return frame.map(|frame| frame.code.into());
            }
        }
        None
    };
    timeout(PATIENCE, read).await.expect("the relay closes")
}
