//! Runs a session between two real stores without a network, to count round trips, bytes and CPU.

use std::{
    sync::Arc,
    time::{Duration, Instant as Wall},
};

use anyhow::{Result, anyhow, bail};
use osier_core::{Instant, RequestId, Role, SessionId};
use osier_session::{
    ClientConfig, ClientEnd, Message, Mode, ProviderConfig, Token, TokenSeal, encode_frame,
};
use osier_store::{Batch, Store};
use osier_sync::{
    Capacity, SessionAction, SessionCommand, SessionDriver, SessionEvent, SessionInput,
};

use crate::dataset::{secret, ticket};

#[derive(Debug, Default)]
pub(crate) struct Cost {
    pub(crate) mode: Option<Mode>,
    pub(crate) round_trips: u32,
    /// Bytes of frames, both ways.
    pub(crate) bytes: u64,
    /// Bytes of frames that carry entries, both ways.
    pub(crate) entry_bytes: u64,
    /// Time in each session machine, excluding commits.
    pub(crate) client: Duration,
    pub(crate) provider: Duration,
    pub(crate) received: u64,
    end: Option<ClientEnd>,
}

/// Runs one session to its end and checks that it drained.
pub(crate) fn session(client: &Store, provider: &Store, token: Option<Token>) -> Result<Cost> {
    let client_key = secret(1_000_001);
    let provider_key = secret(0);
    let keys = ticket().keys();
    let topic = keys.topic();
    let request = RequestId::from_bytes([1; 16]);
    let begun = Wall::now();
    let now = || Instant::from_nanos(u64::try_from(begun.elapsed().as_nanos()).unwrap_or(0));
    let config = ClientConfig {
        checkpoints: None,
        text: osier_session::TextRequest::default(),
        me: client_key.node_id(),
        provider: provider_key.node_id(),
        topic,
        keys: keys.clone(),
        binding: [0; 32],
        request,
        role: Role::Peer,
        token,
        peers: Vec::new(),
        source: Arc::new(client.clone()),
    };
    let mut client_side =
        SessionSide::new(client, Wall::now(), SessionDriver::connect(config, now())?);
    let mut cost = Cost::default();
    let mut to_provider = client_side.exchange(Vec::new(), &mut cost, now())?;
    let Some(Message::Hello(hello)) = to_provider.pop() else {
        bail!("a client session begins with its Hello");
    };
    let config = ProviderConfig {
        store: osier_core::StoreId::UNNAMED,
        runs: None,
        records: Vec::new(),
        upload_max: None,
        checkpoints: None,
        seal: TokenSeal::new(&provider_key),
        me: provider_key.clone(),
        client: client_key.node_id(),
        topic,
        keys: keys.clone(),
        binding: [0; 32],
        session: SessionId::from_bytes([2; 16]),
        role: Role::Archive,
        completeness: osier_core::Completeness::Complete { away: Vec::new() },
        peers: Vec::new(),
        source: Arc::new(provider.clone()),
    };
    let accepting = Wall::now();
    let accepted = SessionDriver::accept(config, hello, now())
        .map_err(|refuse| anyhow!("refused: {refuse:?}"))?;
    let mut provider_side = SessionSide::new(provider, accepting, accepted);
    // Uploads follow the verdict, so continue until both ends are silent.
    let mut silent = 0;
    while silent < 2 {
        let to_client = provider_side.exchange(to_provider, &mut cost, now())?;
        cost.round_trips += u32::from(cost.end.is_none());
        to_provider = client_side.exchange(to_client, &mut cost, now())?;
        let quiet = to_provider.is_empty() && cost.end.is_some();
        silent = if quiet { silent + 1 } else { 0 };
        if cost.round_trips > 100_000 {
            bail!("the session makes no progress");
        }
    }
    cost.received = client_side.received;
    cost.client = client_side.spent;
    cost.provider = provider_side.spent;
    match cost.end {
        Some(ClientEnd::Drained(_)) => Ok(cost),
        other => bail!("the session did not drain: {other:?}"),
    }
}

/// One side of the session, with the time that it has spent.
struct SessionSide<'a> {
    session: SessionDriver,
    store: &'a Store,
    spent: Duration,
    received: u64,
}

impl<'a> SessionSide<'a> {
    /// Creating the session, which began at `begun`, counts as time spent.
    fn new(store: &'a Store, begun: Wall, session: SessionDriver) -> Self {
        Self {
            session,
            store,
            spent: begun.elapsed(),
            received: 0,
        }
    }

    /// Delivers `inbox` and steps the session until it waits for its peer.
    fn exchange(
        &mut self,
        inbox: Vec<Message>,
        cost: &mut Cost,
        now: Instant,
    ) -> Result<Vec<Message>> {
        let mut begun = Wall::now();
        for message in inbox {
            self.session.handle(SessionInput::Message(message), now);
        }
        let mut outbox = Vec::new();
        while let Some(action) = self.session.step(Capacity::UNLIMITED, now) {
            match action {
                SessionAction::Send(message) => outbox.push(message),
                SessionAction::Report(event) => match event {
                    SessionEvent::Ingest {
                        batch,
                        entries,
                        token,
                    } => {
                        // The clock stops for the commit: the figure is the session's own work.
                        self.spent += begun.elapsed();
                        let mut rows = Batch::new();
                        rows.extend(entries);
                        if let Some(token) = token {
                            rows.keep_token(ticket().topic(), secret(0).node_id(), token);
                        }
                        self.store.commit(&rows)?;
                        drop(rows);
                        begun = Wall::now();
                        let durable = SessionCommand::Durable {
                            batch,
                            ok: true,
                            withheld: Vec::new(),
                        };
                        self.session.handle(SessionInput::Command(durable), now);
                    }
                    SessionEvent::Started { mode, .. } => cost.mode = Some(mode),
                    SessionEvent::Progress { received, .. } => self.received = received,
                    SessionEvent::ClientEnded(end) => cost.end = Some(end),
                    _ => {}
                },
            }
        }
        self.spent += begun.elapsed();
        for message in &outbox {
            let bytes = encode_frame(message).len() as u64;
            cost.bytes += bytes;
            if matches!(message, Message::Entries(_)) {
                cost.entry_bytes += bytes;
            }
        }
        Ok(outbox)
    }
}
