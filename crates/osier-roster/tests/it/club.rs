//! A small closed space. Test nodes and links are numbers.

use std::{collections::BTreeSet, num::NonZeroU32};

use osier_core::{
    Cut, EntryHash, LinkKey, MemberId, NodeId, Seq, Timestamp, TopicId, testing::secret,
};
use osier_roster::{
    Change, Log, NewTopic, Readers, Record, Refusal, Rejection, Request, Roster, Sequenced,
    Sequencer, Server, Term, TermDraft, Writers,
};

pub(crate) const OWNER: u64 = 1;
pub(crate) const ADMIN: u64 = 2;
/// Reads `staff`, like the admin and unlike the owner.
pub(crate) const BOB: u64 = 3;
pub(crate) const EVE: u64 = 4;
/// These two are no members yet.
pub(crate) const PHONE: u64 = 5;
pub(crate) const STRANGER: u64 = 6;
pub(crate) const SERVER: u64 = 10;
pub(crate) const OTHER_SERVER: u64 = 11;

/// The owner's invite, which has two uses left.
pub(crate) const INVITE: u64 = 50;
pub(crate) const NEW_LINK: u64 = 51;

pub(crate) const fn recovery_of(device: u64) -> u64 {
    100_000 + device
}

pub(crate) fn node(n: u64) -> NodeId {
    secret(n).node_id()
}

pub(crate) fn member(first_device: u64) -> MemberId {
    MemberId::from_bytes(*node(first_device).as_bytes())
}

pub(crate) fn link(n: u64) -> LinkKey {
    LinkKey::from_bytes(*node(n).as_bytes())
}

pub(crate) fn server(n: u64) -> Server {
    Server {
        node: node(n),
        addresses: vec![format!("127.0.0.1:{n}")],
    }
}

pub(crate) fn invite(n: u64, uses: u32) -> Change {
    Change::Invite {
        key: link(n),
        uses: NonZeroU32::new(uses).expect("it has a use"),
        lifetime_ms: None,
    }
}

pub(crate) fn remove(first_device: u64, keeps_invites: bool) -> Change {
    Change::RemoveMember {
        member: member(first_device),
        keeps_invites,
    }
}

pub(crate) fn keep(devices: &[u64]) -> Change {
    Change::KeepDevices(devices.iter().copied().map(node).collect())
}

pub(crate) fn listed(members: &[u64]) -> Readers {
    Readers::Listed(members.iter().copied().map(member).collect::<BTreeSet<_>>())
}

pub(crate) fn new_topic(name: &str, readers: Readers, writers: Writers) -> NewTopic {
    let mut nonce = [0; 16];
    nonce[..name.len()].copy_from_slice(name.as_bytes());
    NewTopic {
        nonce,
        name: name.to_owned(),
        readers,
        writers,
    }
}

/// Each device has written as many entries in each topic as the roster has records.
pub(crate) fn last_entry(log: &Log) -> (Seq, EntryHash) {
    let seq = Seq::new(log.records().len() as u64).expect("a log has a record");
    (seq, EntryHash::from_bytes([7; 32]))
}

pub(crate) fn learns(node: &mut Club, from: &Club) -> Result<(), Rejection> {
    node.log.offer(from.log.records())
}

/// A node's log, and whichever honest sequencer is in office on it.
#[derive(Debug, Clone)]
pub(crate) struct Club {
    pub(crate) log: Log,
    pub(crate) now: Timestamp,
}

impl Club {
    /// It has only its owner.
    pub(crate) fn founded() -> Self {
        let first = TermDraft {
            number: 1,
            continues: None,
            sequencer: server(SERVER),
            owner: member(OWNER),
            owner_key: link(recovery_of(OWNER)),
        };
        let now = Timestamp::from_millis(1_700_000_000_000);
        let term = first
            .sign(&secret(recovery_of(OWNER)))
            .expect("it is small");
        let log = Log::found(Record::of_term(&secret(SERVER), term)).expect("it is valid");
        Self { log, now }
    }

    /// It has four members, and the topics `general`, `news`, in which only admins write, and `staff`.
    pub(crate) fn new() -> Self {
        let mut club = Self::founded();
        club.does(OWNER, invite(INVITE, 5));
        for device in [ADMIN, BOB, EVE] {
            club.join(device, INVITE).expect("the invite is open");
        }
        club.does(OWNER, Change::AddAdmin(member(ADMIN)));
        for topic in [
            new_topic("general", Readers::All, Writers::Readers),
            new_topic("news", Readers::All, Writers::Admins),
            new_topic("staff", listed(&[ADMIN, BOB]), Writers::Readers),
        ] {
            club.does(ADMIN, Change::CreateTopic(topic));
        }
        club
    }

    pub(crate) const fn roster(&self) -> &Roster {
        self.log.roster()
    }

    /// One of the topics that the admin has made.
    pub(crate) fn topic(&self, name: &str) -> TopicId {
        new_topic(name, Readers::All, Writers::Readers).id(self.roster().space(), member(ADMIN))
    }

    pub(crate) fn reads(&self, device: u64, topic: &str) -> bool {
        self.log.may_receive(self.topic(topic), node(device))
    }

    pub(crate) fn sequencer(&self) -> u64 {
        if self.roster().sequencer() == node(SERVER) {
            SERVER
        } else {
            OTHER_SERVER
        }
    }

    pub(crate) fn request(&self, signer: u64, change: Change) -> Request {
        Request::sign(&secret(signer), self.roster(), change).expect("its shape is valid")
    }

    pub(crate) fn submit(&mut self, request: &Request) -> Result<Record, Refusal> {
        let sequencer = Sequencer {
            log: &self.log,
            secret: &secret(self.sequencer()),
            now: self.now,
        };
        let sequenced =
            sequencer.sequence(request, &|_, _| Cut::plain(Some(last_entry(&self.log))))?;
        Ok(self.append(sequenced))
    }

    fn append(&mut self, sequenced: Sequenced) -> Record {
        let (Sequenced::New(record) | Sequenced::Known(record)) = sequenced;
        let taken = self.log.offer(std::slice::from_ref(&record));
        taken.expect("every node accepts what a sequencer writes");
        record
    }

    pub(crate) fn ask(&mut self, signer: u64, change: Change) -> Result<(), Refusal> {
        self.submit(&self.request(signer, change)).map(drop)
    }

    #[track_caller]
    pub(crate) fn does(&mut self, signer: u64, change: Change) {
        self.ask(signer, change).expect("it is permitted");
    }

    /// Each join brings a new recovery link. That of the first is [`recovery_of`] the device.
    pub(crate) fn join_request(&self, device: u64, invite: u64) -> Request {
        let mut recovery = recovery_of(device);
        if self.roster().member_of(node(device)).is_some() {
            recovery += 100_000 * self.log.records().len() as u64;
        }
        Request::join(
            &secret(device),
            self.roster(),
            &secret(invite),
            link(recovery),
        )
    }

    pub(crate) fn join(&mut self, device: u64, invite: u64) -> Result<(), Refusal> {
        self.submit(&self.join_request(device, invite)).map(drop)
    }

    pub(crate) fn add_device(&mut self, device: u64, link: u64) -> Result<(), Refusal> {
        let request = Request::add_device(&secret(device), self.roster(), &secret(link));
        self.submit(&request).map(drop)
    }

    /// Signs the next term with the first recovery link of `owner`.
    pub(crate) fn term(&self, owner: u64, number: u64, edit: impl FnOnce(&mut TermDraft)) -> Term {
        let mut draft = self.roster().next_term(number);
        edit(&mut draft);
        draft
            .sign(&secret(recovery_of(owner)))
            .expect("it is small")
    }

    pub(crate) fn begin(&mut self, term: &Term) -> Result<(), Refusal> {
        let is_first = term.draft().sequencer.node == node(SERVER);
        let sequencer = Sequencer {
            log: &self.log,
            secret: &secret(if is_first { SERVER } else { OTHER_SERVER }),
            now: self.now,
        };
        let sequenced = sequencer.begin_term(term)?;
        self.append(sequenced);
        Ok(())
    }

    /// The owner moves the space to the other server.
    pub(crate) fn moves(&mut self, number: u64) {
        let term = self.term(OWNER, number, |draft| {
            draft.sequencer = server(OTHER_SERVER);
        });
        self.begin(&term).expect("the owner has signed it");
    }

    pub(crate) fn transfer(&self, (from, to): (u64, u64), number: u64) -> Term {
        self.term(from, number, |draft| {
            draft.owner = member(to);
            draft.owner_key = link(recovery_of(to));
        })
    }

    /// What a hostile sequencer would append, without asking whether it may.
    pub(crate) fn forge(&self, request: &Request) -> Record {
        let place = (self.roster().head(), self.now);
        let sequencer = secret(self.sequencer());
        Record::of_change(&sequencer, place, request.clone(), Vec::new())
    }
}
