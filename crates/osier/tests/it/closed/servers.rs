//! A space outlives its server and its owner's device.

use std::{assert_matches, time::Duration};

use osier::{MemberRole, RosterError, Writing};
use tokio::time::sleep;

use super::{Club, Person, in_time, refusal, shows, token_of};

#[tokio::test(flavor = "multi_thread")]
async fn nothing_changes_while_the_server_is_away_and_all_goes_on_after_its_restart() {
    let mut club = Club::found().await;
    let member = club.admit("member").await;
    let general = club.owner.topic("general").await;
    shows(&general, &[]).await;
    club.server.shutdown().await;

    let refused = refusal(club.owner.space.remove_member(member.id()).await);
    assert_matches!(
        refused,
        RosterError::SequencerUnreachable(_) | RosterError::Unanswered
    );
    general.publish("meanwhile").await.unwrap();

    club.server = club.node("server").await;
    shows(&member.topic("general").await, &["meanwhile"]).await;
    club.owner
        .space
        .create_topic(Writing::Open, "later")
        .await
        .unwrap();
    member.topic("later").await;
    club.close(&[&member.node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_admits_as_many_spaces_as_it_says() {
    let club = Club::found().await;
    let token = token_of(&club.server);
    let owner = &club.owner.node;
    owner
        .create_closed_space("second", Some(&token))
        .await
        .unwrap();
    assert!(
        owner
            .create_closed_space("third", Some(&token))
            .await
            .is_err()
    );
    assert_eq!(owner.spaces().unwrap().len(), 2);
    assert_eq!(club.server.spaces().unwrap().len(), 2);
    club.close(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_space_moves_and_is_handed_over() {
    let club = Club::found().await;
    let heir = club.admit("heir").await;
    let general = club.owner.topic("general").await;
    general.publish("old").await.unwrap();
    shows(&general, &["old"]).await;
    let next = club.node("next").await;
    club.owner
        .space
        .move_to(&token_of(&next), None)
        .await
        .unwrap();
    heir.until_roster(|roster| roster.sequencer == next.id())
        .await;
    let former = club.server.space(heir.space.id()).unwrap();
    let unproven = async {
        while former.completion().await.unwrap().is_complete() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    in_time("the end of the former server's claim", unproven).await;
    club.server.shutdown().await;

    club.owner.space.hand_over(heir.id(), None).await.unwrap();
    let is_owner =
        |member: &osier::Member| member.role == MemberRole::Owner && member.id == heir.id();
    heir.until_roster(|roster| roster.members.iter().any(is_owner))
        .await;
    let newcomer = club.admit("newcomer").await;
    shows(&newcomer.topic("general").await, &["old"]).await;
    club.close(&[&heir.node, &newcomer.node, &next]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recovery_link_and_a_second_archive_outlive_the_server_and_the_owners_device() {
    let club = Club::found().await;
    let member = club.admit("member").await;
    let recovery = club
        .owner
        .space
        .recovery_link()
        .unwrap()
        .expect("it has made it");
    let spare = club.node("spare").await;
    let token = token_of(&spare);
    club.owner.space.add_archive(&token).await.unwrap();
    let general = member.topic("general").await;
    shows(&general, &[]).await;
    general.publish("old").await.unwrap();
    shows(&general, &["old"]).await;
    member
        .until_roster(|roster| roster.archives.len() == 2)
        .await;
    let owner = club.owner.id();
    club.server.shutdown().await;
    club.owner.node.shutdown().await;

    let node = club.node("new").await;
    let space = node.replace_server(&recovery, &token).await.unwrap();
    let returned = Person { node, space };
    assert_eq!(returned.id(), owner);
    let theirs = returned.topic("general").await;
    shows(&theirs, &["old"]).await;
    theirs.publish("new").await.unwrap();
    shows(&general, &["old", "new"]).await;
    club.close(&[&member.node, &returned.node, &spare]).await;
}
