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
