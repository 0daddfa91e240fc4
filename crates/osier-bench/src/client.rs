//! The WebSocket client that generates load.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::{FutureExt, SinkExt, StreamExt};
use osier_nostr::Event;
use tokio::net::TcpStream;
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream, connect_async_with_config,
    tungstenite::{Message, protocol::WebSocketConfig},
};

const OK: &str = r#"["OK""#;
const TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(crate) struct Client(WebSocketStream<MaybeTlsStream<TcpStream>>);

impl Client {
    pub(crate) async fn connect(url: &str) -> Result<Self> {
        // Each read clears the buffer first, and the default of 128 KiB would show in latencies.
        let config = WebSocketConfig::default().read_buffer_size(16 * 1024);
        let connected = connect_async_with_config(url, Some(config), true).await;
        let (socket, _) = connected.with_context(|| format!("cannot connect to {url}"))?;
        Ok(Self(socket))
    }

    /// Keeps at most `window` events unanswered, and fails unless all are accepted.
    pub(crate) async fn publish(&mut self, events: &[Event], window: usize) -> Result<()> {
        let mut sent = 0;
        let mut accepted = 0;
        while accepted < events.len() {
            while sent < events.len().min(accepted + window) {
                let frame = format!(r#"["EVENT",{}]"#, events[sent].json());
                self.0.feed(Message::text(frame)).await?;
                sent += 1;
            }
            self.0.flush().await?;
            // Waits for one answer, then takes all that have already arrived, so that the window is
            // refilled with one write.
            let mut next = Some(self.until(OK).await);
            while let Some(answer) = next.transpose()? {
                ensure!(
                    answer.to_text()?.contains(",true,"),
                    "an event was refused: {answer}"
                );
                accepted += 1;
                next = self.until(OK).now_or_never();
            }
        }
        Ok(())
    }

    pub(crate) async fn send(&mut self, text: String) -> Result<()> {
        Ok(self.0.send(Message::text(text)).await?)
    }

    /// Returns when the connection closes.
    pub(crate) async fn answer_pings(mut self) {
        while let Some(Ok(_)) = self.0.next().await {}
    }

    /// The next text frame.
    pub(crate) async fn next(&mut self) -> Result<Message> {
        // Pings do not reset the timeout.
        let text = async {
            loop {
                let frame = self.0.next().await;
                let frame = frame.context("the relay closed the connection")??;
                if frame.is_text() {
                    return Ok(frame);
                }
            }
        };
        let text = tokio::time::timeout(TIMEOUT, text).await;
        text.context("the relay sent no message for a minute")?
    }

    /// Skips to the next frame with the given prefix.
    pub(crate) async fn until(&mut self, start: &str) -> Result<Message> {
        loop {
            let frame = self.next().await?;
            if frame.to_text()?.starts_with(start) {
                return Ok(frame);
            }
        }
    }
}
