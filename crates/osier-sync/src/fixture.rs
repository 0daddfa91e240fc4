//! What the tests of a single part need in place of an engine.

use std::collections::VecDeque;

use osier_core::{
    Duration, Forks, Instant, KeyCache, LinkKey, MemberId, NodeId, NodeSecret, RecordHash,
    RequestId, Role, StoreId, Ticket, Timestamp, TopicNotes, TopicSecret, Writing, testing::secret,
};
use osier_policy::{AccessList, Rule};
use osier_roster::{Log, Record, Server, Term, TermDraft};
use osier_session::{
    ClientEnd, Hello, Lsn, MissingText, StorePoint, Summary, WIRE_VERSION,
    testing::{MemorySource, Pair, PairConfig},
};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;

use crate::{
    Now, Output, TopicSetup,
    budget::CacheBudget,
    context::Context,
    proof::Drained,
    routes::Routes,
    schedule::Schedule,
    standby::{HeldStandbys, ServedStandbys},
    topic::{base::Base, completion::Completion, history::History},
};

pub(crate) const OWNER: u64 = 1;
pub(crate) const MEMBER: u64 = 2;
const OWNER_KEY: u64 = 3;

pub(crate) fn node(number: u64) -> NodeId {
    secret(number).node_id()
}

pub(crate) fn at(seconds: u64) -> Instant {
    Instant::START.after(Duration::from_millis(1_000 * seconds))
}

/// The evidence of a session with an empty provider.
pub(crate) fn drained(began: Instant) -> Drained {
    let nothing = || MemorySource::with(1, &[]);
    let mut pair = Pair::new(PairConfig::new(&nothing(), &nothing()));
    pair.run();
    let Some(ClientEnd::Drained(evidence)) = pair.client_ends.pop() else {
        panic!("the session has not drained")
    };
    Drained::new(*evidence, true, began, began)
}

/// A term of the owner's space that names `sequencer`. It follows `log`, or founds the space.
pub(crate) fn term(sequencer: u64, log: Option<&Log>) -> Term {
    let draft = TermDraft {
        number: 1 + u64::from(log.is_some()),
        continues: log.map(|log| log.roster().head()),
        sequencer: Server {
            node: node(sequencer),
            addresses: Vec::new(),
        },
        owner: MemberId::from_bytes(*node(OWNER).as_bytes()),
        owner_key: LinkKey::from_bytes(*node(OWNER_KEY).as_bytes()),
    };
    draft.sign(&secret(OWNER_KEY)).unwrap()
}

/// The roster of a new space, whose owner is its sequencer.
pub(crate) fn founded() -> Log {
    Log::found(Record::of_term(&secret(OWNER), term(OWNER, None))).unwrap()
}

/// One node's share of an empty topic.
pub(crate) struct Fixture {
    pub(crate) setup: TopicSetup,
    pub(crate) now: Now,
    secret: NodeSecret,
    keys: KeyCache,
    routes: Routes,
    held_standbys: HeldStandbys,
    served_standbys: ServedStandbys,
    budget: CacheBudget,
    schedule: Schedule,
    random: ChaCha20Rng,
    outbox: VecDeque<Output>,
}

impl Fixture {
    pub(crate) fn new(me: u64, writing: Writing) -> Self {
        Self::of(
            me,
            Ticket::of(writing, node(OWNER), TopicSecret::from_bytes([1; 32]), "t").unwrap(),
        )
    }

    /// In a closed space of which it has no record.
    pub(crate) fn closed() -> Self {
        Self::of(
            MEMBER,
            Ticket::closed(
                RecordHash::from_bytes([1; 32]),
                TopicSecret::from_bytes([1; 32]),
                "t",
            )
            .unwrap(),
        )
    }

    fn of(me: u64, ticket: Ticket) -> Self {
        let setup = TopicSetup {
            ticket,
            role: if me == OWNER {
                Role::Archive
            } else {
                Role::Peer
            },
            roster: None,
            light: None,
            keep: None,
            rule: Rule::default(),
            trust: Vec::new(),
            tokens: Vec::new(),
            access: AccessList::default(),
            summary: Summary::empty(),
            point: StorePoint {
                store: StoreId::from_bytes([0; 16]),
                last: Lsn::START,
                pruned: 0,
            },
            holes: 0,
            newest: None,
            latest_record: Timestamp::default(),
            own_tip: None,
            notes: TopicNotes::default(),
            forks: Forks::default(),
            heads: Vec::new(),
            missing_text: MissingText::default(),
            own_bucket: None,
            has_unjudged: false,
        };
        Self {
            setup,
            now: Now {
                at: at(1),
                wall: Timestamp::from_millis(1_800_000_000_000),
            },
            secret: secret(me),
            keys: KeyCache::new(),
            routes: Routes::default(),
            held_standbys: HeldStandbys::default(),
            served_standbys: ServedStandbys::default(),
            budget: CacheBudget::new(1 << 20),
            schedule: Schedule::default(),
            random: ChaCha20Rng::from_seed([0; 32]),
            outbox: VecDeque::new(),
        }
    }

    pub(crate) fn base(&mut self) -> Base {
        Base::new(
            &mut self.setup.clone(),
            self.secret.node_id(),
            self.now,
            &mut self.random,
        )
    }

    pub(crate) fn parts(&mut self) -> (Base, Completion) {
        let base = self.base();
        let history = History::new(&base, self.setup.clone(), 1, false, self.now);
        let completion = Completion::new(&base, history, self.now.at);
        (base, completion)
    }

    pub(crate) fn cx(&mut self) -> Context<'_> {
        Context {
            topic: self.setup.ticket.topic(),
            me: self.secret.node_id(),
            now: self.now.at,
            wall: self.now.wall,
            secret: &self.secret,
            keys: &mut self.keys,
            routes: &mut self.routes,
            held_standbys: &mut self.held_standbys,
            served_standbys: &mut self.served_standbys,
            budget: &mut self.budget,
            schedule: &mut self.schedule,
            random: &mut self.random,
            outbox: &mut self.outbox,
        }
    }

    pub(crate) fn hello(&self, from: u64) -> Hello {
        let request = RequestId::from_bytes(Default::default());
        Hello {
            versions: vec![WIRE_VERSION],
            request,
            proof: self.setup.ticket.keys().proof(
                node(from),
                self.secret.node_id(),
                &[0; 32],
                request,
            ),
            role: Role::Peer,
            summary: Summary::empty(),
            token: None,
        }
    }

    pub(crate) fn take_outputs(&mut self) -> Vec<Output> {
        self.outbox.drain(..).collect()
    }

    /// Takes the outputs, and returns the provider of each stream that they open.
    pub(crate) fn take_asked(&mut self) -> Vec<NodeId> {
        let opened = self.outbox.drain(..).filter_map(|output| match output {
            Output::OpenSession(open) => Some(open.provider),
            _ => None,
        });
        opened.collect()
    }
}
