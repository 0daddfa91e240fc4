//! The command line. Doc comments are the help text, and scripts rely on the names.

mod archive;
mod closed;
mod group;
mod member;
mod moderate;
mod nostr;
mod space;
mod topic;
mod value;

use std::{net::SocketAddr, path::PathBuf};

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;

pub(crate) use self::{
    archive::ArchiveArgs,
    closed::ClosedCommand,
    group::GroupCommand,
    member::MemberCommand,
    moderate::{ActionArgs, ModerateCommand},
    nostr::{CountArgs, MirrorArgs, NostrCommand},
    space::{GrantArgs, SpaceCommand},
    topic::{TopicCommand, TrustCommand},
    value::{ValueCommand, ValueListArgs, ValuePlace},
};

/// A peer-to-peer node that keeps a topic's signed history and says truthfully when it has all.
#[derive(Debug, Parser)]
#[command(
    name = "osier",
    version,
    propagate_version = true,
    max_term_width = 100
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Option<Task>,
    /// Flags of `run`, which is the command when none is given.
    #[command(flatten)]
    pub(crate) run: RunArgs,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Global {
    /// Directory for the node's key, store and token [default: ~/.local/share/osier, on Windows
    /// %LOCALAPPDATA%\osier]
    #[arg(long, global = true, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Settings file [default: osier.toml in the current directory, if there]
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Print JSON; streams print one value per line
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Log more to standard error; twice for everything
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub(crate) verbose: u8,
}

#[derive(Debug, Clone, Default, PartialEq, Args)]
pub(crate) struct RunArgs {
    /// Address for other nodes; port 0 reuses the last port if it is free
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) listen_p2p: Option<SocketAddr>,
    /// Address of the local HTTP API; port 0 takes any free one
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) listen_api: Option<SocketAddr>,
    /// Address for Nostr clients; port 0 takes any free one, `off` means no relay
    #[arg(long, value_name = "ADDR:PORT", value_parser = relay_address)]
    pub(crate) listen_relay: Option<String>,
    /// Print the effective settings with the origin of each, and stop
    #[arg(long)]
    pub(crate) print_config: bool,
    /// Stop when standard input closes, so that the node ends with the program that started it
    #[arg(long)]
    pub(crate) until_stdin_closes: bool,
}

impl RunArgs {
    /// Fills in the flags that were given before `run`.
    pub(crate) fn or(self, earlier: Self) -> Self {
        Self {
            listen_p2p: self.listen_p2p.or(earlier.listen_p2p),
            listen_api: self.listen_api.or(earlier.listen_api),
            listen_relay: self.listen_relay.or(earlier.listen_relay),
            print_config: self.print_config || earlier.print_config,
            until_stdin_closes: self.until_stdin_closes || earlier.until_stdin_closes,
        }
    }
}

/// Maps `off` to the empty string.
fn relay_address(text: &str) -> Result<String, String> {
    if text == "off" || text.is_empty() {
        return Ok(String::new());
    }
    let address: Result<SocketAddr, _> = text.parse();
    address
        .map(|address| address.to_string())
        .map_err(|_| "expected an address such as 127.0.0.1:7777, or off".to_owned())
}

#[derive(Debug, Subcommand)]
pub(crate) enum Task {
    #[command(flatten)]
    Configured(Command),
    /// Print a completion script for a shell
    Completions {
        /// Which shell
        shell: Shell,
    },
    /// Print the manual page
    Man,
}

/// Commands that load the settings.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start the node and run until Ctrl-C (the command when none is given)
    Run(RunArgs),
    /// Watch an archive, a replay node and a joiner sync on this machine
    Demo,
    /// Create, join and inspect topics
    #[command(subcommand)]
    Topic(TopicCommand),
    /// Publish text, a file or standard input to a topic
    Publish(PublishArgs),
    /// Store the Nostr events of a file, or its lines of text
    ///
    /// Finds and verifies events in JSON lines, arrays, relay logs and backups, in UTF-8 or UTF-16,
    /// optionally compressed with gzip or zstd. Other text needs --keep-text or --plain.
    Import(ImportArgs),
    /// Write a topic's items to standard output, one per line, without deleted events
    Export {
        /// Topic: name, id or id prefix
        topic: String,
    },
    /// Follow a topic's entries and sync events, as an application sees them
    Watch(WatchArgs),
    /// Read history
    Log(LogArgs),
    /// Remove a message's content on every node; for its author, the owner or an admin
    Retract {
        /// Topic: name, id or id prefix
        topic: String,
        /// The hash of a message or a value, which `osier log --tail` or `osier value list` prints
        #[arg(required_unless_present = "author")]
        hash: Option<String>,
        /// Instead of a hash: retract all messages and values of this node; `me` for those of all your devices
        #[arg(long, value_name = "NODE", conflicts_with = "hash")]
        author: Option<String>,
    },
    /// Set and read values, such as edits, reactions and profiles
    #[command(subcommand)]
    Value(ValueCommand),
    /// Show topics, providers and how complete history is
    Status {
        /// Topic: name, id or id prefix; all when left out
        topic: Option<String>,
    },
    /// Manage this node's trust list
    #[command(subcommand)]
    Trust(TrustCommand),
    /// Exchange events with Nostr relays
    #[command(subcommand)]
    Nostr(NostrCommand),
    /// Remove events from the relay, ban keys, kinds and addresses, and review reports
    #[command(subcommand)]
    Moderate(ModerateCommand),
    /// Let a node write, and make every member trust it, in a topic or space of this node
    Grant(GrantArgs),
    /// Revoke a grant on every member; the node can still read
    Revoke {
        /// Topic or space of this node: name, id or id prefix
        topic: String,
        /// Node id, 64 hex digits
        node: String,
        /// In a granted topic: hash of the node's last valid entry, or `none`. Later entries are
        /// set aside everywhere, and `none` erases all. An entry that is set aside counts again [default: the last one stored here]
        #[arg(long, value_name = "HASH")]
        after: Option<String>,
    },
    /// Manage spaces: groups of topics that are joined together
    #[command(subcommand)]
    Space(SpaceCommand),
    /// Verify the whole store: every signature, every derived table
    Check,
    /// Print a link that opens the running node's dashboard, once
    Dashboard,
    /// Check this machine for common problems
    Doctor,
    /// Copy the store to a new file; the copy is a store itself
    Backup {
        /// Destination; must not exist
        file: PathBuf,
    },
    /// Keep a topic's history in object storage, or verify it there
    Archive(Box<ArchiveArgs>),
    /// Restore a node from a backup or a bucket; the node must not be running
    Restore {
        /// A file that `osier backup` wrote, or the URL that `osier archive` was given
        file: PathBuf,
        /// For a bucket: a copy of the node's key file [default: the data directory's]
        #[arg(long, value_name = "FILE")]
        key: Option<PathBuf>,
        /// Replace an existing store, which is kept beside the new one
        #[arg(long)]
        replace: bool,
    },
    /// Give free pages of the store back to the file system; the node must not be running
    Compact,
    /// Apply changed settings to the running node, and name those that need a restart
    Reload,
    /// Manage the Nostr relay's members (NIP-43); for a space's, see `space`
    #[command(subcommand)]
    Member(MemberCommand),
    /// Show or move the node that decides changes to the relay's groups (NIP-29)
    #[command(subcommand)]
    Group(GroupCommand),
}

#[derive(Debug, Args)]
pub(crate) struct PublishArgs {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// A file if one has this name, otherwise the text itself; `-` or nothing reads standard input
    #[arg(value_name = "TEXT|FILE")]
    pub(crate) input: Option<PathBuf>,
    /// Publish this text, even if it looks like a file name
    #[arg(long, conflicts_with = "input", allow_hyphen_values = true)]
    pub(crate) text: Option<String>,
    /// Keep the exact bytes: a final newline in piped text stays, and Nostr events are plain data
    #[arg(long)]
    pub(crate) raw: bool,
    /// Publish each line as an entry
    #[arg(long)]
    pub(crate) lines: bool,
    /// Write even if the node is recovering lost entries, which may fork its chain for good
    #[arg(long)]
    pub(crate) force: bool,
    /// Publish it as a reply to this message, given by its hash or mark
    #[arg(long, value_name = "HASH", conflicts_with = "lines")]
    pub(crate) reply_to: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// The file to read, or - for standard input
    #[arg(required_unless_present = "give_up")]
    pub(crate) file: Option<PathBuf>,
    /// Accept that an interrupted import stays partial; `osier status` shows its id
    #[arg(long, value_name = "ID", conflicts_with_all = ["file", "plain", "keep_text", "restart"])]
    pub(crate) give_up: Option<String>,
    /// Store every line as a text entry, without looking for Nostr events
    #[arg(long)]
    pub(crate) plain: bool,
    /// Store events as events, and every other line as a text entry
    #[arg(long, conflicts_with = "plain")]
    pub(crate) keep_text: bool,
    /// Begin at the first line even if an earlier import of this file was stopped
    #[arg(long)]
    pub(crate) restart: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// Where to begin: `start`, `now`, or a position that an earlier watch printed
    #[arg(long, value_name = "POS", default_value = "start")]
    pub(crate) from: String,
    /// End when history is complete (exit 0), or synced from a floor, failed or diverged (exit 6)
    #[arg(long)]
    pub(crate) until_synced: bool,
}

#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    /// Topic: name, id or id prefix
    pub(crate) topic: String,
    /// In which order [default: causal; arrival with --after or --follow]
    #[arg(long, value_enum)]
    pub(crate) order: Option<LogOrder>,
    /// Begin after this position of an entry, in order of arrival
    #[arg(long, value_name = "POS")]
    pub(crate) after: Option<String>,
    /// Print at most this many entries
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u64>,
    /// Keep printing new entries; needs a running node
    #[arg(long)]
    pub(crate) follow: bool,
    /// Print only the newest N messages, by time; a running node fetches them if it lacks them
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..10_000))]
    #[arg(conflicts_with_all = ["order", "after", "limit", "follow"])]
    pub(crate) tail: Option<u32>,
    /// Like --tail, for the messages before this one, given by its hash or mark [default N: 50]
    #[arg(long, value_name = "HASH", conflicts_with_all = ["order", "after", "limit", "follow"])]
    pub(crate) before: Option<String>,
    /// Like --tail, for only the replies to this message, given by its hash or mark [default N: 50]
    #[arg(long, value_name = "HASH", conflicts_with_all = ["order", "after", "limit", "follow"])]
    pub(crate) thread: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogOrder {
    /// Each entry after its dependencies
    Causal,
    /// By the authors' clocks
    Time,
    /// By arrival at this node
    Arrival,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Cli {
        Cli::try_parse_from(line.split(' ')).unwrap()
    }

    #[test]
    fn the_command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn run_is_the_command_when_none_is_given() {
        let cli = parse("osier --listen-api 127.0.0.1:0 --data-dir d");
        assert!(cli.command.is_none());
        assert_eq!(cli.run.listen_api, Some("127.0.0.1:0".parse().unwrap()));
        assert_eq!(cli.global.data_dir, Some("d".into()));
    }

    #[test]
    fn global_flags_stand_before_and_after_the_command() {
        for line in ["osier --json watch lobby", "osier watch lobby --json"] {
            assert!(parse(line).global.json, "{line}");
        }
    }

    #[test]
    fn trust_takes_rank_and_role() {
        let cli = parse("osier trust add lobby abcd --rank 2 --role replay");
        let Some(Task::Configured(Command::Trust(TrustCommand::Add { rank, role, .. }))) =
            cli.command
        else {
            panic!("not trust add");
        };
        assert_eq!((rank, role.as_str()), (2, "replay"));
    }

    #[test]
    fn an_address_without_a_port_is_refused_by_name() {
        let error = Cli::try_parse_from(["osier", "run", "--listen-p2p", "127.0.0.1"]);
        assert!(error.unwrap_err().to_string().contains("--listen-p2p"));
    }
}
