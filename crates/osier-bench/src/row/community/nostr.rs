//! The same chat over the server's Nostr port.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use osier_nostr::testing;
use tokio::task::JoinSet;

use super::{COUNTED, chat::Chat, server::Server};
use crate::{client::Client, corpus::author, proxy::Proxy, report::Column};

const KIND: u16 = 9;

pub(super) async fn measure(size: u64, column: &mut Column<'_>) -> Result<()> {
    let server = Server::start(None).await?;
    let proxy = Proxy::to(server.address, None).await?;
    let chat = Chat::new(size);
    let mut readers = JoinSet::new();
    for n in 0..size {
        let address = if n < COUNTED {
            proxy.address
        } else {
            server.address
        };
        let mut client = Client::connect(&format!("ws://{address}")).await?;
        client
            .send(format!(r#"["REQ","s",{{"kinds":[{KIND}],"limit":0}}]"#))
            .await?;
        client.until(r#"["EOSE""#).await?;
        readers.spawn(read(client, chat.clone()));
    }
    let mut publisher = Client::connect(&format!("ws://{}", server.address)).await?;
    let publish = async |n: usize, text: String| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
        let event = testing::draft(now.as_secs(), KIND, &[], &text).sign(&author(n as u64));
        publisher.publish(&[event], 1).await
    };
    chat.measure(server.pid(), &proxy, publish, column).await
}

async fn read(mut client: Client, chat: Chat) -> Result<()> {
    loop {
        let frame = client.until(r#"["EVENT""#).await?;
        let event: serde_json::Value = serde_json::from_str(frame.to_text()?)?;
        chat.shown(event[2]["content"].as_str().unwrap_or_default());
    }
}
