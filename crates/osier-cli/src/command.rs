//! The commands, and the context that they share.

pub(crate) mod archive;
mod closed;
pub(crate) mod completions;
pub(crate) mod dashboard;
pub(crate) mod declare_complete;
pub(crate) mod demo;
pub(crate) mod doctor;
pub(crate) mod export;
pub(crate) mod group;
pub(crate) mod import;
pub(crate) mod log;
pub(crate) mod man;
pub(crate) mod member;
pub(crate) mod message;
pub(crate) mod moderate;
pub(crate) mod nostr;
mod pending;
pub(crate) mod print_config;
pub(crate) mod publish;
pub(crate) mod reload;
pub(crate) mod run;
pub(crate) mod space;
pub(crate) mod status;
pub(crate) mod store;
pub(crate) mod topic;
pub(crate) mod trust;
pub(crate) mod value;
pub(crate) mod watch;

use std::{path::PathBuf, time::Duration};

use osier::Home;
use osier_daemon::{StoreWait, config::Config};
use tokio::runtime::{Builder, Runtime};

use crate::{
    client::{Client, EmbeddedNode, RemoteNode},
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
};

#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) out: Output,
    pub(crate) config: Config,
    /// Whether a command without options reaches the same data directory.
    pub(crate) is_default_node: bool,
    /// The settings file that was named in place of a data directory.
    pub(crate) node_file: Option<PathBuf>,
}

impl Context {
    fn home(&self) -> Home {
        Home::at(&self.config.data_dir)
    }

    /// Connects to the running node, or else opens its store in this process.
    fn connect(&self) -> Result<Client> {
        let home = self.home();
        if !home.is_initialised() && !home.store_path().exists() {
            return Err(self.no_node("there is no node in"));
        }
        self.connect_or_create()
    }

    /// Like `connect`, but initialises an empty data directory.
    fn connect_or_create(&self) -> Result<Client> {
        let wait = StoreWait::begin();
        loop {
            if let Some(node) = RemoteNode::find(&self.home())? {
                return Ok(Client::Remote(node));
            }
            if let Some(node) = EmbeddedNode::open(self, wait)? {
                return Ok(Client::Embedded(node));
            }
        }
    }

    fn connect_running(&self) -> Result<Client> {
        let node = RemoteNode::find(&self.home())?.map(Client::Remote);
        node.ok_or_else(|| self.no_node("no node is running on"))
    }

    fn no_node(&self, problem: &str) -> Failure {
        let dir = self.config.data_dir.display();
        let run = self.run_command();
        Failure::new(Exit::NoNode, format!("{problem} {dir}"))
            .hint(format!("Start one with {run}, or name another directory"))
    }

    /// The command that starts this node, for hints.
    fn run_command(&self) -> String {
        self.command("run")
    }

    /// A command for hints, which reaches this node even if the machine has others.
    fn command(&self, words: &str) -> String {
        if self.is_default_node && self.node_file.is_none() {
            return format!("`osier {words}`");
        }
        format!("`osier {words} {}`", self.node_option())
    }

    /// A node words its advice without knowing how it was reached. As printed, that could change another node.
    pub(crate) fn note_on_commands(&self, text: &str) -> Option<String> {
        let option = self.node_option();
        let mut commands = text.split('`').filter(|code| code.starts_with("osier "));
        let is_needed = !self.is_default_node && commands.any(|code| !code.ends_with(&option));
        is_needed.then(|| format!("Commands that are meant for this node need `{option}`."))
    }

    fn with_note_on_commands(&self, text: &str) -> String {
        match self.note_on_commands(text) {
            Some(note) => format!("{text}\n\n{note}"),
            None => text.to_owned(),
        }
    }

    /// A node that is started without its settings file would listen on other addresses.
    fn node_option(&self) -> String {
        let (option, path) = match &self.node_file {
            Some(file) => ("--config", file),
            None => ("--data-dir", &self.config.data_dir),
        };
        let path = path.to_string_lossy();
        format!("{option} {}", shlex::try_quote(&path).unwrap_or_default())
    }
}

/// How long a thread for blocking work waits for more. Tokio wakes such threads in turn, so with its
/// default of ten seconds, a trickle of work keeps all those of the largest burst. Each holds over a
/// megabyte in the allocator.
const THREAD_KEEP_ALIVE: Duration = Duration::from_millis(250);

pub(crate) fn runtime() -> Result<Runtime> {
    Builder::new_multi_thread()
        .enable_all()
        .thread_keep_alive(THREAD_KEEP_ALIVE)
        .build()
        .map_err(|error| Failure::other("cannot start worker threads").because(error))
}
