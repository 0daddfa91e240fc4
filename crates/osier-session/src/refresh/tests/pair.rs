//! Drives both machines in turns. A *flight* is all that one side sends in its turn.

use osier_core::{Checkpoint, Currency, StateHash, StoreId, Tips, Version};

use super::*;
use crate::{
    CAPABILITY_AUDIT, Checkpoints, Evidence, PeerAddress, RequestKind, ScreenGoal, SessionOutput,
    testing::MemorySource,
};

pub(super) const REQUEST: usize = 0;
pub(super) const ANSWER: usize = 1;
/// The client's `Want` or upload.
pub(super) const FOLLOW_UP: usize = 2;
pub(super) const REPLY: usize = 3;

const NOW: Instant = Instant::START;

pub(super) struct Case {
    pub(super) pair: PairConfig,
    pub(super) order: RefreshOrder,
    /// The provider's newest. Without audits, each flight has a fixed place.
    pub(super) version: u16,
    /// The control records that the provider has for the client.
    pub(super) records: Vec<EntryHash>,
    /// The entries that the provider's store rejects.
    pub(super) withheld: Vec<EntryHash>,
    pub(super) client_stores: bool,
    pub(super) provider_stores: bool,
    /// Whether an idle stream closes. Otherwise the deadlines pass.
    pub(super) closes: bool,
}

#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// As sent, before any tampering.
    pub(super) flights: Vec<Vec<Message>>,
    pub(super) client_ends: Vec<ClientEnd>,
    pub(super) provider_ends: Vec<ProviderEnd>,
    pub(super) refreshed: Option<Refreshed>,
    pub(super) archived: Vec<u64>,
    pub(super) ingested: Vec<Verified<Entry>>,
    /// Those that have passed: the client's, then the provider's.
    pub(super) deadlines: Vec<Instant>,
    unsent: Vec<Message>,
}

impl Case {
    /// The client wants the newest five messages, and all its own entries are pending.
    pub(super) fn new(
        floor: Option<u64>,
        held: &[Verified<Entry>],
        served: &[Verified<Entry>],
    ) -> Self {
        let cache = MemorySource::new(1);
        if let Some(floor) = cache_coverage(floor.map(at)).floor() {
            cache.prune(PairConfig::topic(), floor);
        }
        for entry in held {
            cache.insert(entry);
        }
        let mut pair = PairConfig::new(&cache, &MemorySource::with(2, served));
        pair.checkpoints = Some(Checkpoints {
            own: checkpoint(PROVIDER, 2),
            passed_on: Vec::new(),
        });
        pair.peers = vec![PeerAddress {
            node: secret(8).node_id(),
            addresses: Vec::new(),
            age_secs: 0,
        }];
        let size = CacheSize {
            entries: 5,
            bytes: 1 << 20,
        };
        let goal = CacheGoal {
            whole: size,
            whole_controls: 1,
            newest: size,
            may_deepen: false,
            horizon: at(1_000),
            matched: None,
            records: Digest::of_hashes(&[]),
        };
        Self {
            pair,
            order: RefreshOrder {
                goal: Some(goal),
                screen: ScreenGoal::default(),
                starts_over: false,
                outbox: Seq::FIRST,
                may_write: true,
                own_record: None,
                retracts_first: false,
                page: None,
            },
            version: RequestKind::Refresh.number(),
            records: Vec::new(),
            withheld: Vec::new(),
            client_stores: true,
            provider_stores: true,
            closes: true,
        }
    }

    pub(super) fn goal(&mut self) -> &mut CacheGoal {
        self.order.goal.as_mut().unwrap()
    }

    pub(super) fn run(&self) -> Outcome {
        self.tampered(REQUEST, |_| {})
    }

    /// The provider signs a changed marker.
    pub(super) fn with_marker(&self, change: impl FnOnce(&mut RefreshMarker)) -> Outcome {
        self.tampered(ANSWER, |answer| resign(marker_of(answer), PROVIDER, change))
    }

    pub(super) fn tampered(
        &self,
        flight: usize,
        tamper: impl FnOnce(&mut Vec<Message>),
    ) -> Outcome {
        let mut tamper = Some(tamper);
        let mut outcome = Outcome::default();
        let mut client =
            RefreshClient::new(self.pair.client_config(), self.order.clone(), NOW).unwrap();
        let mut provider = None;
        self.drain(&mut client, &mut outcome);
        while !outcome.unsent.is_empty() {
            let turn = outcome.flights.len();
            let mut messages = std::mem::take(&mut outcome.unsent);
            outcome.flights.push(messages.clone());
            if let Some(tamper) = tamper.take_if(|_| turn == flight) {
                tamper(&mut messages);
            }
            if turn == REQUEST {
                match self.accept(messages.remove(0)) {
                    Ok(accepted) => provider = Some(accepted),
                    Err(refuse) => outcome.unsent.push(Message::Refuse(refuse)),
                }
            }
            if turn % 2 == 1 {
                self.deliver(messages, &mut client, &mut outcome);
            } else if let Some(provider) = &mut provider {
                self.deliver(messages, provider, &mut outcome);
            }
        }
        assert!(tamper.is_none(), "flight {flight} was never sent");
        self.finish(&mut client, &mut outcome);
        assert_eq!(outcome.client_ends.len(), 1, "SES-214");
        if let Some(provider) = &mut provider {
            self.finish(provider, &mut outcome);
            assert_eq!(outcome.provider_ends.len(), 1, "SES-214");
        }
        outcome
    }

    fn accept(&self, first: Message) -> Result<RefreshProvider, Refuse> {
        let (mut hello, _) = first.into_hello().unwrap();
        hello.token.take_if(|_| self.version < CAPABILITY_AUDIT);
        assert_eq!(hello.kind(), Some(RequestKind::Refresh));
        let mut config = self.pair.provider_config();
        config.records.clone_from(&self.records);
        RefreshProvider::accept(config, &hello, NOW)
    }

    fn deliver(&self, messages: Vec<Message>, to: &mut dyn Session, outcome: &mut Outcome) {
        for message in messages {
            to.handle(message, NOW);
            if to.has_output() {
                assert_eq!(to.poll_bulk(NOW), None, "entries wait for the marker");
            }
            self.drain(to, outcome);
        }
        outcome
            .unsent
            .extend(std::iter::from_fn(|| to.poll_bulk(NOW)));
    }

    fn finish(&self, machine: &mut dyn Session, outcome: &mut Outcome) {
        machine.on_time(NOW);
        if self.closes {
            machine.stream_closed(NOW);
        } else if let Some(deadline) = machine.deadline() {
            outcome.deadlines.push(deadline);
            machine.on_time(deadline);
        }
        self.drain(machine, outcome);
        assert_eq!(machine.deadline(), None);
    }

    fn drain(&self, machine: &mut dyn Session, outcome: &mut Outcome) {
        while let Some(output) = machine.poll() {
            match output {
                SessionOutput::Send(message) => outcome.unsent.push(message),
                SessionOutput::Ingest(ingest) => {
                    outcome.ingested.extend(ingest.entries);
                    machine.withheld(self.withheld.clone());
                    store(machine, self.provider_stores);
                }
                SessionOutput::Refreshed(refreshed) => {
                    assert_eq!(outcome.refreshed.replace(*refreshed), None);
                    store(machine, self.client_stores);
                }
                SessionOutput::Archived(own) => {
                    outcome.archived.extend(own.into_iter().map(Seq::get));
                }
                SessionOutput::ClientEnded(end) => outcome.client_ends.push(end),
                SessionOutput::ProviderEnded(end) => outcome.provider_ends.push(end),
                _ => {}
            }
        }
    }
}

fn store(machine: &mut dyn Session, ok: bool) {
    assert!(
        !machine.has_output(),
        "receipts and evidence wait for the disk"
    );
    assert!(!machine.wants_input());
    machine.durable(0, ok, NOW);
}

impl Outcome {
    pub(super) fn names(&self, flight: usize) -> Vec<&'static str> {
        self.flights
            .get(flight)
            .into_iter()
            .flatten()
            .map(Message::name)
            .collect()
    }

    #[track_caller]
    pub(super) fn evidence(&self) -> &Evidence {
        match &self.client_ends[0] {
            ClientEnd::Drained(evidence) => evidence,
            other => panic!("{other:?}"),
        }
    }

    /// What the client stores. Panics unless it has evidence.
    #[track_caller]
    pub(super) fn result(&self) -> Refreshed {
        self.evidence();
        self.refreshed.clone().unwrap()
    }

    /// The client's end. Panics if it has changed its cache or taken a receipt.
    #[track_caller]
    pub(super) fn failure(&self) -> ClientEnd {
        assert_eq!(self.refreshed, None);
        assert_eq!(self.archived, [0_u64; 0]);
        self.client_ends[0].clone()
    }

    /// Panics if either side has stored anything.
    #[track_caller]
    pub(super) fn provider_fault(&self) -> Fault {
        assert_eq!(self.failure(), ClientEnd::Lost);
        assert_eq!(self.ingested, []);
        match &self.provider_ends[0] {
            ProviderEnd::Fault(fault) => fault.clone(),
            other => panic!("{other:?}"),
        }
    }
}

/// A refresh reads only the signer, the store and the covers. The engine judges the rest.
pub(super) fn checkpoint(signer: u64, store: u8) -> Signed<Checkpoint> {
    let checkpoint = Checkpoint {
        topic: PairConfig::topic(),
        store: StoreId::from_bytes([store; 16]),
        run: 1,
        run_start: 0,
        version: Version {
            position: 0,
            sequence: 0,
        },
        time: at(0),
        set: SetSum::EMPTY,
        state: StateHash::empty(),
        tips: Tips {
            after: 0,
            hashes: Vec::new(),
        },
        currency: Currency::Current,
        complete_until: None,
        covers: Vec::new(),
    };
    Signed::sign(&secret(signer), &checkpoint)
}
