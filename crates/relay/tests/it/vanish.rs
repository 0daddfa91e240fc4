//! Requests to vanish, at each URL by which clients know the relay.

use osier_nostr::{Event, nip::nip42::RelayUrl, testing};

use crate::support::{Running, ask};

/// NOS-27, NOS-60.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_to_vanish_may_name_the_plain_url() {
    let running = Running::start(|settings| {
        settings.urls.extend(RelayUrl::parse("wss://relay.example"));
    })
    .await;
    let mut client = running.connect().await.unwrap();
    let publish = |event: &Event| format!("[\"EVENT\",{}]", event.json());
    for (key, url, vanishes) in [
        (1, "wss://relay.example/plain", true),
        (2, "wss://relay.example/", true),
        (3, "wss://relay.example/other", false),
    ] {
        let note = testing::note(key, 5, "x");
        let asks = testing::event(key, 9, 62, &[&["relay", url]], "");
        for event in [&note, &asks] {
            let said = ask(&mut client, &publish(event), "[\"OK\"").await;
            assert!(said.contains(",true,"), "{said}");
        }
        let again = ask(&mut client, &publish(&note), "[\"OK\"").await;
        assert_eq!(again.contains(",false,\"blocked: "), vanishes, "{again}");
    }
    running.stop().await;
}
