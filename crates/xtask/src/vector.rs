//! Golden vectors. Tests with `vector` in their name compare the code with the files in
//! `specs/vectors`; with `OSIER_BLESS=1` they write the files instead.

use anyhow::{Context, Result};

use crate::{spec::Source, test, workspace::Workspace};

pub(crate) fn run(workspace: &Workspace, check: bool) -> Result<()> {
    let tests = test::nextest(workspace, "test(vector) - package(osier-tests)")?;
    if check {
        tests
            .run()
            .context("if the change is intended, run `cargo xtask vectors`")
    } else {
        tests.env("OSIER_BLESS", "1").run()
    }
}

/// Finds vector files that no code names, which would go stale unnoticed.
pub(crate) fn unread(paths: &[String], code: &[Source]) -> Vec<String> {
    let unread = paths.iter().filter(|path| {
        let name = path.rsplit('/').next().unwrap_or(path);
        !code.iter().any(|file| file.text.contains(name))
    });
    unread
        .map(|path| format!("{path}: no test reads it"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unread_vector_fails() {
        let paths = ["v/a.json", "v/b.json"].map(String::from);
        let code = [Source::new("a.rs", "read(\"a.json\")")];
        assert_eq!(unread(&paths, &code), ["v/b.json: no test reads it"]);
    }
}
