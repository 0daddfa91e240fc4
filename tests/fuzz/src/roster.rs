//! The decoders of `osier-roster`, and what a roster does with a change that it has decoded.

use std::{collections::BTreeSet, num::NonZeroU32};

use osier_core::{
    Cut, KeyCache, LinkKey, MemberId, NodeSecret, Timestamp, decode_canonical, encode_canonical,
};
use osier_roster::{
    Change, Exchange, LinkProof, Log, NewTopic, Readers, Record, Request, Sequenced, Sequencer,
    Server, Term, TermDraft, Writers,
};

/// The first owns and sequences the space. The second is its recovery link, and the third an invite.
const KEYS: u8 = 6;

/// A record, a request, a term (ROS-2) or a message of a roster stream (CLO-5), or a list of changes with their signers. A fuzzer cannot
/// forge a signature, so only such a list gets as far as the roster.
pub fn roster(bytes: &[u8]) {
    let mut keys = KeyCache::new();
    if let Ok(record) = Record::parse(bytes, &mut keys) {
        assert_eq!(record.to_bytes(), bytes, "comes back equal");
        _ = Log::found(record);
    }
    if let Ok(request) = Request::parse(bytes, &mut keys) {
        assert_eq!(request.to_bytes(), bytes, "comes back equal");
    }
    if let Ok(term) = Term::parse(bytes, &mut keys) {
        assert_eq!(term.to_bytes(), bytes, "comes back equal");
    }
    if let Ok(message) = Exchange::parse(bytes, &mut keys) {
        assert_eq!(message.to_bytes(), bytes, "comes back equal");
    }
    let Ok(calls) = decode_canonical::<Vec<(u8, Change)>>("changes", bytes, 8 * 1024) else {
        return;
    };
    let mut log = with_two_members();
    for (signer, change) in calls {
        if let Ok(request) = Request::sign(&secret(signer % KEYS), log.roster(), change) {
            submit(&mut log, &request);
        }
    }
}

/// Lists of changes that name the keys and topics of the space, which a fuzzer would not guess.
#[must_use]
pub fn seeds() -> Vec<(&'static str, Vec<u8>)> {
    let new = NewTopic {
        nonce: [0; 16],
        name: "staff".to_owned(),
        readers: Readers::Listed([member(0)].into()),
        writers: Writers::Admins,
    };
    let topic = new.id(with_two_members().roster().space(), member(0));
    let member = member(3);
    let keeps_invites = false;
    let topics = vec![
        (0_u8, Change::CreateTopic(new)),
        (0, Change::AddReader { topic, member }),
        (0, Change::AddAdmin(member)),
        (3, Change::RemoveReader { topic, member }),
        (0, Change::RemoveTopic(topic)),
        (0, Change::RemoveAdmin(member)),
        (
            0,
            Change::RemoveMember {
                member,
                keeps_invites,
            },
        ),
    ];
    let devices = vec![
        (3_u8, Change::OpenDeviceLink(link(9))),
        (4, Change::ReplaceRecovery(link(5))),
        (0, Change::SetArchive(server(3))),
        (0, Change::RemoveArchive(server(3).node)),
        (0, Change::CloseInvite(link(2))),
        (5, Change::KeepDevices(BTreeSet::new())),
        (3, Change::Leave),
    ];
    let log = with_two_members();
    let records = Exchange::Records {
        records: log.records().to_vec(),
        is_last: true,
    };
    let position = Exchange::Position {
        position: log.position(),
        link: None,
    };
    let proof = Exchange::Link(LinkProof::sign(&secret(2), [7; 32]));
    vec![
        ("a message with records", records.to_bytes()),
        ("a message with a position", position.to_bytes()),
        ("a message with a link", proof.to_bytes()),
        ("changes to topics", encode_canonical(&topics)),
        ("changes to devices", encode_canonical(&devices)),
    ]
}

fn with_two_members() -> Log {
    let first = TermDraft {
        number: 1,
        continues: None,
        sequencer: server(0),
        owner: member(0),
        owner_key: link(1),
    };
    let term = first.sign(&secret(1)).expect("it is small");
    let record = Record::of_term(&secret(0), term);
    let mut log = Log::found(record).expect("it is valid");
    let invite = Change::Invite {
        key: link(2),
        uses: NonZeroU32::MAX,
        lifetime_ms: None,
    };
    let request = Request::sign(&secret(0), log.roster(), invite).expect("it is small");
    submit(&mut log, &request);
    let request = Request::join(&secret(3), log.roster(), &secret(2), link(4));
    submit(&mut log, &request);
    assert_eq!(log.roster().members().len(), 2);
    log
}

fn submit(log: &mut Log, request: &Request) {
    let sequencer = Sequencer {
        log,
        secret: &secret(0),
        now: Timestamp::default(),
    };
    if let Ok(Sequenced::New(record)) = sequencer.sequence(request, &|_, _| Cut::default()) {
        let sent = Record::parse(&record.to_bytes(), &mut KeyCache::new());
        let taken = log.offer(&[sent.expect("every node reads what a sequencer writes")]);
        taken.expect("and accepts it");
    }
}

fn secret(n: u8) -> NodeSecret {
    NodeSecret::from_bytes(&[n; 32])
}

fn member(n: u8) -> MemberId {
    MemberId::from_bytes(*secret(n).node_id().as_bytes())
}

fn link(n: u8) -> LinkKey {
    LinkKey::of(&secret(n))
}

fn server(n: u8) -> Server {
    Server {
        node: secret(n).node_id(),
        addresses: Vec::new(),
    }
}
