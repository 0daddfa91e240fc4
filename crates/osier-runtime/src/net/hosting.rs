//! Asking a server to keep a closed space, and being asked (`CLO-3`). The library decides, since it joins topics.

use std::sync::Arc;

use iroh::endpoint::Connection;
use osier_roster::Server;
use osier_session::{CloseCode, HostRefusal, HostRequest, Message};
use osier_status::{CommandError, RosterError};
use osier_task::timeout;
use tokio::sync::oneshot;

use super::{connection::Connections, context::NetContext, stream::Wire};
use crate::{error::NodeError, limit::HOSTING_TIMEOUT};

/// Another node's request that this one keep a closed space.
#[derive(Debug)]
pub struct HostAsk {
    pub request: HostRequest,
    pub answer: oneshot::Sender<Result<(), HostRefusal>>,
}

pub(crate) async fn ask_to_host(
    connections: &Arc<Connections>,
    server: &Server,
    request: HostRequest,
) -> Result<(), NodeError> {
    let asking = timeout(HOSTING_TIMEOUT, exchange(connections, server, request));
    let answer = asking
        .await
        .unwrap_or_else(|_| Err("it does not answer".to_owned()));
    let error = match answer {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(refusal)) => {
            let text = format!("the server does not take the space: {refusal}");
            match refusal {
                HostRefusal::Unable => RosterError::Unavailable(text),
                _ => RosterError::NotPermitted(text),
            }
        }
        Err(cause) => RosterError::Unavailable(format!(
            "cannot reach the node that has issued the token: {cause}; try again when it runs, or ask for a token with its present address"
        )),
    };
    Err(CommandError::from(error).into())
}

async fn exchange(
    connections: &Arc<Connections>,
    server: &Server,
    request: HostRequest,
) -> Result<Result<(), HostRefusal>, String> {
    connections.book().add_all(server.node, &server.addresses);
    let connection = match connections.to(server.node).await {
        Ok(connection) => connection,
        // That dial may have begun before the server ran, or its addresses were known.
        Err(_) => connections.to(server.node).await?,
    };
    let answer = ask_on(connections, &connection, request.clone()).await;
    if answer.is_ok() || connection.close_reason().is_none() {
        return answer;
    }
    // The connection may have been to a process that was killed since. A server agrees again to what it has.
    ask_on(connections, &connections.to(server.node).await?, request).await
}

async fn ask_on(
    connections: &Connections,
    connection: &Connection,
    request: HostRequest,
) -> Result<Result<(), HostRefusal>, String> {
    let opened = connection.open_bi().await;
    let (send, recv) = opened.map_err(|error| format!("the connection closed: {error}"))?;
    let mut wire = Wire::new(send, recv, Arc::clone(&connections.net().counters));
    wire.push(&Message::Host(Box::new(request)));
    wire.flush().await;
    let answer = wire.first_message().await;
    wire.abort(CloseCode::Done);
    match answer {
        Some(Message::Hosted(answer)) => Ok(answer),
        _ => Err("it has closed the stream; its release may have no closed spaces".to_owned()),
    }
}

/// Returns the answer that the stream is to get.
pub(super) async fn answer(net: &NetContext, request: HostRequest) -> Result<(), HostRefusal> {
    let (answer, answered) = oneshot::channel();
    let sent = net.hosting.try_send(HostAsk { request, answer });
    sent.map_err(|_| HostRefusal::Unable)?;
    match timeout(HOSTING_TIMEOUT, answered).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(_)) | Err(_) => Err(HostRefusal::Unable),
    }
}
