//! The `osier` command: arguments and output. The crate `osier_daemon` runs the node.
//!
//! Commands call the local API of a data directory's node: over HTTP if the node is running, and
//! otherwise in-process, on a node opened offline.
//!
//! | module | purpose |
//! | --- | --- |
//! | `args`, `help` | the command line |
//! | `build_info` | the version and features of this build |
//! | `command` | one file per command |
//! | `client`, `label` | the typed API client, and topic names in its responses |
//! | `output`, `table`, `text`, `progress` | printing |
//! | `exit`, `failure`, `interrupt` | how a command ends |

mod allocator;
mod args;
mod build_info;
mod client;
mod command;
mod exit;
mod failure;
mod help;
mod interrupt;
mod label;
mod output;
mod progress;
mod table;
#[cfg(test)]
mod tests;
mod text;

use std::{
    io,
    process::ExitCode,
    time::{Duration, SystemTime},
};

use clap::{CommandFactory, FromArgMatches};
use osier_daemon::config::{Config, Flags, Layers};
use tracing::{Level, Metadata};
use tracing_subscriber::{filter::filter_fn, layer::SubscriberExt, util::SubscriberInitExt};

use crate::{
    args::{Cli, Command, RunArgs, Task},
    command::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
};

fn main() -> ExitCode {
    allocator::configure();
    let matches = Cli::command().try_get_matches().unwrap_or_else(|_| {
        // Only help and errors need these texts. clap exits with 2 on a usage error, which is `Exit::Usage`.
        help::grouped(Cli::command())
            .long_version(build_info::long_version())
            .after_help(exit::help())
            .get_matches()
    });
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let out = Output::detect(cli.global.json);
    match run(out, cli) {
        Ok(()) => Exit::Ok.into(),
        Err(failure) => {
            out.note(format!("osier: {failure}"));
            failure.exit.into()
        }
    }
}

fn run(out: Output, cli: Cli) -> Result {
    let command = match cli.command {
        Some(Task::Configured(Command::Run(args))) => Command::Run(args.or(cli.run)),
        Some(Task::Configured(command)) => {
            // Not an error: wrapper scripts put the same flags before every command.
            if cli.run != RunArgs::default() {
                out.note(
                    "ignoring --listen flags and --print-config: they apply to `osier run` only",
                );
            }
            command
        }
        Some(Task::Completions { shell }) => return command::completions::run(out, shell),
        Some(Task::Man) => return command::man::run(out),
        None => Command::Run(cli.run),
    };
    let layers = Layers::load(&flags(&cli.global, &command))?;
    for warning in layers.unknown_variables() {
        out.note(format!("osier: {}", Failure::from(warning)));
    }
    let mut config = Config::from_layers(&layers)?;
    // Imported group events stay private only if the relay's key says that groups are on (`GRP-214`).
    if config.relay.groups && imports_events(&command) {
        config = Config::for_node(&out, &layers)?;
    }
    log_to_stderr(out, &command, &config.log, cli.global.verbose);
    // File times lag behind the clock, by up to two seconds on some file systems.
    let started = SystemTime::now() - Duration::from_secs(2);
    let context = Context {
        out,
        config,
        is_default_node: layers.is_default("data_dir"),
        node_file: cli.global.config.filter(|_| cli.global.data_dir.is_none()),
    };
    let ended = dispatch(&context, layers, command);
    osier_fs::hand_to_owner(&context.config.data_dir, started);
    ended.map_err(|failure| {
        let note = context.note_on_commands(&failure.to_string());
        failure.with_note(note)
    })
}

const fn imports_events(command: &Command) -> bool {
    use args::NostrCommand::{Mirror, Pull, Sync};
    matches!(
        command,
        Command::Import(_) | Command::Nostr(Pull(_) | Sync(_) | Mirror(_))
    )
}

fn dispatch(context: &Context, layers: Layers, command: Command) -> Result {
    match command {
        Command::Run(args) if args.print_config => command::print_config::run(context, &layers),
        Command::Run(args) => command::run::run(context, layers, args.until_stdin_closes),
        Command::Reload => command::reload::run(context),
        Command::Member(member) => command::member::run(context, member),
        Command::Group(group) => command::group::run(context, group),
        Command::Demo => command::demo::run(context),
        Command::Topic(topic) => command::topic::run(context, topic),
        Command::Publish(args) => command::publish::run(context, &args),
        Command::Import(args) => command::import::run(context, &args),
        Command::Export { topic } => command::export::run(context, &topic),
        Command::Watch(args) => command::watch::run(context, &args),
        Command::Log(args) => command::log::run(context, &args),
        Command::Retract {
            topic,
            author: Some(author),
            ..
        } => command::message::retract_all(context, &topic, &author),
        Command::Retract { topic, hash, .. } => {
            command::message::retract(context, &topic, &hash.unwrap_or_default())
        }
        Command::Value(value) => command::value::run(context, value),
        Command::Status { topic } => command::status::run(context, topic.as_deref()),
        Command::Trust(trust) => command::trust::run(context, trust),
        Command::Grant(args) => command::trust::grant(context, &args),
        Command::Revoke { topic, node, after } => {
            command::trust::revoke(context, &topic, &node, after.as_deref())
        }
        Command::Space(space) => command::space::run(context, space),
        Command::Nostr(nostr) => command::nostr::run(context, nostr),
        Command::Moderate(moderate) => command::moderate::run(context, moderate),
        Command::Check => command::store::check(context),
        Command::Dashboard => command::dashboard::run(context),
        Command::Doctor => command::doctor::run(context),
        Command::Backup { file } => command::store::backup(context, &file),
        Command::Archive(args) => command::archive::run(context, &args),
        Command::Restore { file, key, replace } => {
            command::store::restore(context, &file, key.as_deref(), replace)
        }
        Command::Compact => command::store::compact(context),
    }
}

/// Collects the flags that override settings.
fn flags(global: &args::Global, command: &Command) -> Flags {
    let mut values = Vec::new();
    if let Some(dir) = &global.data_dir {
        values.push(("data_dir", dir.display().to_string()));
    }
    if let Command::Run(run) = command {
        values.extend(run.listen_p2p.map(|at| ("listen_p2p", at.to_string())));
        values.extend(run.listen_api.map(|at| ("listen_api", at.to_string())));
        values.extend(run.listen_relay.clone().map(|at| ("listen_relay", at)));
    }
    Flags {
        file: global.config.clone(),
        values,
    }
}

fn log_to_stderr(out: Output, command: &Command, setting: &str, verbose: u8) {
    let level = match verbose {
        0 if matches!(command, Command::Run(_)) => setting,
        // Other commands write without a network, so gossip has nobody to reach.
        0 => &format!("{setting},osier_runtime::gossip=error"),
        1 => "info",
        _ => "debug",
    };
    let filter = osier_daemon::config::log_filter(level).expect("the settings have been checked");
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        // Reporting a failed write would panic, as when the program that read the log has ended.
        .log_internal_errors(false)
        .with_ansi(out.shows_progress() && !output::no_colour())
        .finish()
        .with(filter_fn(|metadata| !is_false_alarm(metadata)))
        .init();
}

/// During a normal shutdown, iroh may log an error because its transport for relays has closed.
/// That module has no other error, and a directive would silence its submodules too.
fn is_false_alarm(metadata: &Metadata<'_>) -> bool {
    metadata.target() == "iroh::socket::transports::relay" && *metadata.level() == Level::ERROR
}
