//! The README's program does what the README says.

use std::process::Command;

use crate::support::binary;

const README: &str = include_str!("../../../README.md");
const EXAMPLE: &str = include_str!("../../../crates/osier/examples/hello.rs");

#[test]
fn the_readmes_program_is_the_example() {
    let (_, program) = README.split_once("```rust\n").unwrap();
    let (program, _) = program.split_once("```").unwrap();
    assert!(EXAMPLE.ends_with(program));
}

#[test]
fn the_example_prints_the_message_and_the_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new(binary().with_file_name("examples").join("hello"))
        .current_dir(&folder)
        .output()
        .expect("the example starts; `cargo build --examples` builds it");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(output.stdout, b"hello\nproven: no message is missing\n");
}
