//! An `osier run` process on free ports, killed when dropped.

use std::{
    fs,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant, SystemTime},
};

use serde_json::Value;
use tempfile::TempDir;

use super::{PATIENCE, poll, program::Program, wait_until, watcher::Watcher};

/// The log filter. The log is shown only if the test fails.
const LOG: &str = "warn,osier=debug,iroh_gossip=debug";

/// Lines of a node's log that are shown.
const LOG_LINES_SHOWN: usize = 300;

/// `osier run` in a data folder of its own.
pub(crate) struct Node {
    child: Child,
    folder: Folder,
    program: Program,
}

/// A node's data folder; outlives its processes.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder for the node"))
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.0.path().join("data")
    }

    /// Copies a data folder. Its node must be stopped or suspended.
    pub(crate) fn copy_of(data: &Path) -> Self {
        let copy = Self::new();
        copy_tree(data, &copy.path()).expect("both folders are ours");
        // It would send commands about the copy to the original.
        remove_if_there(&copy.path().join("run.json"));
        copy
    }

    /// Deletes the store of a stopped node, and keeps its key.
    pub(crate) fn wipe(&self) {
        for file in ["store.redb", "store.redb.wal"] {
            remove_if_there(&self.path().join(file));
        }
    }

    /// The log file, appended to across restarts.
    fn log(&self) -> fs::File {
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.log_path());
        log.expect("the folder takes a log")
    }

    pub(crate) fn log_path(&self) -> PathBuf {
        self.0.path().join("log.txt")
    }

    fn print_log(&self) {
        let log = fs::read_to_string(self.log_path()).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        let from = lines.len().saturating_sub(LOG_LINES_SHOWN);
        eprintln!("log of the node in {}:", self.path().display());
        for line in &lines[from..] {
            eprintln!("  {line}");
        }
    }
}

impl Node {
    /// Starts a node in a new folder and waits until it is ready.
    pub(crate) fn start() -> Self {
        Self::start_in(Folder::new())
    }

    /// Starts a node in a folder that may hold an earlier node's data.
    pub(crate) fn start_in(folder: Folder) -> Self {
        Self::start_with(folder, &[])
    }

    /// The same, with settings by environment.
    pub(crate) fn start_with(folder: Folder, settings: &[(&str, &str)]) -> Self {
        Self::start_of_with(&Program::present(), folder, settings)
    }

    pub(crate) fn start_of_with(
        program: &Program,
        folder: Folder,
        settings: &[(&str, &str)],
    ) -> Self {
        let command = program.command(&folder.path());
        Self::spawn(folder, program.clone(), command, settings)
    }

    /// Starts a node whose only topic is that of the ticket.
    pub(crate) fn joined(program: &Program, ticket: &str, role: &str) -> Self {
        let folder = Folder::new();
        program.ok(&folder.path(), &["topic", "join", ticket, "--role", role]);
        Self::start_of(program, folder)
    }

    /// Starts a node of this program; commands about it are of the same program.
    pub(crate) fn start_of(program: &Program, folder: Folder) -> Self {
        Self::start_of_with(program, folder, &[])
    }

    /// Simulates a failing disk by limiting the file size.
    pub(crate) fn start_cramped(folder: Folder, file_kib: u32) -> Self {
        // The shell counts in half KiB. A process that does not ignore the signal dies of it.
        let limit = format!(
            "trap '' XFSZ; ulimit -f {}; exec \"$0\" \"$@\"",
            file_kib * 2
        );
        let program = Program::present();
        let osier = program.command(&folder.path());
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &limit]).arg(osier.get_program());
        shell.args(osier.get_args()).env("NO_COLOR", "1");
        Self::spawn(folder, program, shell, &[])
    }

    fn spawn(
        folder: Folder,
        program: Program,
        mut osier: Command,
        settings: &[(&str, &str)],
    ) -> Self {
        let data = folder.path();
        let before = fs::read(data.join("run.json")).unwrap_or_default();
        // A flag overrides the environment, so a test's own value must become the flag.
        let relay = settings
            .iter()
            .find(|(key, _)| *key == "OSIER_LISTEN_RELAY");
        let relay = relay.map_or("127.0.0.1:0", |(_, value)| value);
        let child = osier
            .arg("run")
            .args(["--listen-p2p", &format!("{}:0", program.address)])
            .args(["--listen-api", "127.0.0.1:0"])
            .args(["--listen-relay", relay])
            .env("OSIER_LOG", LOG)
            .envs(settings.iter().copied())
            .stdout(Stdio::null())
            .stderr(folder.log())
            .spawn()
            .expect("osier run starts");
        let mut node = Self {
            child,
            folder,
            program,
        };
        node.wait_ready(&before);
        node
    }

    /// Polls the readiness that an operator would poll: there is no event to wait for yet.
    fn wait_ready(&mut self, before: &[u8]) {
        let limit = Instant::now() + PATIENCE;
        poll(limit, Duration::from_millis(20), || {
            let now = fs::read(self.data().join("run.json")).unwrap_or_default();
            if now != before && serde_json::from_slice::<Value>(&now).is_ok() {
                return Ok(());
            }
            let ended = self.child.try_wait().expect("the child can be asked");
            assert!(
                ended.is_none(),
                "osier run ended with {ended:?} before it was ready"
            );
            Err(format!("osier run was not ready in {PATIENCE:?}"))
        });
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.folder.path()
    }

    /// Runs a command about this node that must succeed; its standard output.
    pub(crate) fn ok(&self, args: &[&str]) -> String {
        self.program.ok(&self.data(), args)
    }

    /// Makes a topic and returns its ticket.
    pub(crate) fn new_topic(&self, name: &str) -> String {
        self.ok(&["topic", "new", name]);
        self.ticket(name)
    }

    /// The ticket of a topic, as one pasteable string.
    pub(crate) fn ticket(&self, topic: &str) -> String {
        let text = self.ok(&["topic", "ticket", topic]);
        text.trim().to_owned()
    }

    pub(crate) fn join(&self, ticket: &str) {
        self.ok(&["topic", "join", ticket]);
    }

    pub(crate) fn join_as(&self, ticket: &str, role: &str) {
        self.ok(&["topic", "join", ticket, "--role", role]);
    }

    /// Publishes each line as an entry.
    pub(crate) fn publish_lines(&self, topic: &str, lines: &[String]) {
        let file = self.data().join("lines.txt");
        fs::write(&file, lines.join("\n")).expect("the folder takes a file");
        let file = file.to_string_lossy().into_owned();
        self.ok(&["publish", topic, &file, "--lines"]);
    }

    pub(crate) fn status(&self, topic: &str) -> Value {
        self.program.json(&self.data(), &["status", topic])
    }

    /// Polls the status, as an operator would, until `wanted` holds.
    pub(crate) fn until_status(&self, topic: &str, wanted: impl Fn(&Value) -> bool) {
        self.status_by(Instant::now() + PATIENCE, topic, wanted);
    }

    /// Like `until_status`, with an explicit deadline.
    pub(crate) fn status_by(&self, limit: Instant, topic: &str, wanted: impl Fn(&Value) -> bool) {
        poll(limit, Duration::from_millis(50), || {
            let status = self.status(topic);
            if wanted(&status) {
                return Ok(());
            }
            Err(format!("the status stays {status}"))
        });
    }

    /// The node's id, from what it wrote when it was ready.
    pub(crate) fn id(&self) -> String {
        self.run_file_field("node")
    }

    pub(crate) fn relay(&self) -> SocketAddr {
        self.run_file_field("relay").parse().expect("an address")
    }

    pub(crate) fn api(&self) -> SocketAddr {
        self.run_file_field("api").parse().expect("an address")
    }

    /// Returns the body of a GET request to the local API.
    pub(crate) fn get(&self, path: &str) -> String {
        let (status, body) = self.ask(path);
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// Like `get`, with any status.
    pub(crate) fn ask(&self, path: &str) -> (u16, String) {
        let mut answer = String::new();
        self.request(path)
            .read_to_string(&mut answer)
            .expect("it closes");
        let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
        (head[9..12].parse().expect("a status"), body.to_owned())
    }

    /// Sends a GET request to the local API, and leaves the answer to be read.
    pub(crate) fn request(&self, path: &str) -> TcpStream {
        let token = fs::read_to_string(self.data().join("api.token"));
        let token = token.expect("a running node has one");
        let api = self.api();
        let token = token.trim();
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: {api}\r\nAuthorization: Bearer {token}\r\n\
             Connection: close\r\n\r\n"
        );
        let mut stream = TcpStream::connect(api).expect("the API listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("not zero");
        stream.write_all(request.as_bytes()).expect("it reads");
        stream
    }

    /// A topic's state from the local API, which answers much sooner than a command.
    pub(crate) fn state(&self, topic: &str) -> Value {
        if self.program.is_in_a_network() {
            return self.status(topic);
        }
        serde_json::from_str(&self.get(&format!("/v1/topics/{topic}"))).expect("it is JSON")
    }

    /// Polls the state until `wanted` holds, and returns it.
    #[track_caller]
    pub(crate) fn until_state(&self, topic: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let limit = Instant::now() + PATIENCE;
        poll(limit, Duration::from_millis(50), || {
            let state = self.state(topic);
            if wanted(&state) {
                return Ok(state);
            }
            Err(format!("the state stays {state}"))
        })
    }

    /// Waits until a replay node has moved what it can to its bucket.
    pub(crate) fn until_offloaded(&self) {
        let is_last_step =
            |line: &str| line.contains("offloading is done") && line.contains("has_more=false");
        wait_until("it offloads", || self.log().lines().any(is_last_step));
    }

    fn run_file_field(&self, key: &str) -> String {
        let run = fs::read(self.data().join("run.json")).expect("a running node has written it");
        let run: Value = serde_json::from_slice(&run).expect("it is JSON");
        run[key]
            .as_str()
            .expect("a running node says it")
            .to_owned()
    }

    /// Puts a node on this one's trust list.
    pub(crate) fn trust(&self, topic: &str, node: &str, role: &str) {
        self.ok(&["trust", "add", topic, node, "--role", role]);
    }

    pub(crate) fn watch(&self, topic: &str) -> Watcher {
        Watcher::start(&self.program, &self.data(), topic)
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.child
            .try_wait()
            .expect("the child can be asked")
            .is_some()
    }

    /// Waits until the node ends by itself; its exit code, the end of its log, and its folder.
    pub(crate) fn until_it_ends(mut self) -> (Option<i32>, String, Folder) {
        let limit = Instant::now() + PATIENCE;
        let ended = poll(limit, Duration::from_millis(20), || {
            let ended = self.child.try_wait().expect("the child can be asked");
            ended.ok_or_else(|| "the node is still running".to_owned())
        });
        let log = self.log();
        let folder = std::mem::replace(&mut self.folder, Folder::new());
        (ended.code(), log, folder)
    }

    /// Stops the node as a service manager would, and keeps its folder.
    pub(crate) fn stop(self) -> Folder {
        self.signal("kill -TERM $0");
        let (code, log, folder) = self.until_it_ends();
        assert_eq!(code, Some(0), "{log}");
        folder
    }

    /// Freezes the process, as a closed lid or a paused virtual machine does.
    pub(crate) fn suspend(&self) {
        self.signal("kill -STOP $0");
    }

    pub(crate) fn resume(&self) {
        self.signal("kill -CONT $0");
    }

    /// Lets a suspended node run for a moment, so that a test can halt it in the middle of its work.
    pub(crate) fn run_briefly(&self) {
        self.signal("kill -CONT $0 && sleep 0.02 && kill -STOP $0");
    }

    /// Runs a shell script in which `$0` is the process id.
    fn signal(&self, script: &str) {
        let id = self.child.id().to_string();
        let sent = Command::new("/bin/sh").args(["-c", script, &id]).status();
        assert!(sent.is_ok_and(|status| status.success()));
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.folder.log_path()).expect("a node has a log")
    }

    /// Kills the process with SIGKILL and keeps its folder.
    pub(crate) fn kill(mut self) -> Folder {
        self.child.kill().expect("our own child can be killed");
        self.child.wait().expect("a killed child ends");
        std::mem::replace(&mut self.folder, Folder::new())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if thread::panicking() {
            self.folder.print_log();
        }
    }
}

/// Whether a status says "complete".
pub(crate) fn is_complete(status: &Value) -> bool {
    status["synced"]["coverage"] == "complete"
}

/// Whether a status lists the node as a provider that is connected.
pub(crate) fn reaches(status: &Value, node: &str) -> bool {
    let mut providers = status["providers"].as_array().into_iter().flatten();
    providers.any(|provider| provider["node"] == node && provider["connected"] == true)
}

/// Milliseconds since 1970, as in a status.
pub(crate) fn now_ms() -> u64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970");
    u64::try_from(now.as_millis()).expect("it fits")
}

/// Keeps permissions, because a node checks who can read its key.
pub(crate) fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop);
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy_tree(&entry.path(), &to.join(entry.file_name()))?;
    }
    fs::set_permissions(to, from.metadata()?.permissions())
}

fn remove_if_there(file: &Path) {
    if file.exists() {
        fs::remove_file(file).expect("the folder is ours");
    }
}

pub(crate) fn lines(of: &str, count: usize) -> Vec<String> {
    (0..count).map(|n| format!("{of} {n}")).collect()
}

pub(crate) fn arg(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
