//! Errors have typed causes, and name no command.

use osier::{Error, ErrorKind, Osier, Rank, Role, Ticket};

#[track_caller]
fn assert_kind(error: &Error, kind: ErrorKind) {
    assert_eq!(error.kind(), kind, "{error}");
    let text = format!("{error} {}", error.hint());
    assert!(!text.contains("`osier "), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn common_mistakes_have_their_own_kinds() {
    let dir = tempfile::tempdir().unwrap();
    let builder = || Osier::builder().data_dir(dir.path()).isolated();
    let node = builder().open().await.unwrap();
    assert_kind(&builder().open().await.unwrap_err(), ErrorKind::Locked);

    let ticket = Ticket::public("lobby").unwrap();
    let unknown = node.topic(ticket.topic()).unwrap_err();
    assert_kind(&unknown, ErrorKind::NotFound);

    let topic = node.join(&ticket).await.unwrap();
    let grant = topic.grant(node.id(), Rank::new(1), Role::Peer).await;
    assert_kind(&grant.unwrap_err(), ErrorKind::NotPermitted);

    let too_large = topic.publish(vec![0; 2 << 20]).await;
    assert_kind(&too_large.unwrap_err(), ErrorKind::InvalidInput);

    node.shutdown().await;
    let too_late = topic.publish("hello").await;
    assert_kind(&too_late.unwrap_err(), ErrorKind::Stopped);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistyped_id_of_a_connected_node_is_refused_with_the_right_one() {
    let dir = tempfile::tempdir().unwrap();
    let open = |name| Osier::builder().data_dir(dir.path().join(name)).open();
    let (owner, member) = (open("owner").await.unwrap(), open("member").await.unwrap());
    let topic = owner.create_topic("news").await.unwrap();
    let joined = member.join(&topic.ticket().unwrap()).await.unwrap();
    joined.replay(drop).await.unwrap();

    let mut bytes = *member.id().as_bytes();
    bytes[31] ^= 1;
    let mistyped = osier::NodeId::from_bytes(bytes);
    let granted = topic.grant(mistyped, Rank::DEFAULT, Role::Archive).await;
    let trusted = topic.trust(mistyped, Rank::DEFAULT, Role::Archive).await;
    for error in [granted.unwrap_err(), trusted.unwrap_err()] {
        assert_kind(&error, ErrorKind::InvalidInput);
        assert!(error.to_string().contains(&member.id().to_string()));
    }
    assert!(!topic.is_granted(mistyped).unwrap());
    topic.grant_writer(member.id()).await.unwrap();
    member.shutdown().await;
    owner.shutdown().await;
}
