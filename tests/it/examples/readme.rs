//! The README's program does what the README says.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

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
fn the_example_gets_the_entry_and_the_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let mut example = Command::new(binary().with_file_name("examples").join("hello"))
        .current_dir(&folder)
        .stdout(Stdio::piped())
        .spawn()
        .expect("the example starts; `cargo build --examples` builds it");
    let mut has_entry = false;
    let mut has_verdict = false;
    for line in BufReader::new(example.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        has_entry |= line == r#"Some(b"hello")"#;
        // If the sync ends before the watch begins, the first state has the verdict.
        has_verdict |= line == "Complete" || line == "Synced";
        if has_entry && has_verdict {
            break;
        }
    }
    example.kill().unwrap();
    example.wait().unwrap();
    assert!(has_entry && has_verdict);
}
