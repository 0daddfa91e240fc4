//! Requests to vanish, at each URL by which clients know the relay.

use osier_nostr::{Event, nip::nip42::RelayUrl, testing};
use osier_relay::Network;

use crate::support::{Running, ask};

/// NOS-207, NOS-229.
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
        for (event, accepted) in [(&note, true), (&asks, vanishes)] {
            let said = ask(&mut client, &publish(event), "[\"OK\"").await;
            assert_eq!(said.contains(",true,"), accepted, "{said}");
        }
        let again = ask(&mut client, &publish(&note), "[\"OK\"").await;
        assert_eq!(again.contains(",false,\"blocked: "), vanishes, "{again}");
    }
    running.stop().await;
}

/// NOS-225: publishing cannot use up the quota for removals, which is itself bounded.
#[tokio::test(flavor = "multi_thread")]
async fn removals_have_their_own_address_quota() {
    let running = Running::start(|settings| {
        settings.nostr.quotas.events_per_address = Some(1);
        settings.proxies = "127.0.0.1".parse::<Network>().into_iter().collect();
    })
    .await;
    let (mut client, _) = running.connect_by(Some("192.0.2.1")).await.unwrap();
    for (kind, accepted) in [(1, true), (7, false), (62, true), (5, false)] {
        let event = testing::event(1, 1, kind, &[&["relay", "ALL_RELAYS"]], "");
        let said = ask(
            &mut client,
            &format!("[\"EVENT\",{}]", event.json()),
            "[\"OK\"",
        )
        .await;
        let expected = if accepted { ",true," } else { "rate-limited: " };
        assert!(said.contains(expected), "{said}");
    }
    running.stop().await;
}
