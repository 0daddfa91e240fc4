//! `osier demo`.

use crate::support::{node::Folder, ok};

#[test]
fn the_demo_explains_its_wait_and_completes_only_with_the_archive() {
    let output = ok(&Folder::new().path(), &["demo"]);
    let (_, joined) = output.split_once("joins through the replay node").unwrap();
    let (alone, with_archive) = joined.split_once("the archive comes back").unwrap();
    assert!(alone.matches(" s: ").count() >= 2, "{output}");
    assert!(alone.contains("\nnot complete: a replay node"), "{output}");
    assert!(
        with_archive.contains("\ncomplete: 1000 of 1000"),
        "{output}"
    );
}
