//! Rule ids: each is defined once in `specs/` and cited by code or a test.
//!
//! A definition starts its line with the id in bold, such as `**ABC-1**`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use anyhow::{Context, Result};

use crate::{case, report, vector, workspace};

/// Pathspecs of the files that cite rules. The ids in xtask are only examples.
const CODE: &[&str] = &["*.rs", "*.js", "*.py", "*.html", ":!crates/xtask"];

pub(crate) fn run() -> Result<()> {
    let code = read(CODE)?;
    // The README explains the notation with example ids.
    let specs = read(&["specs/*.md", ":!specs/README.md"])?;
    let vectors = workspace::files(&["specs/vectors", ":!*.md"])?;
    let mut findings = check(&specs, &code);
    findings.extend(case::check(&read(&["specs/cases.md"])?, &code));
    findings.extend(vector::unread(&vectors, &code));
    report::findings(&findings).inspect(|()| println!("spec ok"))
}

fn check(specs: &[Source], code: &[Source]) -> Vec<String> {
    let mut findings = Vec::new();
    let cited: BTreeSet<_> = code.iter().flat_map(|file| ids(&file.text)).collect();
    let mut defined = BTreeMap::new();
    for (at, id) in scan(specs, definition) {
        if !cited.contains(id) {
            findings.push(format!("{at}: no code or test cites {id}"));
        }
        if let Some(earlier) = defined.insert(id, at.clone()) {
            findings.push(format!("{at}: {id} is already defined at {earlier}"));
        }
    }
    if defined.is_empty() {
        findings.push("specs: no rules found".to_owned());
    }
    // Unknown prefixes are not rules: NIP-01, SHA-256.
    let prefixes: BTreeSet<_> = defined.keys().map(|id| prefix(id)).collect();
    for (at, id) in scan(specs, ids).into_iter().chain(scan(code, ids)) {
        if prefixes.contains(&prefix(id)) && !defined.contains_key(id) {
            findings.push(format!("{at}: no spec defines {id}"));
        }
    }
    findings
}

fn definition(line: &str) -> Option<&str> {
    let (id, _) = line.strip_prefix("**")?.split_once("**")?;
    prefix(id).map(|_| id)
}

fn ids(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_')
        .filter(|word| prefix(word).is_some())
}

/// Returns `ABC` for `ABC-1`, and `None` for a word that is not an id.
pub(crate) fn prefix(word: &str) -> Option<&str> {
    let (prefix, number) = word.split_once('-')?;
    let capitals = prefix.starts_with(char::is_uppercase)
        && prefix
            .bytes()
            .all(|c| c.is_ascii_uppercase() || c.is_ascii_digit());
    (capitals && number.parse::<u32>().is_ok()).then_some(prefix)
}

#[derive(Debug)]
pub(crate) struct Source {
    path: String,
    pub(crate) text: String,
}

fn read(pathspecs: &[&str]) -> Result<Vec<Source>> {
    let read = |path| {
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
        Ok(Source { path, text })
    };
    workspace::files(pathspecs)?.into_iter().map(read).collect()
}

/// Applies `find` to every line, and pairs each match with its `path:line`.
pub(crate) fn scan<'a, I: IntoIterator>(
    files: &'a [Source],
    find: impl Fn(&'a str) -> I,
) -> Vec<(String, I::Item)> {
    let mut matches = Vec::new();
    for Source { path, text } in files {
        for (number, line) in (1..).zip(text.lines()) {
            let found = find(line).into_iter();
            matches.extend(found.map(|item| (format!("{path}:{number}"), item)));
        }
    }
    matches
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Source {
        pub(crate) fn new(path: &str, text: &str) -> Self {
            Self {
                path: path.into(),
                text: text.into(),
            }
        }
    }

    fn findings(spec: &str, code: &str) -> Vec<String> {
        check(&[Source::new("a.md", spec)], &[Source::new("a.rs", code)])
    }

    #[test]
    fn an_id_is_a_whole_word() {
        let found: Vec<_> = ids("(ZZZ-1), ZZZ-12: xZZZ-3 ZZZ-4a A-ZZZ-5 ZZZ- -6").collect();
        assert_eq!(found, ["ZZZ-1", "ZZZ-12"]);
    }

    #[test]
    fn a_cited_rule_passes() {
        assert!(findings("**ZZZ-1** a\nsee **ZZZ-1**\n**Note** b", "// ZZZ-1, NIP-01").is_empty());
    }

    #[test]
    fn an_uncited_rule_fails() {
        assert_eq!(
            findings("intro\n**ZZZ-1** a", ""),
            ["a.md:2: no code or test cites ZZZ-1"]
        );
    }

    #[test]
    fn an_undefined_rule_fails() {
        assert_eq!(
            findings("**ZZZ-1** see ZZZ-3", "// ZZZ-1\n// ZZZ-2"),
            [
                "a.md:1: no spec defines ZZZ-3",
                "a.rs:2: no spec defines ZZZ-2"
            ]
        );
    }

    #[test]
    fn a_rule_defined_twice_fails() {
        assert_eq!(
            findings("**ZZZ-1** a\n**ZZZ-1** b", "// ZZZ-1"),
            ["a.md:2: ZZZ-1 is already defined at a.md:1"]
        );
    }

    #[test]
    fn specs_without_rules_fail() {
        assert_eq!(findings("ZZZ-1: a", "// ZZZ-1"), ["specs: no rules found"]);
    }
}
