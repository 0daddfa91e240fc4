//! Invites, removals, admins and private topics.

use std::{assert_matches, time::Duration};

use osier::{
    Event, JoinOptions, Kind, Membership, Position, Removal, RosterError, SpaceCursor,
    SpaceMessageWatch, SpaceUpdate, SyncEvent, Unproven, Watch, Writing,
};
use tokio::time::{sleep, timeout};

use super::{Club, Person, in_time, refusal, shows, texts, until_screen};

/// Long enough for gossip and for a session on loopback.
const QUIET: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn an_invite_works_with_only_the_server_online_and_as_often_as_it_says() {
    let club = Club::found().await;
    let general = club.owner.topic("general").await;
    general.publish("welcome").await.unwrap();
    shows(&general, &["welcome"]).await;
    let space = &club.owner.space;
    let once = space.invite(1, None).await.unwrap();
    let brief = space
        .invite(5, Some(Duration::from_millis(1)))
        .await
        .unwrap();
    let closed = space.invite(5, None).await.unwrap();
    space.close_invite(closed.key()).await.unwrap();
    let owner = club.owner.id();
    club.owner.node.shutdown().await;

    let node = club.node("first").await;
    let space = node
        .join_link(&once.to_string().parse().unwrap())
        .await
        .unwrap();
    let first = Person { node, space };
    let screen = shows(&first.topic("general").await, &["welcome"]).await;
    assert_eq!(screen.messages[0].member, Some(owner));
    first
        .node
        .join_link(&once)
        .await
        .expect("a member uses up nothing");

    let late = club.node("late").await;
    let (one, other) = tokio::join!(late.join_link(&once), late.join_link(&once));
    assert_eq!(refusal(one), refusal(other));
    for link in [&once, &brief, &closed] {
        let refused = refusal(late.join_link(link).await);
        assert_matches!(refused, RosterError::LinkClosed(_));
        assert!(late.topics().unwrap().is_empty());
    }
    for ticket in [first.space.ticket(), first.topic("general").await.ticket()] {
        assert!(
            late.join(&ticket.unwrap()).await.is_err(),
            "a ticket is no invite"
        );
    }
    club.close(&[&first.node, &late]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_member_is_told_and_gets_nothing_new() {
    let club = Club::found().await;
    let gone = club.admit("gone").await;
    let stays = club.admit("stays").await;
    let theirs = gone.topic("general").await;
    shows(&theirs, &[]).await;
    let before = theirs.publish("before").await.unwrap();
    let general = club.owner.topic("general").await;
    shows(&general, &["before"]).await;
    let info = theirs.info().await.unwrap();
    assert!(info.may_write && info.writing == Writing::Open);
    let mut overheard = theirs.ephemeral().await.unwrap();

    let refused = refusal(stays.space.remove_member(gone.id()).await);
    assert_matches!(refused, RosterError::NotPermitted(_));
    club.owner.space.remove_member(gone.id()).await.unwrap();
    stays.until_roster(|roster| roster.members.len() == 2).await;
    general.publish("after").await.unwrap();
    general.set(before, "like", "1").await.unwrap();
    general.pass_on(Kind::APPLICATION, "typing").await.unwrap();
    let later = club
        .owner
        .space
        .create_topic(Writing::Open, "later")
        .await
        .unwrap();
    shows(&stays.topic("general").await, &["before", "after"]).await;

    gone.until_roster(|roster| roster.membership == Membership::Removed)
        .await;
    assert!(timeout(QUIET, overheard.next()).await.is_err());
    let screen = until_screen(&theirs, |update| {
        update.status.unproven == Some(Unproven::NoAccess)
    })
    .await;
    assert_eq!(texts(&screen), ["before"]);
    assert_eq!(theirs.info().await.unwrap().entries, 1);
    assert!(gone.node.topic(later.id()).is_err());
    assert!(!theirs.info().await.unwrap().may_write);
    assert!(theirs.publish("still here").await.is_err());
    club.close(&[&gone.node, &stays.node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_topic_goes_to_its_readers_alone() {
    let club = Club::found().await;
    let member = club.admit("member").await;
    let space = &club.owner.space;
    let staff = space
        .create_private_topic(Writing::Open, "staff", &[])
        .await
        .unwrap();
    staff.publish("one").await.unwrap();
    shows(&staff, &["one"]).await;
    member.until_roster(|roster| roster.topics.len() == 2).await;
    // A member can make the ticket of any topic.
    if let Ok(forced) = member.node.join(&staff.ticket().unwrap()).await {
        sleep(QUIET).await;
        assert_eq!(forced.info().await.unwrap().entries, 0);
    }

    space
        .set_reader(staff.id(), member.id(), true)
        .await
        .unwrap();
    let theirs = member.topic("staff").await;
    shows(&theirs, &["one"]).await;
    space.rename_topic(staff.id(), "board").await.unwrap();
    assert_eq!(member.topic("board").await.id(), staff.id());

    space
        .set_reader(staff.id(), member.id(), false)
        .await
        .unwrap();
    staff.publish("two").await.unwrap();
    shows(&staff, &["one", "two"]).await;
    let screen = until_screen(&theirs, |update| {
        update.status.unproven == Some(Unproven::NoAccess)
    })
    .await;
    assert_eq!(texts(&screen), ["one"]);
    club.close(&[&member.node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_follows_a_rename() {
    let club = Club::found().await;
    let member = club.admit("member").await;
    shows(&member.topic("general").await, &[]).await;
    let mut watch = member.space.watch_messages().await.unwrap();
    let general = club.owner.topic("general").await;
    club.owner
        .space
        .rename_topic(general.id(), "square")
        .await
        .unwrap();
    let names = async {
        loop {
            match watch.next().await.unwrap() {
                SpaceUpdate::Event(osier::SpaceEvent::State(state))
                    if state.topics[0].name == "square" =>
                {
                    general.publish("hello").await.unwrap();
                }
                SpaceUpdate::Message(message) => return message.topic.name().to_owned(),
                _ => {}
            }
        }
    };
    assert_eq!(in_time("the new name", names).await, "square");
    club.close(&[&member.node]).await;
}

async fn next_retraction(watch: &mut SpaceMessageWatch) -> osier::EntryHash {
    loop {
        if let SpaceUpdate::Retracted(_, hash) = watch.next().await.expect("the node runs") {
            return hash;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_retracts_any_message_and_streams_say_so() {
    let club = Club::found().await;
    let admin = club.admit("admin").await;
    let general = club.owner.topic("general").await;
    let first = general.publish("first").await.unwrap();
    let second = general.publish("second").await.unwrap();
    let theirs = admin.topic("general").await;
    shows(&theirs, &["first", "second"]).await;
    let mut watch = club.owner.space.watch_messages().await.unwrap();

    let refused = refusal(theirs.retract(first).await);
    assert_matches!(refused, RosterError::NotPermitted(_));
    club.owner.space.set_admin(admin.id(), true).await.unwrap();
    theirs.retract(first).await.unwrap();
    let screen = shows(&general, &["second"]).await;
    assert_eq!(screen.messages[0].removed, Some(Removal::Retracted));
    assert_eq!(
        in_time("the first", next_retraction(&mut watch)).await,
        first
    );

    let saved: SpaceCursor = watch.cursor().to_string().parse().unwrap();
    drop(watch);
    theirs.retract(second).await.unwrap();
    shows(&general, &[]).await;
    let mut watch = club.owner.space.resume_messages(saved).await.unwrap();
    assert_eq!(
        in_time("the second", next_retraction(&mut watch)).await,
        second
    );

    let newcomer = club.admit("newcomer").await;
    assert_eq!(
        shows(&newcomer.topic("general").await, &[])
            .await
            .messages
            .len(),
        2
    );
    club.close(&[&admin.node, &newcomer.node]).await;
}

async fn next_withdrawal(watch: &mut Watch) -> Option<osier::EntryHash> {
    loop {
        if let Event::Sync(SyncEvent::Withdrawn { .. }) = watch.next().await.expect("the node runs")
        {
            return watch.retracted();
        }
    }
}

/// `CLO-9`.
#[tokio::test(flavor = "multi_thread")]
async fn a_topics_stream_reports_an_admins_retraction_and_repeats_it_when_resumed() {
    let club = Club::found().await;
    let member = club.admit("member").await;
    let theirs = member.topic("general").await;
    shows(&theirs, &[]).await;
    let first = theirs.publish("first").await.unwrap();
    let second = theirs.publish("second").await.unwrap();
    let general = club.owner.topic("general").await;
    shows(&general, &["first", "second"]).await;

    let mut watch = theirs.watch(Position::START).await.unwrap();
    general.retract(first).await.unwrap();
    assert_eq!(
        in_time("the first", next_withdrawal(&mut watch)).await,
        Some(first)
    );

    let end = theirs.info().await.unwrap().end;
    let mut resumed = theirs.watch_resumed(end).await.unwrap();
    assert_matches!(resumed.next().await, Some(Event::Sync(SyncEvent::State(_))));
    assert_eq!(
        in_time("its repeat", next_withdrawal(&mut resumed)).await,
        Some(first)
    );

    let mut fresh = theirs.watch(end).await.unwrap();
    general.retract(second).await.unwrap();
    assert_eq!(
        in_time("the second", next_withdrawal(&mut fresh)).await,
        Some(second)
    );
    club.close(&[&member.node]).await;
}

/// `CLO-1`.
#[tokio::test(flavor = "multi_thread")]
async fn a_made_up_ticket_or_link_with_the_id_of_a_held_topic_is_refused() {
    let club = Club::found().await;
    let node = &club.owner.node;
    let open = node.create_topic("open").await.unwrap();
    let general = club.owner.topic("general").await;
    for held in [&open, &general, club.owner.space.control()] {
        let before = held.ticket().unwrap();
        let id = osier_core::RecordHash::first_of(held.id());
        let mut secrets = vec![osier_core::TopicSecret::from_bytes([1; 32])];
        // Every holder of the real ticket has its secret, and could name another space with it.
        if held.id() != club.owner.space.id() {
            secrets.push(before.secret().clone());
        }
        for secret in secrets {
            let ticket = osier::Ticket::closed(id, secret, "made up").unwrap();
            let link = osier::SpaceLink::new(ticket.clone(), id, [2; 32]);
            for error in [
                node.join(&ticket).await.unwrap_err(),
                node.join_space(&ticket).await.unwrap_err(),
                node.join_link(&link).await.unwrap_err(),
            ] {
                assert!(error.to_string().contains("has the id of"), "{error}");
            }
        }
        let after = node.topic(held.id()).unwrap().ticket().unwrap();
        assert_eq!(after.without_addresses(), before.without_addresses());
    }
    club.close(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_link_changes_no_role() {
    let club = Club::found().await;
    let space = &club.owner.space;
    let id = osier_core::RecordHash::first_of(space.id());
    let ticket = osier::Ticket::closed(id, osier_core::TopicSecret::from_bytes([1; 32]), "club");
    let forged = osier::SpaceLink::new(ticket.unwrap(), id, [2; 32]);
    let role = Some("replay".parse().unwrap());
    assert!(
        club.owner
            .node
            .join_link_with(&forged, JoinOptions::of(role, false))
            .await
            .is_err()
    );
    assert_eq!(club.owner.topic("general").await.role(), osier::Role::Peer);
    club.close(&[]).await;
}
