//! The relay withholds `finish` whenever it knows that it cannot show all matches (`NOS-61`).

mod several;

use std::{
    fs,
    io::Write,
    net::TcpListener,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::accept;

use crate::support::{
    PATIENCE,
    advice::{follow_advice, until_advised},
    client::{Client, Stored, ids, now},
    node::{Folder, Node, arg, is_complete},
    ok, osier, poll,
    program::Program,
    wait_until,
};

/// How long an importer's lease lasts without a renewal.
const LEASE: Duration = Duration::from_secs(10);

const GROUPS: (&str, &str) = ("OSIER_RELAY_GROUPS", "true");
const ADMIN: u8 = 1;

/// A command that runs beside the test, and is killed when dropped.
pub(super) struct Background(Child);

impl Background {
    fn start(node: &Node, args: &[&str]) -> Self {
        Self::of(osier(&node.data()).args(args))
    }

    pub(super) fn of(command: &mut Command) -> Self {
        command.stdin(Stdio::piped());
        Self(command.stdout(Stdio::null()).spawn().expect("osier starts"))
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn ask(client: &mut Client, filter: &Value) -> Stored {
    let answer = client.req("s", std::slice::from_ref(filter));
    client.send(&json!(["CLOSE", "s"]));
    answer
}

/// Asks on a new connection, which gets no live events of an earlier request.
fn ask_at(node: &Node, filter: &Value) -> Stored {
    ask(&mut Client::connect(node), filter)
}

fn is_finished(answer: &Stored) -> bool {
    let hints = answer.hints.as_array();
    hints.is_some_and(|hints| hints.contains(&json!("finish")))
}

/// Returns the first answer that is wanted.
fn until_answer(mut ask: impl FnMut() -> Stored, is_wanted: impl Fn(&Stored) -> bool) -> Stored {
    let limit = Instant::now() + PATIENCE;
    poll(limit, Duration::from_millis(50), || {
        let answer = ask();
        if is_wanted(&answer) {
            return Ok(answer);
        }
        Err(format!("the answer stays {answer:?}"))
    })
}

fn notes() -> Value {
    json!({ "kinds": [1] })
}

fn until_finish(node: &Node) -> Stored {
    until_answer(|| ask_at(node, &notes()), is_finished)
}

fn until_no_finish(node: &Node) {
    until_answer(|| ask_at(node, &notes()), |answer| !is_finished(answer));
}

/// NOS-61, situation 9: an import withholds `finish` from before its first event to its end, even
/// if its input is silent for longer than a lease.
#[test]
fn finish_is_withheld_during_an_import() {
    let node = Node::start();
    until_finish(&node);
    let mut import = Background::start(&node, &["import", "lobby", "-"]);
    until_no_finish(&node);
    let silent_until = Instant::now() + LEASE + Duration::from_secs(2);
    while Instant::now() < silent_until {
        assert!(!is_finished(&ask_at(&node, &notes())));
        thread::sleep(Duration::from_millis(200));
    }

    let note = testing::note(1, 1, "imported");
    let mut input = import.0.stdin.take().unwrap();
    writeln!(input, "{}", note.json()).unwrap();
    drop(input);
    assert!(import.0.wait().unwrap().success());
    let answer = ask_at(&node, &notes());
    assert!(is_finished(&answer));
    assert_eq!(answer.ids, ids([&note]));
}

/// NOS-61, situation 9.
#[test]
fn finish_returns_after_a_killed_import_is_given_up() {
    let node = Node::start();
    until_finish(&node);
    let import = Background::start(&node, &["import", "lobby", "-"]);
    until_no_finish(&node);
    until_advised(&node, "import");
    drop(import);
    wait_until("the log says so", || {
        !is_finished(&ask_at(&node, &notes())) && node.log().contains("an import was interrupted")
    });
    let node = Node::start_in(node.kill());
    until_advised(&node, "import");
    assert!(!is_finished(&ask_at(&node, &notes())));
    follow_advice(&node, "import");
    until_finish(&node);
}

/// NOS-61, situation 9: copying from another relay is an import too, and ends with its command.
#[test]
fn finish_is_withheld_during_a_pull() {
    let node = Node::start();
    until_finish(&node);
    for command in ["pull", "sync", "mirror"] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("ws://{}", listener.local_addr().unwrap());
        // The other relay accepts the connection and then says nothing.
        let silent = thread::spawn(move || accept(listener.accept().unwrap().0).unwrap());
        let transfer = Background::start(&node, &["nostr", command, &url, "--patience", "300"]);
        until_no_finish(&node);
        let _connection = silent.join().unwrap();
        drop(transfer);
        until_finish(&node);
    }
}

/// NOS-61: a mirror that has caught up only follows.
#[test]
fn a_mirror_that_has_caught_up_does_not_withhold_finish() {
    let source = Node::start();
    let note = testing::note(1, 1, "mirrored");
    Client::connect(&source).publish_all([&note]);
    let node = Node::start();
    let url = format!("ws://{}", source.relay());
    let _mirror = Background::start(&node, &["nostr", "mirror", &url]);
    until_answer(
        || ask_at(&node, &notes()),
        |answer| is_finished(answer) && answer.ids == ids([&note]),
    );
}

fn ask_as_admin(node: &Node, filter: &Value) -> Stored {
    let mut client = Client::connect(node);
    assert!(client.authenticate(ADMIN).0);
    ask(&mut client, filter)
}

/// Starts a relay with the group `club`, and returns that group's message too.
fn with_group() -> (Node, Event) {
    let first = Node::start_with(Folder::new(), &[GROUPS]);
    until_finish(&first);
    let mut admin = Client::connect(&first);
    assert!(admin.authenticate(ADMIN).0);
    let [creation, message] =
        [9007, 9].map(|kind| testing::event(ADMIN, now(), kind, &[&["h", "club"]], ""));
    admin.publish_all([&creation, &message]);
    (first, message)
}

/// Adds a second node that joined without the relay's key.
fn with_wrong_key() -> (Node, Node, Event) {
    let (first, message) = with_group();
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &first.ticket("lobby")]);
    let second = Node::start_with(folder, &[GROUPS]);
    until_synced(&second);
    (first, second, message)
}

/// A filter that cannot reach the hidden group shows when the topic is complete.
fn until_synced(node: &Node) {
    until_answer(
        || ask_as_admin(node, &json!({ "#h": ["other"] })),
        is_finished,
    );
}

/// Returns the other relay key, from the node's warning.
fn until_warned(node: &Node) -> String {
    let limit = Instant::now() + PATIENCE;
    poll(limit, Duration::from_millis(50), || {
        match node.log().split_once("groups of the relay key ") {
            Some((_, rest)) => Ok(rest[..64].to_owned()),
            None => Err("the log has no warning".to_owned()),
        }
    })
}

/// NOS-61, situation 9: a node with the wrong `relay.key` hides the groups, says why, and gives no
/// `finish` until it has the right one.
#[test]
fn finish_is_withheld_while_the_relay_key_is_wrong() {
    let (first, second, message) = with_wrong_key();
    let chat = json!({ "kinds": [9], "#h": ["club"] });
    let assert_withheld = |node: &Node| {
        for filter in [&chat, &json!({ "kinds": [39_000] }), &json!({})] {
            let answer = ask_as_admin(node, filter);
            assert!(
                answer.ids.is_empty() && !is_finished(&answer),
                "{filter}: {answer:?}"
            );
        }
    };
    assert_withheld(&second);
    let mut client = Client::connect(&second);
    assert_eq!(
        client.count(std::slice::from_ref(&chat))["approximate"],
        true
    );
    for (kind, group) in [(9, "club"), (9_007, "new")] {
        let (_, reason) = client.publish(&testing::event(ADMIN, now(), kind, &[&["h", group]], ""));
        assert!(reason.contains("lacks the key"), "{reason}");
    }
    until_warned(&second);
    for command in ["status", "doctor"] {
        let said = crate::support::run(&second.data(), &[command]).stdout;
        assert!(
            String::from_utf8_lossy(&said).contains("copy relay.key"),
            "{command}"
        );
    }
    let backup = second.data().with_file_name("backup");
    let restored = Folder::new();
    for (data, command) in [(second.data(), "backup"), (restored.path(), "restore")] {
        let said = crate::support::run(&data, &[command, backup.to_str().unwrap()]).stderr;
        assert!(
            String::from_utf8_lossy(&said).contains(data.join("relay.key").to_str().unwrap()),
            "{command}"
        );
    }

    let second = Node::start_with(second.stop(), &[GROUPS]);
    until_synced(&second);
    assert_withheld(&second);

    let folder = second.stop();
    fs::copy(
        first.data().join("relay.key"),
        folder.path().join("relay.key"),
    )
    .unwrap();
    let second = Node::start_with(folder, &[GROUPS]);
    let answer = until_answer(|| ask_as_admin(&second, &chat), is_finished);
    assert_eq!(answer.ids, ids([&message]));
}

/// NOS-61, GRP-214: the way out that the warning names for a key that is lost.
#[test]
fn finish_returns_when_the_groups_of_another_key_are_given_up() {
    let (_first, second, _) = with_wrong_key();
    assert!(!is_finished(&ask_at(&second, &notes())));
    let key = until_warned(&second);
    second.ok(&["moderate", "remove", "key", &key, "--local"]);
    until_finish(&second);

    let with_groups_off = Node::start_in(second.stop());
    let chat = ask_at(&with_groups_off, &json!({ "kinds": [9] }));
    assert_eq!(chat.ids, [""; 0]);
}

/// MOD-3, GRP-213: no notice of its own is left when a node with groups off removes the key.
#[test]
fn removing_the_relay_key_shows_no_group_with_groups_off() {
    let first = with_group().0;
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &first.ticket("lobby")]);
    let second = Node::start_in(folder);
    second.until_status("lobby", is_complete);
    let document = super::nips::document(&first);
    let key = document["self"].as_str().unwrap();
    second.ok(&["moderate", "remove", "key", key, "--local"]);

    let second = Node::start_in(second.stop());
    second.until_status("lobby", is_complete);
    assert_eq!(ask_at(&second, &json!({ "kinds": [9] })).ids, [""; 0]);
}

/// NOS-227: the queries are there before the node has had time to notice anything.
#[test]
fn queries_that_waited_through_a_suspension_get_no_early_finish() {
    let owner = Node::start();
    let sleeper = Node::joined(&Program::present(), &owner.ticket("lobby"), "archive");
    until_finish(&sleeper);
    let mut clients: Vec<Client> = (0..8).map(|_| Client::connect(&sleeper)).collect();
    sleeper.suspend();
    let note = testing::note(1, now(), "meanwhile");
    Client::connect(&owner).publish_all([&note]);
    for client in &mut clients {
        client.ask("REQ", "s", &[notes()]);
    }
    // The suspension must outlast the gap of 5 s that counts as a stop (`POL-5`).
    thread::sleep(Duration::from_secs(6));
    sleeper.resume();
    for client in &mut clients {
        let answer = client.stored("s");
        assert!(
            !is_finished(&answer) || answer.ids == ids([&note]),
            "{answer:?}"
        );
    }
    until_finish(&sleeper);
}

/// NOS-61, ACC-5, situation 9: only the kind that lost an event is affected.
#[test]
fn finish_is_withheld_after_ephemeral_events_were_pushed_out() {
    let node = Node::start();
    until_finish(&node);
    let mut client = Client::connect(&node);
    let request = testing::event(1, now(), 24_133, &[], "");
    assert!(client.publish(&request).0);
    let requests = json!({ "kinds": [24_133] });
    let answer = ask_at(&node, &requests);
    assert!(is_finished(&answer) && answer.ids == ids([&request]));

    // 18 MB, with each signer within its share.
    let padding = "x".repeat(100_000);
    for signer in 2..20 {
        for number in 0..10 {
            let filler = testing::event(signer, now(), 20_001, &[], &format!("{number}{padding}"));
            assert!(client.publish(&filler).0);
        }
    }
    let answer = ask_at(&node, &requests);
    assert!(answer.ids.is_empty() && !is_finished(&answer), "{answer:?}");
    assert!(is_finished(&ask_at(&node, &json!({ "kinds": [20_002] }))));
    assert!(is_finished(&ask_at(&node, &notes())));
}

/// CMP-43, situation 7: an untrusted member passes on an entry without one event's text
/// (`NOS-228`). The newcomer says `finish` only once it has fetched the text, and delivers each
/// event once.
#[test]
fn finish_waits_for_text_that_a_member_left_out() {
    let program = Program::present();
    let owner = Node::start();
    let stripped = testing::note(1, 2, "removed by the member");
    let intact = testing::note(1, 1, "in the same entry");
    let file = owner.data().join("events.jsonl");
    fs::write(&file, format!("{}\n{}\n", stripped.json(), intact.json())).unwrap();
    owner.ok(&["import", "lobby", &arg(&file)]);

    let member = Node::joined(&program, &owner.ticket("lobby"), "archive");
    member.until_status("lobby", is_complete);
    member.ok(&[
        "moderate",
        "remove",
        "event",
        &stripped.id().to_string(),
        "--local",
    ]);
    let stopped = owner.stop();

    let newcomer = Node::joined(&program, &member.ticket("lobby"), "archive");
    let answer = until_answer(
        || ask_at(&newcomer, &notes()),
        |answer| !answer.ids.is_empty(),
    );
    assert_eq!(answer.ids, ids([&intact]));
    assert!(!is_finished(&answer));
    let mut subscriber = Client::connect(&newcomer);
    assert!(!is_finished(&subscriber.req("live", &[notes()])));

    let _owner = Node::start_in(stopped);
    assert_eq!(until_finish(&newcomer).ids, ids([&stripped, &intact]));
    let live = subscriber.drain();
    let live: Vec<_> = live.iter().map(|message| &message[2]["id"]).collect();
    assert_eq!(live, [&json!(stripped.id().to_string())]);
    // The member keeps hiding it, although it can get the text again.
    assert_eq!(until_finish(&member).ids, ids([&intact]));
}

/// NOS-262.
#[test]
fn the_status_of_a_stopped_node_shows_its_killed_import() {
    let folder = Node::start().stop();
    let mut command = osier(&folder.path());
    command.args(["import", "lobby", "-"]).stdin(Stdio::piped());
    let mut import = Background(command.spawn().unwrap());
    // It opens the store only after it has read ahead, so that an export of the same node can feed it.
    import
        .0
        .stdin
        .as_mut()
        .unwrap()
        .write_all(format!("{:1000}\n", "").repeat(15_000).as_bytes())
        .unwrap();
    drop(import);
    assert!(ok(&folder.path(), &["status"]).contains("--give-up"));
    let of_topic = crate::support::run(&folder.path(), &["status", "lobby"]).stderr;
    assert!(String::from_utf8_lossy(&of_topic).contains("--give-up"));
}
