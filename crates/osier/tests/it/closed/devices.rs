//! One person on several devices.

use std::{assert_matches, net::SocketAddr};

use osier::{Event, Membership, Order, Osier, Position, ReadMark, RosterError, Value};

use super::{Club, Person, in_time, refusal, shows, texts, until_screen};

#[tokio::test(flavor = "multi_thread")]
async fn messages_and_values_belong_to_the_member() {
    let club = Club::found().await;
    let laptop = club.admit("laptop").await;
    let builder = Osier::builder()
        .data_dir(club.folder.path().join("phone"))
        .mdns(false);
    let builder = builder
        .listen(SocketAddr::from(([127, 0, 0, 1], 0)))
        .light_by_default();
    let node = builder.open().await.unwrap();
    let link = laptop.space.device_link().await.unwrap();
    let space = node.join_link(&link).await.unwrap();
    let phone = Person { node, space };
    assert_eq!(phone.id(), laptop.id());
    let spare = laptop.space.device_link().await.unwrap();
    let refused = refusal(club.owner.node.join_link(&spare).await);
    assert_matches!(refused, RosterError::NotPermitted(_));

    let on_laptop = laptop.topic("general").await;
    shows(&on_laptop, &[]).await;
    let kept = on_laptop.publish("kept").await.unwrap();
    let regretted = on_laptop.publish("regretted").await.unwrap();
    on_laptop.set(kept, "vote", "yes").await.unwrap();
    let on_phone = phone.topic("general").await;
    shows(&on_phone, &["kept", "regretted"]).await;
    on_phone.retract(regretted).await.unwrap();
    on_phone.set(kept, "vote", "no").await.unwrap();

    let general = club.owner.topic("general").await;
    shows(&general, &["kept"]).await;
    let mut votes = general.values(kept).await.unwrap();
    let counted_once = async {
        loop {
            let update = votes.next().await.unwrap().unwrap();
            if update.is_proven() && update.values.list.iter().filter_map(Value::text).eq(["no"]) {
                return update.values.list[0].member;
            }
        }
    };
    assert_eq!(in_time("one vote", counted_once).await, Some(laptop.id()));

    // The server counts for the phone, and the laptop counts for itself.
    on_phone.publish("mine").await.unwrap();
    shows(&general, &["kept", "mine"]).await;
    general.publish("theirs").await.unwrap();
    for topic in [&general, &on_laptop, &on_phone] {
        shows(topic, &["kept", "mine", "theirs"]).await;
    }
    for (topic, count) in [(&on_phone, 1), (&on_laptop, 1), (&general, 2)] {
        let unread = topic.unread(&ReadMark::START, 10).await.unwrap();
        assert_eq!(unread.count, count);
    }
    let writer = general.member_of(phone.node.id()).unwrap();
    assert_eq!(writer, Some(laptop.id()));
    club.close(&[&laptop.node, &phone.node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_link_replaces_a_lost_device() {
    let club = Club::found().await;
    let lost = club.admit("lost").await;
    let recovery = lost.space.recovery_link().unwrap().expect("it has made it");
    lost.space.forget_recovery_link().await.unwrap();
    assert!(lost.space.recovery_link().unwrap().is_none());

    let node = club.node("new").await;
    let space = node.join_link(&recovery).await.unwrap();
    let new = Person { node, space };
    assert_eq!(new.id(), lost.id());
    new.space.keep_devices(&[]).await.unwrap();
    lost.until_roster(|roster| roster.membership == Membership::Removed)
        .await;
    assert!(lost.space.device_link().await.is_err());

    new.space.replace_recovery_link(&recovery).await.unwrap();
    let thief = club.node("thief").await;
    let refused = refusal(thief.join_link(&recovery).await);
    assert_matches!(refused, RosterError::LinkClosed(_));
    club.close(&[&lost.node, &new.node, &thief]).await;
}

/// `CLO-17`.
#[tokio::test(flavor = "multi_thread")]
async fn pages_and_streams_withhold_disputed_text() {
    let club = Club::found().await;
    let (peer, node) = (club.admit("peer").await, club.node("phone").await);
    let space = node
        .join_link(&club.owner.space.device_link().await.unwrap())
        .await
        .unwrap();
    let phone = Person { node, space };
    let password = club
        .owner
        .topic("general")
        .await
        .publish("password")
        .await
        .unwrap();
    for person in [&peer, &phone] {
        shows(&person.topic("general").await, &["password"]).await;
    }
    club.server.shutdown().await;
    club.owner.node.shutdown().await;
    phone
        .topic("general")
        .await
        .retract(password)
        .await
        .unwrap();
    until_screen(&peer.topic("general").await, |update| {
        texts(update).is_empty()
    })
    .await;
    phone.node.shutdown().await;
    peer.node.shutdown().await;

    let (server, node) = (club.node("server").await, club.node("owner").await);
    let owner = Person {
        space: node.space(club.owner.space.id()).unwrap(),
        node,
    };
    owner.space.keep_devices(&[]).await.unwrap();
    let general = owner.topic("general").await;
    let has_text = async || {
        let page = general
            .page(
                Order::Arrival {
                    after: Position::START,
                },
                1,
            )
            .await
            .unwrap();
        let mut watch = general.watch(Position::START).await.unwrap();
        while let Some(event) = in_time("an event", watch.next()).await {
            if let Event::Entry { entry, .. } = event {
                return [&page.entries[0].1, &entry]
                    .map(|entry| entry.items()[0].bytes().is_some());
            }
        }
        panic!("the stream has ended");
    };
    assert_eq!(has_text().await, [true; 2]);
    let peer = club.node("peer").await;
    owner
        .until_roster(|roster| !roster.set_aside.is_empty())
        .await;
    assert_eq!(has_text().await, [false; 2]);
    for node in [&peer, &owner.node, &server] {
        node.shutdown().await;
    }
}
