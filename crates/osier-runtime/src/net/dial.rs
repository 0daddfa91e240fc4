//! Starts sessions: `open_session` as the client, and `accept_session` as the provider.
//!
//! A task keeps the memory of its largest step for as long as it lives, and an archive has thousands
//! of subscriptions. So the steps are boxed, and each is freed when it is done.

use std::sync::Arc;

use iroh::endpoint::{Connection, RecvStream, SendStream};
use osier_session::{CloseCode, Hello, Message, RequestKind};
use osier_sync::{AdmitSession, OpenSession, Request, SessionDriver};
use osier_task::{block_in_place, timeout};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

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
    let start = Box::pin(start_client(connections, *open, commands, reporter.clone()));
    reporter.supervise(run(start)).await;
}

async fn run(start: impl Future<Output = Option<Box<Runner>>>) {
    if let Some(runner) = start.await {
        Box::pin(runner.run()).await;
    }
}

async fn start_client(
    connections: Arc<Connections>,
    mut open: OpenSession,
    mut commands: mpsc::Receiver<SessionCommand>,
    reporter: SessionReporter,
) -> Option<Box<Runner>> {
    connections.book().add_all(open.provider, &open.addresses);
    let reached = tokio::select! {
        reached = open_stream(&connections, &open) => reached,
        Some(SessionCommand::Cancel(reason)) = commands.recv() => {
            reporter.failed(reason).await;
            return None;
        }
    };
    let (binding, send, recv) = match reached {
        Ok(reached) => reached,
        Err(cause) => {
            reporter.fail(&cause).await;
            return None;
        }
    };
    let net = connections.net();
    let mut wire = Wire::new(send, recv, Arc::clone(&net.counters));
    if matches!(open.request, Request::Sync(_) | Request::Offer { .. }) {
        wire.yield_when_long();
    }
    let source = Arc::clone(&net.source);
    let now = net.clock.at();
    let topic = open.topic;
    connections
        .book()
        .relays()
        .introduce(net.me.node_id(), &mut open.peers);
    match block_in_place(|| open.start(net.me.node_id(), binding, source, now)) {
        Ok(machine) => {
            net.counters.sessions_opened.one();
            Some(Runner::new(machine, wire, commands, reporter).downloading(topic))
        }
        Err(error) => {
            wire.abort(CloseCode::Internal);
            reporter.faulty(error).await;
            None
        }
    }
}

async fn open_stream(
    connections: &Arc<Connections>,
    open: &OpenSession,
) -> Result<([u8; 32], SendStream, RecvStream), String> {
    let connection = connections.to(open.provider).await?;
    // A roster stream may be with a node that is no member.
    if !matches!(open.request, Request::Roster(_))
        && let Some(input) = super::reached(open.topic, &connection, connections.book().relays())
    {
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
    stream: ((SendStream, RecvStream), OwnedSemaphorePermit),
) {
    if let Some((reporter, start)) =
        Box::pin(admit(net, relays, connection, probation, stream)).await
    {
        reporter.supervise(run(start)).await;
    }
}

async fn admit(
    net: Arc<NetContext>,
    relays: Relays,
    connection: Connection,
    probation: Probation,
    ((send, recv), permit): ((SendStream, RecvStream), OwnedSemaphorePermit),
) -> Option<(SessionReporter, impl Future<Output = Option<Box<Runner>>>)> {
    let mut wire = Wire::new(send, recv, Arc::clone(&net.counters));
    let first = match timeout(HELLO_TIMEOUT, wire.first_message()).await {
        Ok(Some(Message::Host(request))) => {
            let answer = super::hosting::answer(&net, *request).await;
            drop(permit);
            wire.push(&Message::Hosted(answer));
            wire.close(CloseCode::Done).await;
            return None;
        }
        Ok(first) => first,
        Err(_) => return without_hello(&net, wire, CloseCode::Silent),
    };
    let Some((hello, roster)) = first.and_then(Message::into_hello) else {
        return without_hello(&net, wire, CloseCode::Malformed);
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
        roster,
        decide,
    };
    if net
        .to_driver
        .send(DriverEvent::SessionRequested(ask))
        .await
        .is_err()
    {
        wire.abort(CloseCode::Cancelled);
        return None;
    }
    let decision = decided.await;
    drop(permit);
    if !matches!(hello.kind(), None | Some(RequestKind::Subscription)) {
        net.pacer.turn().await;
    }
    match decision {
        Ok(Decision::Grant {
            mut grant,
            commands,
        }) => {
            if hello.kind().is_none() {
                relays.introduce(net.me.node_id(), &mut grant.peers);
                wire.yield_when_long();
            }
            probation.pass(&connection);
            let address = super::transport::address_of(&connection, &relays);
            if let Some(input) = address.and_then(|address| grant.located(&hello, peer, address)) {
                let _ = net.to_driver.send(DriverEvent::Input(input)).await;
            }
            let reporter = SessionReporter::new(grant.key, Side::Provider, Arc::clone(&net));
            let start = start_provider(
                net,
                (peer, binding),
                (*grant, hello),
                commands,
                wire,
                reporter.clone(),
            );
            return Some((reporter, Box::pin(start)));
        }
        Ok(Decision::Refuse(refuse)) => {
            wire.push(&Message::Refuse(refuse));
            wire.close(CloseCode::Done).await;
        }
        Err(_) => wire.abort(CloseCode::Cancelled),
    }
    None
}

fn without_hello<T>(net: &NetContext, wire: Wire, code: CloseCode) -> Option<T> {
    net.counters.streams_without_hello.one();
    wire.abort(code);
    None
}

async fn start_provider(
    net: Arc<NetContext>,
    (client, binding): (osier_core::NodeId, [u8; 32]),
    (grant, hello): (AdmitSession, Hello),
    commands: mpsc::Receiver<SessionCommand>,
    mut wire: Wire,
    reporter: SessionReporter,
) -> Option<Box<Runner>> {
    let source = Arc::clone(&net.source);
    let config = grant.into_config(net.me.clone(), net.seal.clone(), client, binding, source);
    let now = net.clock.at();
    // Only a session takes its snapshot at once.
    let accepted = if hello.kind().is_none() {
        block_in_place(|| SessionDriver::accept(config, hello, now))
    } else {
        SessionDriver::accept(config, hello, now)
    };
    match accepted {
        Ok(machine) => {
            net.counters.sessions_granted.one();
            Some(Runner::new(machine, wire, commands, reporter))
        }
        Err(refuse) => {
            wire.push(&Message::Refuse(refuse));
            wire.close(CloseCode::Done).await;
            reporter.fail("refused").await;
            None
        }
    }
}
