//! Starts sessions: `open_session` as the client, and `accept_session` as the provider.

use std::sync::Arc;

use iroh::endpoint::{Connection, RecvStream, SendStream};
use osier_session::{CloseCode, Hello, Message};
use osier_sync::{AdmitSession, OpenSession, SessionDriver};
use osier_task::{block_in_place, timeout};
use tokio::sync::{mpsc, oneshot};

use super::{
    Connections, Decision, Probation, Relays, SessionRequest, binding, node_id,
    reporter::{SessionReporter, Side},
    session::{Runner, SessionCommand},
    stream::Wire,
};
use crate::{
    driver_event::DriverEvent,
    limit::{DIAL_TIMEOUT, HELLO_TIMEOUT},
    net::NetContext,
};

/// Opens a session with a provider and runs it to its end.
pub(crate) async fn open_session(
    connections: Arc<Connections>,
    open: Box<OpenSession>,
    commands: mpsc::Receiver<SessionCommand>,
) {
    let net = Arc::clone(connections.net());
    let reporter = SessionReporter::new(open.key, Side::Client, net);
    let task = run_client(connections, *open, commands, reporter.clone());
    reporter.supervise(task).await;
}

async fn run_client(
    connections: Arc<Connections>,
    open: OpenSession,
    mut commands: mpsc::Receiver<SessionCommand>,
    reporter: SessionReporter,
) {
    connections.book().add_all(open.provider, &open.addresses);
    let reached = tokio::select! {
        reached = open_stream(&connections, &open) => reached,
        Some(SessionCommand::Cancel(reason)) = commands.recv() => return reporter.failed(reason).await,
    };
    let (binding, send, recv) = match reached {
        Ok(reached) => reached,
        Err(cause) => return reporter.fail(&cause).await,
    };
    let net = connections.net();
    let wire = Wire::new(send, recv, Arc::clone(&net.counters));
    let source = Arc::clone(&net.source);
    let now = net.clock.at();
    let topic = open.topic;
    match block_in_place(|| open.start(net.me.node_id(), binding, source, now)) {
        Ok(machine) => {
            net.counters.sessions_opened.one();
            Runner::new(machine, wire, commands, reporter)
                .downloading(topic)
                .run()
                .await;
        }
        Err(error) => {
            wire.abort(CloseCode::Internal);
            reporter.faulty(error).await;
        }
    }
}

async fn open_stream(
    connections: &Arc<Connections>,
    open: &OpenSession,
) -> Result<([u8; 32], SendStream, RecvStream), String> {
    let connection = connections.to(open.provider).await?;
    if let Some(input) = super::reached(open.topic, &connection, connections.book().relays()) {
        let _ = connections
            .net()
            .to_driver
            .send(DriverEvent::Input(input))
            .await;
    }
    let binding = binding(&connection)?;
    match timeout(DIAL_TIMEOUT, connection.open_bi()).await {
        Ok(Ok((send, recv))) => Ok((binding, send, recv)),
        Ok(Err(error)) => Err(format!("the connection closed: {error}")),
        Err(_) => Err("timed out opening a stream to the provider".to_owned()),
    }
}

/// Reads the hello from an inbound stream, and serves the session if the engine grants it.
pub(super) async fn accept_session(
    net: Arc<NetContext>,
    relays: Relays,
    connection: Connection,
    probation: Probation,
    (send, recv): (SendStream, RecvStream),
) {
    let mut wire = Wire::new(send, recv, Arc::clone(&net.counters));
    let Ok(permit) = net.asks.try_acquire() else {
        return wire.abort(CloseCode::Cancelled);
    };
    let hello = match timeout(HELLO_TIMEOUT, wire.first_message()).await {
        Ok(Some(Message::Hello(hello))) => hello,
        Ok(_) => return without_hello(&net, wire, CloseCode::Malformed),
        Err(_) => return without_hello(&net, wire, CloseCode::Silent),
    };
    let Ok(binding) = binding(&connection) else {
        return without_hello(&net, wire, CloseCode::Internal);
    };
    let peer = node_id(connection.remote_id());
    let (decide, decided) = oneshot::channel();
    let ask = SessionRequest {
        id: net.next_ask(),
        peer,
        binding,
        hello: Box::new(hello.clone()),
        decide,
    };
    if net
        .to_driver
        .send(DriverEvent::SessionRequested(ask))
        .await
        .is_err()
    {
        return wire.abort(CloseCode::Cancelled);
    }
    let decision = decided.await;
    drop(permit);
    match decision {
        Ok(Decision::Grant { grant, commands }) => {
            probation.pass(&connection);
            if let Some(input) = super::reached(grant.topic, &connection, &relays) {
                let _ = net.to_driver.send(DriverEvent::Input(input)).await;
            }
            let reporter = SessionReporter::new(grant.key, Side::Provider, Arc::clone(&net));
            let task = serve(
                &net,
                (peer, binding),
                (*grant, hello),
                commands,
                wire,
                &reporter,
            );
            reporter.clone().supervise(task).await;
        }
        Ok(Decision::Refuse(refuse)) => {
            wire.push(&Message::Refuse(refuse));
            wire.close(CloseCode::Done).await;
        }
        Err(_) => wire.abort(CloseCode::Cancelled),
    }
}

fn without_hello(net: &NetContext, wire: Wire, code: CloseCode) {
    net.counters.streams_without_hello.one();
    wire.abort(code);
}

async fn serve(
    net: &Arc<NetContext>,
    (client, binding): (osier_core::NodeId, [u8; 32]),
    (grant, hello): (AdmitSession, Hello),
    commands: mpsc::Receiver<SessionCommand>,
    mut wire: Wire,
    reporter: &SessionReporter,
) {
    let source = Arc::clone(&net.source);
    let config = grant.into_config(net.me.clone(), net.seal.clone(), client, binding, source);
    let now = net.clock.at();
    match block_in_place(|| SessionDriver::accept(config, hello, now)) {
        Ok(machine) => {
            net.counters.sessions_granted.one();
            Runner::new(machine, wire, commands, reporter.clone())
                .run()
                .await;
        }
        Err(refuse) => {
            wire.push(&Message::Refuse(refuse));
            wire.close(CloseCode::Done).await;
            reporter.fail("refused").await;
        }
    }
}
