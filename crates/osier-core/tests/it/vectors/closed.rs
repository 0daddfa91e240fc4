//! The tickets, links and server tokens of closed spaces: `closed.json`.

use osier_core::{Hosting, NodeSecret, ServerToken, Signed, SpaceLink, Ticket, encode_canonical};
use serde_json::{Value, json};

use super::{
    support::{Fields, File, hex, sized},
    ticket::vector,
};

const ABOUT: &[&str] = &[
    "Tickets, links and server tokens of closed spaces (specs/23-closed-spaces.md, CLO-1 to CLO-3).",
    "text: as pasted; hex: its bytes, one field a line, without the check sum. yay: what it says and",
    "what follows from it; it is written again the same. nay: why it is refused.",
];

/// CLO-1, CLO-2, CLO-3.
#[test]
fn closed_vectors_hold() {
    let mut file = File::open("closed.json", ABOUT);
    let tickets = vec![
        vector("of a space", &ticket()),
        vector("of a topic", &ticket().with("topic", [0x70; 32])),
        vector("a link", &link(&ticket())),
        vector("a token", &token()),
    ];
    file.list("tickets", tickets, &|vector| {
        judge(vector, |ticket: &Ticket| {
            json!({
                "space": ticket.closed_space().map(|space| space.to_string()),
                "topic": ticket.topic().to_string(),
                "gossip_topic": hex(ticket.keys().gossip_topic()),
            })
        });
    });
    let invite = link(&ticket()).with("seed", [&b"invite\0\0"[..], &[0x5e; 24]].concat());
    let labelled = |name: &str, kind: &str| {
        let mut labelled = vector(name, &invite);
        labelled["text"] = json!(format!(
            "osier1{kind}{}",
            labelled["text"].as_str().expect("a text")
        ));
        labelled
    };
    let links = vec![
        vector("good", &link(&ticket())),
        vector("to a topic", &link(&ticket().with("topic", [0x70; 32]))),
        vector("without a seed", &link(&ticket()).before("seed")),
        vector("a ticket", &ticket()),
        labelled("an invite that names its kind", "invite"),
        labelled("an invite that claims another kind", "device"),
    ];
    file.list("links", links, &|vector| {
        judge(vector, |link: &SpaceLink| {
            json!({
                "space": link.space().to_string(),
                "name": link.name(),
                "record": link.record().to_string(),
                "key": link.key().to_string(),
            })
        });
    });
    let long = token().with("address", sized(&[b'a'; 257]));
    let tokens = vec![
        vector("good", &token()),
        vector("an address of 257 bytes", &long),
        vector("a link", &link(&ticket())),
    ];
    file.list("tokens", tokens, &|vector| {
        judge(vector, |token: &ServerToken| {
            json!({ "server": token.server().to_string(), "addresses": token.addresses() })
        });
    });
    file.close();
}

fn judge<T>(vector: &mut Value, describe: impl Fn(&T) -> Value)
where
    T: std::str::FromStr<Err = osier_core::TicketInvalid> + ToString,
{
    let text = vector["text"].as_str().expect("a text").to_owned();
    match text.parse::<T>() {
        Ok(parsed) => {
            assert_eq!(parsed.to_string(), text, "comes back equal");
            vector["yay"] = describe(&parsed);
        }
        Err(invalid) => vector["nay"] = json!(invalid.to_string()),
    }
}

fn ticket() -> Fields {
    Fields::default()
        .field("version", [3])
        .field("space", [0x5a; 32])
        .field("topic", [0x5a; 32])
        .field("secret", [3; 32])
        .field("name", sized(b"club"))
        .field("no addresses", [0])
}

fn link(ticket: &Fields) -> Fields {
    Fields::default()
        .field("a link", [4])
        .then(ticket)
        .field("record", [0x7e; 32])
        .field("seed", [0x5e; 32])
}

fn token() -> Fields {
    let hosting = Hosting {
        id: [0x1d; 16],
        spaces: 2,
        until: None,
    };
    let signed = Signed::sign(&NodeSecret::from_bytes(&[1; 32]), &hosting);
    Fields::default()
        .field("a token", [5])
        .field(
            "envelope: signer, signature, id, spaces, no end",
            encode_canonical(&signed),
        )
        .field("addresses", [1])
        .field("address", sized(b"127.0.0.1:4000"))
}
