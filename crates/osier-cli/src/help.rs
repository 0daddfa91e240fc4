//! `osier help` and `osier help space`, which group the commands by task. clap has headings only for flags.

use clap::Command;

type Tasks = [(&'static str, &'static [&'static str])];

const TASKS: &Tasks = &[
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

const SPACE_TASKS: &Tasks = &[
    (
        "Any space",
        &[
            "new", "preview", "join", "ls", "show", "watch", "ticket", "leave", "help",
        ],
    ),
    (
        "Topics",
        &["topic", "add", "rename", "reader", "rm", "share-grants"],
    ),
    (
        "Members of a closed space",
        &[
            "members",
            "invite",
            "close-invite",
            "remove-member",
            "role",
            "hand-over",
        ],
    ),
    (
        "Your devices",
        &[
            "device-link",
            "remove-device",
            "keep-devices",
            "recovery-link",
            "quit",
        ],
    ),
    (
        "Hosting the spaces of others",
        &["server-token", "tokens", "limit-token", "withdraw-token"],
    ),
    (
        "A closed space's servers",
        &["add-archive", "remove-archive", "move", "upgrade"],
    ),
    (
        "After a server was lost",
        &["replace-server", "settle", "accept-losses", "dismiss-loss"],
    ),
];

pub(crate) fn grouped(program: Command) -> Command {
    let with_tasks = |command: Command, tasks| {
        let template = template(command.clone(), tasks);
        command.help_template(template)
    };
    with_tasks(program, TASKS).mut_subcommand("space", |space| with_tasks(space, SPACE_TASKS))
}

fn template(mut program: Command, tasks: &Tasks) -> String {
    // This adds the command `help`.
    program.build();
    let styles = program.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let names = program.get_subcommands().map(Command::get_name);
    let width = names.map(str::len).max().unwrap_or_default();
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (task, names) in tasks {
        lines.push(format!("\n{header}{task}:{header:#}"));
        for command in names
            .iter()
            .filter_map(|name| program.find_subcommand(name))
        {
            let name = command.get_name();
            let about = command.get_about().map_or_default(ToString::to_string);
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
        let mut program = grouped(Cli::command());
        program.build();
        let space = program.find_subcommand("space").unwrap().clone();
        for mut parent in [program, space] {
            let help = parent.render_help().to_string();
            for command in parent.get_subcommands() {
                let start = format!("  {} ", command.get_name());
                let lines = help.lines().filter(|line| line.starts_with(&start));
                assert_eq!(lines.count(), 1, "{start} in {help}");
            }
            assert!(
                help.contains("--data-dir") && !help.contains("Commands:"),
                "{help}"
            );
        }
    }
}
