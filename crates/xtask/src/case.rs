//! Cases: known faults of other software, each with a test here.
//!
//! A row `| AB-01 |` in `specs/cases.md` requires a test called `case_ab_01_...`.

use std::collections::BTreeSet;

use crate::spec::{Source, prefix, scan};

pub(crate) fn check(lists: &[Source], code: &[Source]) -> Vec<String> {
    let tests = scan(code, tested_id);
    let mut findings = Vec::new();
    let mut listed = BTreeSet::new();
    for (at, id) in scan(lists, listed_id) {
        if !tests.iter().any(|(_, tested)| tested == id) {
            let name = id.to_lowercase().replace('-', "_");
            findings.push(format!("{at}: no test is called case_{name}_..."));
        }
        if !listed.insert(id) {
            findings.push(format!("{at}: {id} is listed twice"));
        }
    }
    if listed.is_empty() {
        findings.push("specs/cases.md: no cases found".to_owned());
    }
    let areas: BTreeSet<_> = listed.iter().map(|id| prefix(id)).collect();
    for (at, id) in &tests {
        if areas.contains(&prefix(id)) && !listed.contains(id.as_str()) {
            findings.push(format!("{at}: specs/cases.md does not list {id}"));
        }
    }
    findings
}

fn listed_id(line: &str) -> Option<&str> {
    let (id, _) = line.strip_prefix("| ")?.split_once(" |")?;
    (prefix(id)?.len() == 2).then_some(id)
}

fn tested_id(line: &str) -> Option<String> {
    let mut words = line.split_once("fn case_")?.1.split('_');
    Some(format!("{}-{}", words.next()?, words.next()?).to_uppercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(list: &str, code: &str) -> Vec<String> {
        check(&[Source::new("a.md", list)], &[Source::new("a.rs", code)])
    }

    #[test]
    fn a_case_with_a_test_passes() {
        let code = "async fn case_zz_01_a() {}\nfn case_is_ignored() {}";
        assert!(findings("| id | x |\n| ZZ-01 | a |", code).is_empty());
    }

    #[test]
    fn an_untested_case_and_an_unlisted_test_fail() {
        assert_eq!(
            findings("| ZZ-01 | a |", "// ZZ-01\nfn case_zz_02_b() {}"),
            [
                "a.md:1: no test is called case_zz_01_...",
                "a.rs:2: specs/cases.md does not list ZZ-02"
            ]
        );
    }

    #[test]
    fn a_case_listed_twice_fails() {
        assert_eq!(
            findings("| ZZ-01 | a |\n| ZZ-01 | b |", "fn case_zz_01_a() {}"),
            ["a.md:2: ZZ-01 is listed twice"]
        );
    }

    #[test]
    fn an_empty_list_fails() {
        assert_eq!(findings("", ""), ["specs/cases.md: no cases found"]);
    }
}
