//! What a removed member's devices get besides messages: values, counts and ephemeral items (`CLO-6`).

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    thread::sleep,
    time::Duration,
};

use serde_json::Value;

use crate::support::{files_have, node::Node, wait_until};

/// How long a node that must not get something is given to get it.
const QUIET: Duration = Duration::from_secs(1);

/// All that is written after the removal has this word. No id or hash can contain it.
const SECRET: &str = "secret";

/// A node with a stream of values and one of ephemeral items, which stay open.
struct Listener {
    node: Node,
    streams: [TcpStream; 2],
    heard: Vec<u8>,
}

impl Listener {
    fn new(node: Node) -> Self {
        wait_until("it has the topic", || {
            node.ask("/v1/topics/general").0 == 200
        });
        let streams = ["values/live?subject=profile", "ephemeral"].map(|route| {
            let stream = node.request(&format!("/v1/topics/general/{route}"));
            stream.set_nonblocking(true).expect("it is open");
            stream
        });
        Self {
            node,
            streams,
            heard: Vec::new(),
        }
    }

    fn join(link: &str, role: &str) -> Self {
        let node = Node::start();
        node.ok(&["space", "join", link.trim(), "--role", role]);
        Self::new(node)
    }

    fn has_heard(&mut self, text: &str) -> bool {
        for stream in &mut self.streams {
            // It fails once nothing more has arrived, and keeps what it has read.
            let _ = stream.read_to_end(&mut self.heard);
        }
        String::from_utf8_lossy(&self.heard).contains(text)
    }

    fn get(&self, path: &str) -> Value {
        serde_json::from_str(&self.node.get(path)).expect("it is JSON")
    }

    fn roster(&self) -> Value {
        self.get("/v1/spaces/club/roster")
    }

    fn unread(&self) -> Value {
        self.get("/v1/topics/general/unread")
    }
}

/// Writes a message, a value and ephemeral items, and waits until the listeners have the latter two.
fn tell(writer: &Node, word: &str, listeners: &mut [&mut Listener]) {
    let value = format!("value {word}");
    let typing = format!("typing {word}");
    writer.ok(&["publish", "general", "--text", word]);
    writer.ok(&["value", "set", "general", "profile", "name", &value]);
    for listener in listeners {
        wait_until(&format!("{word:?} is heard"), || {
            // An ephemeral item may be lost.
            pass_on(writer, &typing);
            listener.has_heard(&value) && listener.has_heard(&typing)
        });
    }
}

fn pass_on(node: &Node, text: &str) {
    let token = fs::read_to_string(node.data().join("api.token")).expect("it runs");
    let body = Value::from(text).to_string();
    let request = format!(
        "POST /v1/topics/general/ephemeral HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        node.api(),
        token.trim(),
        body.len()
    );
    let mut stream = TcpStream::connect(node.api()).expect("the API listens");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it closes");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

/// CLO-6. The devices sleep through their removal, so they close nothing themselves before the others write.
#[test]
fn removed_devices_get_no_values_counts_or_ephemeral_items() {
    let server = Node::start();
    server.ok(&["space", "new", "club", "--closed"]);
    server.ok(&["space", "topic", "club", "general"]);
    let invite = server.ok(&["space", "invite", "club", "--uses", "2"]);
    let mut server = Listener::new(server);
    let mut stays = Listener::join(&invite, "peer");
    let mut laptop = Listener::join(&invite, "peer");
    let mut phone = Listener::join(&laptop.node.ok(&["space", "device-link", "club"]), "light");

    tell(
        &server.node,
        "one",
        &mut [&mut stays, &mut laptop, &mut phone],
    );
    tell(
        &stays.node,
        "two",
        &mut [&mut server, &mut laptop, &mut phone],
    );
    for device in [&laptop, &phone] {
        wait_until("it counts both", || device.unread()["count"] == 2);
    }

    let member = laptop.roster()["me"].as_str().unwrap().to_owned();
    laptop.node.suspend();
    phone.node.suspend();
    server.node.ok(&["space", "remove-member", "club", &member]);
    wait_until("the other member knows", || {
        stays.roster()["members"].as_array().map(Vec::len) == Some(2)
    });
    tell(&server.node, "secret three", &mut [&mut stays]);
    tell(&stays.node, "secret four", &mut [&mut server]);

    for device in [&laptop, &phone] {
        device.node.resume();
        // It may ask before it has heard of its removal.
        let unread = device.unread();
        assert!(unread["count"].as_u64().unwrap() <= 2, "{unread}");
    }
    tell(&server.node, "secret five", &mut [&mut stays]);
    tell(&stays.node, "secret six", &mut [&mut server]);
    wait_until("the other member counts them", || {
        stays.unread()["count"] == 3
    });
    sleep(QUIET);

    for mut device in [laptop, phone] {
        wait_until("it says why it counts no more", || {
            device.unread()["reason_code"] == "no_access"
        });
        let unread = device.unread();
        assert!(unread["count"].as_u64().unwrap() <= 2, "{unread}");
        let values = device.get("/v1/topics/general/values?subject=profile");
        assert_eq!(values["status"]["reason_code"], "no_access");
        assert!(!values.to_string().contains(SECRET), "{values}");
        assert!(!device.has_heard(SECRET));
        let store = device.node.kill();
        for word in ["three", "four", "five", "six"] {
            assert!(!files_have(&store.path(), &format!("{SECRET} {word}")));
        }
    }
}
