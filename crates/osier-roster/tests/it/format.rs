//! The encoding of records: the golden vectors `roster.json`, and the corpus of the fuzz target.
//!
//! The bytes are put together field by field, without the encoder under test. With `OSIER_BLESS=1` the vectors and
//! the seeds are written.

use std::fs;

use osier_core::{
    Domain, KeyCache, Payload, RecordHash, Signed, encode_canonical, testing::secret,
};
use osier_roster::{Body, Change, Log, Readers, Record, Writers};
use serde::{Deserialize, Serialize, ser::SerializeTuple};
use serde_json::{Value, json};

use crate::{
    club::*,
    support::{Fields, File, hex, sized, unannotated, varint},
};

#[path = "../../../../tests/fuzz/src/roster.rs"]
#[expect(unreachable_pub, reason = "the fuzz targets use it as a library")]
mod fuzz;

#[path = "../../../../tests/fuzz/src/replay.rs"]
#[expect(unreachable_pub, reason = "the fuzz targets use it as a library")]
mod replay;

const ABOUT: &[&str] = &[
    "Records of a roster (specs/22-roster.md). hex: one line a field, hex and then its name. Test",
    "node 10 sequences, node 1 asks, and node 100001 is the owner key. yay: the record's hash, and",
    "what it says. nay: why it is not read. topics: the id of a new topic (ROS-10).",
];

const BASE: [u8; 32] = [0xba; 32];
const TOPIC: [u8; 32] = [0x70; 32];
const MEMBER: [u8; 32] = [0x3e; 32];
const KEY: [u8; 32] = [0x4e; 32];

/// Any bytes as the payload of one of the four contexts.
#[derive(Deserialize)]
struct Raw<const CONTEXT: usize>(Vec<u8>);

const RECORD: usize = 0;
const REQUEST: usize = 1;
const TERM: usize = 2;
const VOUCHER: usize = 3;

impl<const CONTEXT: usize> Serialize for Raw<CONTEXT> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut tuple = serializer.serialize_tuple(self.0.len())?;
        self.0
            .iter()
            .try_for_each(|byte| tuple.serialize_element(byte))?;
        tuple.end()
    }
}

impl<const CONTEXT: usize> Payload for Raw<CONTEXT> {
    const DOMAIN: Domain = [
        Domain::RosterRecord,
        Domain::RosterRequest,
        Domain::RosterTerm,
        Domain::RosterVoucher,
    ][CONTEXT];
    const WHAT: &'static str = "bytes";
}

fn envelope<const CONTEXT: usize>(signer: u64, payload: &Fields) -> Fields {
    let what = ["record", "request", "term", "voucher"][CONTEXT];
    let signed = encode_canonical(&Signed::sign(
        &secret(signer),
        &Raw::<CONTEXT>(payload.bytes()),
    ));
    Fields::default()
        .field(&format!("{what}: signer"), node(signer).as_bytes())
        .field(&format!("{what}: signature"), &signed[32..96])
        .field(
            &format!("{what}: length"),
            varint(payload.bytes().len() as u64),
        )
        .then(payload)
}

/// A request that its signer's own code would not have made.
pub(crate) fn request_with(signer: u64, base: RecordHash, change: &Change) -> Vec<u8> {
    let payload = Fields::default()
        .field("base", base.as_bytes())
        .field("change", encode_canonical(change));
    envelope::<REQUEST>(signer, &payload).bytes()
}

fn without_cuts(step: &Fields) -> Fields {
    envelope::<RECORD>(SERVER, step).field("no cuts", [0])
}

fn server_fields() -> Fields {
    Fields::default()
        .field("archive", node(SERVER).as_bytes())
        .field("one address", [1])
        .field("address", sized(b"127.0.0.1:10"))
}

/// That of [`Club::founded`].
fn founding() -> Fields {
    let term = Fields::default()
        .field("number", [1])
        .field("continues nothing", [0])
        .then(&server_fields())
        .field("owner", member(OWNER).as_bytes())
        .field("owner key", link(recovery_of(OWNER)).as_bytes());
    let step = Fields::default()
        .field("a term", [0])
        .then(&envelope::<TERM>(recovery_of(OWNER), &term));
    without_cuts(&step)
}

fn step(kind: u8) -> Fields {
    Fields::default()
        .field("its kind", [kind])
        .field("prev", [0x9e; 32])
        .field("time", varint(1_000))
}

fn change_step(variant: u8, fields: &Fields) -> Fields {
    let request = Fields::default()
        .field("base", BASE)
        .field("change", [variant])
        .then(fields);
    step(1).then(&envelope::<REQUEST>(OWNER, &request))
}

fn change(variant: u8, fields: &Fields) -> Fields {
    without_cuts(&change_step(variant, fields).field("no digest of cuts", [0]))
}

fn voucher(device: u64) -> Fields {
    let payload = Fields::default()
        .field("its base", BASE)
        .field("its device", node(device).as_bytes());
    envelope::<VOUCHER>(INVITE, &payload)
}

fn with_cut() -> Fields {
    let cuts = Fields::default()
        .field("one cut", [1])
        .field("cut: topic", TOPIC)
        .field("cut: device", node(OWNER).as_bytes())
        .field("cut: seq", [3])
        .field("cut: hash", [0xe7; 32]);
    let step = change_step(5, &Fields::default())
        .field("a digest of cuts", [1])
        .field("digest", Domain::Cuts.hash(&[&cuts.bytes()]));
    envelope::<RECORD>(SERVER, &step).then(&cuts)
}

fn changes() -> Vec<(&'static str, Fields)> {
    let none = Fields::default;
    let key = none().field("link", KEY);
    let member = none().field("member", MEMBER);
    let topic = none().field("topic", TOPIC);
    let devices = none().field("one device", [1]).field("device", [0xde; 32]);
    let invite = key.clone().field("uses", [9]).field("a lifetime", [1]);
    let new_topic = none()
        .field("nonce", [0x40; 16])
        .field("name", sized(b"staff"))
        .field("readers: listed, one", [1, 1])
        .then(&member)
        .field("writers: admins", [1]);
    let variants = [
        ("a join", voucher(OWNER).field("recovery link", KEY)),
        ("a new device", voucher(OWNER)),
        ("a device link", key.clone()),
        ("the devices to keep", devices),
        ("a new recovery link", key.clone()),
        ("leaving", none()),
        ("an invite", invite.field("milliseconds", varint(60_000))),
        ("closing an invite", key),
        (
            "removing a member",
            member.clone().field("keeps invites", [1]),
        ),
        ("a new topic", new_topic),
        ("a new name", topic.clone().field("name", sized(b"lobby"))),
        ("removing a topic", topic.clone()),
        ("a new reader", topic.clone().then(&member)),
        ("removing a reader", topic.clone().then(&member)),
        ("a retraction", topic.field("message", [0xe7; 32])),
        ("a new admin", member.clone()),
        ("removing an admin", member),
        ("an archive", server_fields()),
        ("removing an archive", none().field("archive", [0xa7; 32])),
        (
            "accepting a loss",
            none().field("one record", [1]).field("record", [0x10; 32]),
        ),
    ];
    let numbered = variants.into_iter().zip(0..);
    numbered
        .map(|((name, fields), variant)| (name, change(variant, &fields)))
        .collect()
}

fn records() -> Vec<(&'static str, Fields)> {
    let none = Fields::default;
    let twice = none()
        .field("two devices", [2])
        .field("the same", [0xde; 64]);
    let no_uses = none()
        .field("link", KEY)
        .field("no uses, no lifetime", [0, 0]);
    let mut records = vec![("a founding term", founding())];
    records.extend(changes());
    records.extend([
        ("a cut", with_cut()),
        ("an expiry", without_cuts(&step(2))),
        ("another cut than signed", with_cut().with("cut: seq", [4])),
        (
            "cuts left out",
            with_cut().before("one cut").field("no cuts", [0]),
        ),
        (
            "another time than signed",
            with_cut().with("time", varint(1_001)),
        ),
        ("the voucher of another device", change(1, &voucher(EVE))),
        ("a device twice", change(3, &twice)),
        ("an invite without uses", change(6, &no_uses)),
        ("an upgrade", change(20, &none())),
        (
            "taking what is set aside",
            change(21, &writer().field("entries", [20]).field("takes", [1])),
        ),
        ("dismissing a loss", change(22, &none())),
        (
            "erasing a member",
            change(23, &none().field("a member", [0]).field("member", MEMBER)),
        ),
        (
            "erasing a topic",
            change(23, &none().field("a topic", [1]).field("topic", TOPIC)),
        ),
        ("a change of a later release", change(24, &none())),
        ("a record of a later release", without_cuts(&step(4))),
        ("a byte too many", founding().field("one more", [0])),
    ]);
    records.extend(extended_records());
    records
}

fn writer() -> Fields {
    Fields::default()
        .field("topic", TOPIC)
        .field("device", [0xde; 32])
}

fn cut_above(seq: u8) -> Fields {
    Fields::default()
        .field("one span", [1])
        .field("tip: seq", [9])
        .field("tip: hash", [0xe7; 32])
        .field("above", [seq])
        .field("not isolated", [0])
}

fn extended_records() -> Vec<(&'static str, Fields)> {
    let kind = |variant: u8| Fields::default().field("extension", [variant]);
    let amendment = |variant: u8| kind(2).field("amendment", [variant]);
    let request = |change: &[u8]| {
        envelope::<REQUEST>(
            OWNER,
            &Fields::default()
                .field("base", BASE)
                .field("change", change),
        )
    };
    let leaving = |above| {
        kind(0)
            .then(&request(&[5]))
            .field("one cut", [1])
            .then(&writer())
            .then(&cut_above(above))
    };
    let extensions = [
        ("a cut above a gap", leaving(4)),
        ("a span that begins above its tip", leaving(10)),
        (
            "a carried device link",
            kind(1).then(&request(&[&[2], &KEY[..]].concat())),
        ),
        (
            "a revision",
            amendment(0)
                .field("one", [1])
                .then(&writer())
                .then(&cut_above(4))
                .field("beyond it: two entries", [1, 2])
                .then(&cut_above(2))
                .field("they retract one entry", [1])
                .field("its hash", [0x7a; 32]),
        ),
        (
            "a suspension",
            amendment(1)
                .field("removal", [0x10; 32])
                .field("one grant: a device", [1, 0])
                .field("device", [0xde; 32])
                .field("no cuts", [0]),
        ),
        (
            "a declared loss",
            amendment(2)
                .field("one topic", [1])
                .field("topic", TOPIC)
                .field("a former sequencer", [1])
                .field("node", [0xa7; 32]),
        ),
        (
            "a return",
            amendment(3).field("topic", TOPIC).field("node", [0xa7; 32]),
        ),
        (
            "an outdated node",
            amendment(4)
                .field("node", [0xa7; 32])
                .field("outdated", [1]),
        ),
        ("a reinstatement", amendment(7).field("erasure", [0x10; 32])),
        ("an amendment of a later release", amendment(8)),
    ];
    let record = |extension: &Fields| {
        let step = step(3).field(
            "digest",
            Domain::RecordExtension.hash(&[&extension.bytes()]),
        );
        envelope::<RECORD>(SERVER, &step).then(extension)
    };
    let mut records = Vec::from(extensions.map(|(name, extension)| (name, record(&extension))));
    records.push((
        "another extension than signed",
        record(&leaving(4)).with("above", [3]),
    ));
    records
}

fn judge(vector: &mut Value) {
    let bytes = unannotated(&vector["hex"]);
    let record = match Record::parse(&bytes, &mut KeyCache::new()) {
        Ok(record) => record,
        Err(error) => return vector["nay"] = json!(error.to_string()),
    };
    assert_eq!(record.to_bytes(), bytes);
    let says = match record.body() {
        Body::Term(term) => format!("{:?}", term.draft()),
        Body::Change { request, cuts, .. } => format!("{:?} {cuts:?}", request.change()),
        Body::Carried { request, .. } => format!("carried {:?}", request.change()),
        Body::Amendment { amendment, .. } => format!("{amendment:?}"),
        Body::Expiry { time } => format!("expiry at {time:?}"),
    };
    vector["yay"] = json!({ "hash": hex(record.hash().as_bytes()), "says": says });
}

/// `ROS-2`, `ROS-3`, `ROS-4`.
#[test]
fn roster_vectors_hold() {
    let mut file = File::open("roster.json", ABOUT);
    let vector =
        |(name, fields): (&str, Fields)| json!({ "name": name, "hex": fields.annotated() });
    file.list(
        "records",
        records().into_iter().map(vector).collect(),
        &judge,
    );
    let topic = new_topic("staff", Readers::All, Writers::Readers);
    let inputs = json!({ "name": "a topic", "space": hex(BASE), "maker": hex(MEMBER), "nonce": hex(topic.nonce) });
    file.list("topics", vec![inputs], &|vector| {
        let maker = osier_core::MemberId::from_bytes(MEMBER);
        vector["id"] = hex(topic.id(RecordHash::from_bytes(BASE), maker).as_bytes());
    });
    file.close();
}

#[test]
fn a_node_that_gets_the_bytes_has_the_same_roster() {
    let mut club = Club::new();
    club.does(ADMIN, remove(BOB, false));
    club.moves(9);
    let sent: Vec<Vec<u8>> = club.log.records().iter().map(Record::to_bytes).collect();
    assert_eq!(sent[0], founding().bytes());
    let mut keys = KeyCache::new();
    let parse = |bytes: &Vec<u8>| Record::parse(bytes, &mut keys).unwrap();
    let records: Vec<Record> = sent.iter().map(parse).collect();
    let mut log = Log::found(records[0].clone()).unwrap();
    log.offer(&records).unwrap();
    assert_eq!(log.roster(), club.roster());
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the seeds are to be written")]
fn the_corpus_of_roster_holds() {
    if std::env::var_os("OSIER_BLESS").is_some() {
        let folder = replay::corpus("roster");
        fs::create_dir_all(&folder).expect("a folder");
        let mut seeds = vec![
            ("a record", with_cut().bytes()),
            ("a term", founding().bytes()),
        ];
        seeds.extend(fuzz::seeds());
        for (name, bytes) in seeds {
            fs::write(folder.join(name.replace(' ', "-")), bytes).expect("a seed can be written");
        }
    }
    replay::replay("roster", fuzz::roster);
}
