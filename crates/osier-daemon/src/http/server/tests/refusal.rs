//! A call happens wholly or not at all, and a refusal has a code.

use std::{io::Write, net::TcpStream, time::Duration};

use osier::Writing;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::Rig;

#[tokio::test(flavor = "multi_thread")]
async fn each_refused_write_has_its_code_and_stores_nothing() {
    let owner = Rig::start(|_| {}).await;
    let rig = Rig::start(|_| {}).await;
    let news = owner
        .osier
        .create_topic_for(Writing::Granted, "news")
        .await
        .unwrap();
    rig.osier.join(&news.ticket().unwrap()).await.unwrap();
    let own = rig.osier.create_topic("own").await.unwrap();
    own.publish_once("k", vec!["one".into()]).await.unwrap();
    for (topic, body, status, code) in [
        (
            "own",
            json!({ "entries": ["two"], "key": "k" }),
            409,
            "key_reused",
        ),
        (
            "own",
            json!({ "entries": ["two"], "key": "k".repeat(129) }),
            400,
            "invalid_input",
        ),
        (
            "own",
            json!({ "entries": vec![""; 8_193] }),
            400,
            "too_large",
        ),
        (
            "own",
            json!({ "entries": ["fits", "x".repeat((1 << 20) + 1)] }),
            400,
            "too_large",
        ),
        ("news", json!({ "entries": ["two"] }), 400, "not_granted"),
        ("typo", json!({ "entries": ["two"] }), 404, "not_found"),
    ] {
        let (found, error) = rig.post(
            &format!("/v1/topics/{topic}/entries"),
            "application/json",
            body.to_string().as_bytes(),
        );
        assert_eq!(
            (found, error["code"].as_str()),
            (status, Some(code)),
            "{error}"
        );
    }
    assert_eq!(own.info().await.unwrap().entries, 1);
    rig.stop().await;
    owner.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn half_an_emoji_is_named_as_the_cause() {
    let rig = Rig::start(|_| {}).await;
    rig.osier.create_topic("own").await.unwrap();
    let body = br#"{"entries":["\ud83d"]}"#;
    let (status, error) = rig.post("/v1/topics/own/entries", "application/json", body);
    assert_eq!(status, 400);
    assert!(error["hint"].to_string().contains("surrogate"), "{error}");
    rig.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_writer_is_told_so_by_a_code() {
    let owner = Rig::start(|_| {}).await;
    let rig = Rig::start(|_| {}).await;
    let news = owner
        .osier
        .create_topic_for(Writing::Granted, "news")
        .await
        .unwrap();
    news.grant_writer(rig.osier.id()).await.unwrap();
    news.revoke(rig.osier.id()).await.unwrap();
    let joined = rig.osier.join(&news.ticket().unwrap()).await.unwrap();
    timeout(Duration::from_mins(1), joined.replay(drop))
        .await
        .unwrap()
        .unwrap();
    let body = br#"{"entries":["one"]}"#;
    let (_, error) = rig.post("/v1/topics/news/entries", "application/json", body);
    assert_eq!(error["code"], "revoked");
    rig.stop().await;
    owner.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_whose_client_has_gone_is_finished() {
    let owner = Rig::start(|_| {}).await;
    let rig = Rig::start(|_| {}).await;
    let address = rig.server.address();
    for wait_ms in [1, 2, 3, 5, 8, 13, 21, 500] {
        let space = owner
            .osier
            .create_space(&format!("space {wait_ms}"))
            .await
            .unwrap();
        space.create_topic(Writing::Open, "general").await.unwrap();
        let body = json!({ "ticket": space.ticket().unwrap().to_string() }).to_string();
        let head = "POST /v1/spaces HTTP/1.1\r\nAuthorization: Bearer secret\r\nContent-Type: application/json";
        let request = format!(
            "{head}\r\nHost: {address}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut socket = TcpStream::connect(address).unwrap();
        socket.write_all(request.as_bytes()).unwrap();
        sleep(Duration::from_millis(wait_ms)).await;
    }
    let each_has_its_topic = async {
        while rig.osier.topics().unwrap().len() != 2 * rig.osier.spaces().unwrap().len().max(1) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_mins(1), each_has_its_topic)
        .await
        .unwrap();
    rig.stop().await;
    owner.stop().await;
}
