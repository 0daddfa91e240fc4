//! A space's stream of messages, and ephemeral items.

use std::time::Duration;

use osier::{Kind, Writing};

use super::*;

/// Opens a stream, and returns a function that reads its next message of a type.
fn listen(rig: &Rig, path: &str) -> impl FnMut(&str) -> Value + use<> {
    let patience = Some(Duration::from_mins(1));
    let request = agent()
        .get(rig.url(path))
        .header("Authorization", "Bearer secret");
    let request = request.config().timeout_global(patience).build();
    let response = block_in_place(|| request.call()).unwrap();
    assert_eq!(response.status(), 200);
    let mut lines = BufReader::new(response.into_body().into_reader()).lines();
    move |wanted| loop {
        let line = block_in_place(|| lines.next()).unwrap().unwrap();
        if let Some(data) = line.strip_prefix("data: ") {
            let message: Value = serde_json::from_str(data).unwrap();
            if message["type"] == wanted {
                return message;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_space_with_all_its_messages_is_one_stream() {
    let rig = Rig::start(|settings| settings.streams_max = 1).await;
    let space = rig.osier.create_space("team").await.unwrap();
    // A topic of the space's own name must not hide the space.
    let first = space.create_topic(Writing::Open, "team").await.unwrap();
    first.publish("old").await.unwrap();
    let mut next = listen(&rig, "/v1/spaces/team/events?messages=true");
    assert_eq!(next("space_synced")["topics"], 1);

    first.publish("one").await.unwrap();
    let message = next("entry");
    assert_eq!(message["topic"], first.id().to_string());
    assert_eq!(message["phase"], "live");
    assert_eq!(message["entry"]["items"], json!([{ "text": "one" }]));
    let later = space.create_topic(Writing::Open, "later").await.unwrap();
    later.publish("two").await.unwrap();
    assert_eq!(next("entry")["name"], "later");

    // A topic that is listed later is sent from its start, without what was retracted.
    let old = rig.osier.create_topic("old").await.unwrap();
    old.retract(old.publish("oops").await.unwrap())
        .await
        .unwrap();
    old.publish("three").await.unwrap();
    space.add(&old).await.unwrap();
    assert_eq!(next("entry")["entry"]["items"][0]["gone"]["why"], "deleted");
    assert_eq!(next("entry")["entry"]["items"][0]["text"], "three");
    assert_eq!(rig.get("/v1/spaces/team/events").status(), 503);
    rig.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ephemeral_item_reaches_a_listening_member() {
    let owner = Rig::start(|_| {}).await;
    let member = Rig::start(|_| {}).await;
    let topic = owner.osier.create_topic("lobby").await.unwrap();
    let path = "/v1/topics/lobby/ephemeral";
    let send = |body: Value| owner.post(path, "application/json", body.to_string().as_bytes());
    assert_eq!(
        send(json!({ "text": "alone" })),
        (200, json!({ "sent": false }))
    );
    assert_eq!(send(json!({ "text": "x".repeat(3841) })).0, 400);
    assert_eq!(send(json!({ "base64": "?" })).0, 400);

    member.osier.join(&topic.ticket().unwrap()).await.unwrap();
    let mut next = listen(&member, path);
    next("listening");
    // Items are lost until the two nodes are neighbours, and may be even then.
    for _ in 0..600 {
        let passed = topic.pass_on(Kind::NOSTR, "for the relay").await.unwrap();
        if passed == osier::PassedOn::Sent {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for _ in 0..5 {
        assert_eq!(
            send(json!({ "base64": "AP8=" })),
            (200, json!({ "sent": true }))
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(next("ephemeral")["item"], json!({ "base64": "AP8=" }));
    member.stop().await;
    owner.stop().await;
}
