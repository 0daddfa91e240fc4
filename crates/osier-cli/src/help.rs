//! `osier help`, which groups the commands by task. clap has headings only for flags.

use clap::Command;

const TASKS: [(&str, &[&str]); 6] = [
    (
        "Get started",
        &["demo", "run", "status", "dashboard", "help"],
    ),
    (
        "Share topics",
        &["topic", "space", "grant", "revoke", "trust"],
    ),
    (
        "Write and read",
        &[
            "publish", "log", "watch", "value", "retract", "import", "export",
        ],
    ),
    (
        "Run a Nostr relay",
        &["nostr", "moderate", "member", "group"],
    ),
    (
        "Keep the history safe",
        &["backup", "archive", "restore", "check", "compact"],
    ),
    (
        "Set up this machine",
        &["doctor", "reload", "completions", "man"],
    ),
];

/// The template for the help of the program itself.
pub(crate) fn template(mut program: Command) -> String {
    // This adds the command `help`.
    program.build();
    let styles = program.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let names = program.get_subcommands().map(Command::get_name);
    let width = names.map(str::len).max().unwrap_or_default();
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (task, names) in TASKS {
        lines.push(format!("\n{header}{task}:{header:#}"));
        for command in names
            .iter()
            .filter_map(|name| program.find_subcommand(name))
        {
            let name = command.get_name();
            let about = command
                .get_about()
                .map(ToString::to_string)
                .unwrap_or_default();
            lines.push(format!("  {literal}{name:width$}{literal:#}  {about}"));
        }
    }
    lines.push(format!(
        "\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    ));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::args::Cli;

    #[test]
    fn every_command_is_listed_once() {
        let mut program = Cli::command().help_template(template(Cli::command()));
        let help = program.render_help().to_string();
        for command in program.get_subcommands() {
            let start = format!("  {} ", command.get_name());
            let lines = help.lines().filter(|line| line.starts_with(&start));
            assert_eq!(lines.count(), 1, "{start} in {help}");
        }
        assert!(help.contains("--data-dir"), "{help}");
    }
}
