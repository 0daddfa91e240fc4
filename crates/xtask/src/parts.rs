//! The order of the engine's parts, as the tables in `docs/architecture.md` give it.

use std::fs;

use anyhow::Result;

use crate::workspace;

/// Each state machine's module and type. The heading of its table is "part of a" and the module.
const MACHINES: [(&str, &str); 2] = [("topic", "Topic"), ("space", "Space")];

pub(crate) fn check() -> Result<Vec<String>> {
    let page = fs::read_to_string("docs/architecture.md")?;
    let mut findings = Vec::new();
    for (module, machine) in MACHINES {
        let parts = listed_in(&page, module);
        let folder = format!("crates/osier-sync/src/{module}/");
        let files = workspace::files(&[&folder])?;
        for part in &parts {
            if !files.contains(&format!("{folder}{part}.rs")) {
                findings.push(format!(
                    "docs/architecture.md: a {module} has no part {part}"
                ));
            }
        }
        for path in &files {
            let part = path[folder.len()..].split(['/', '.']).next();
            let Some(row) = parts.iter().position(|listed| Some(*listed) == part) else {
                findings.push(format!(
                    "{path}: its part is missing from docs/architecture.md"
                ));
                continue;
            };
            for name in names_from_above(&fs::read_to_string(path)?, machine, &parts[..row]) {
                findings.push(format!("{path}: must not use {name}, which is above it"));
            }
        }
    }
    Ok(findings)
}

/// From the top down.
fn listed_in<'a>(page: &'a str, module: &str) -> Vec<&'a str> {
    let heading = format!("| part of a {module} |");
    let table = page.lines().skip_while(|line| !line.starts_with(&heading));
    let rows = table.take_while(|line| line.starts_with('|'));
    rows.filter_map(|row| row.split('`').nth(1)).collect()
}

/// Another module can only be reached by an import or by a path, so those are all that is looked at.
fn names_from_above<'a>(source: &'a str, machine: &str, above: &[&str]) -> Vec<&'a str> {
    let mut found = Vec::new();
    let mut is_import = false;
    for line in source.lines().filter_map(|line| line.split("//").next()) {
        for path in line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':') {
            is_import |= path == "use" && !line.contains(['"', '<']);
            if !is_import && !path.contains("::") && path != machine {
                continue;
            }
            for name in path.split("::") {
                if name == machine || above.contains(&name) {
                    found.push(name);
                }
                // What follows a type is a variant or a method.
                if name.starts_with(char::is_uppercase) {
                    break;
                }
            }
        }
        is_import &= !line.contains(';');
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_paths_and_the_machine_are_found() {
        for (source, expected) in [
            (
                "use crate::topic::{\n    base::Base,\n    links,\n};",
                "links",
            ),
            ("super::links::retry(base);", "links"),
            ("impl Topic {", "Topic"),
            ("fn f(all: &super::Topic)", "Topic"),
        ] {
            assert_eq!(names_from_above(source, "Topic", &["links"]), [expected]);
        }
    }

    #[test]
    fn comments_variables_and_variants_are_not() {
        let source = "use a::TopicId;\n// Topic links::x\nlet links = Batch::links(Kind::Topic);";
        assert!(names_from_above(source, "Topic", &["links"]).is_empty());
    }
}
