//! A real S3 server on loopback, killed when dropped.

use std::{
    env, fs,
    net::{SocketAddr, TcpListener},
    process::{Child, Command},
    time::{Duration, Instant},
};

use serde_json::json;
use tempfile::TempDir;

use super::proxy::exchange;
use crate::support::{PATIENCE, poll};

pub(super) const ACCESS_KEY: &str = "tester";
pub(super) const SECRET_KEY: &str = "not-a-real-secret";

/// Has the buckets `private` and `public`. Anybody may read and list the latter.
pub(super) struct Seaweed {
    pub(super) address: SocketAddr,
    child: Child,
    dir: TempDir,
}

impl Seaweed {
    pub(super) fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let credentials = json!([{ "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY }]);
        let identities = json!({ "identities": [
            { "name": "tester", "credentials": credentials, "actions": ["Read", "Write", "List"] },
            { "name": "anonymous", "actions": ["Read:public", "List:public", "Write:probe"] },
        ]});
        fs::write(dir.path().join("s3.json"), identities.to_string()).unwrap();
        let mut weed = Command::new(env::var_os("OSIER_TEST_WEED").unwrap_or("weed".into()));
        weed.args([
            "-logtostderr",
            "server",
            "-dir=.",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
        ])
        .args([
            "-master.telemetry=false",
            "-master.peers=none",
            "-volume.max=100",
        ])
        .args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"])
        .args(["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"])
        // One volume per bucket, where the default is seven.
        .env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1")
        .current_dir(&dir)
        .stdout(std::process::Stdio::null())
        .stderr(fs::File::create(dir.path().join("log")).unwrap());
        let free = [(); 8].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let free = free.map(|listener| listener.local_addr().unwrap());
        for (at, service) in ["s3", "filer", "master", "volume"].iter().enumerate() {
            weed.arg(format!("-{service}.port={}", free[at].port()));
            weed.arg(format!("-{service}.port.grpc={}", free[at + 4].port()));
        }
        let child = weed
            .spawn()
            .expect("SeaweedFS: put `weed` on PATH, or set OSIER_TEST_WEED");
        let server = Self {
            address: free[0],
            child,
            dir,
        };
        for bucket in ["private", "public", "probe"] {
            server.until_ok(free[1], &format!("POST /buckets/{bucket}/"), "");
        }
        server.until_ok(server.address, "PUT /probe/ready", "yes");
        server
    }

    fn until_ok(&self, at: SocketAddr, line: &str, body: &str) {
        let head = format!(
            "{line} HTTP/1.1\r\nHost: {at}\r\nContent-Length: {}\r\n",
            body.len()
        );
        let limit = Instant::now() + 2 * PATIENCE;
        poll(limit, Duration::from_millis(100), || {
            let response = exchange(at, &head, body.as_bytes());
            if response.is_ok_and(|response| response.starts_with(b"HTTP/1.1 20")) {
                return Ok(());
            }
            let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            Err(format!("{line} keeps failing:\n{log}"))
        });
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
