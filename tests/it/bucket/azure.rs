//! `az://` against Azurite, Microsoft's emulator.

use std::{
    env,
    net::{TcpListener, TcpStream},
    process::{Child, Command, Stdio},
};

use data_encoding::BASE64;
use ring::hmac;

use super::{TOPIC, proxy::exchange};
use crate::support::{
    node::{Folder, Node, arg, lines},
    osier, wait_until,
};

const ACCOUNT: &str = "tester";
const KEY: &[u8] = b"not-a-real-secret";

/// Has the container `history`. Killed when dropped.
struct Azurite {
    child: Child,
    endpoint: String,
}

impl Azurite {
    fn start() -> Self {
        let address = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let program = env::var_os("OSIER_TEST_AZURITE").unwrap_or("azurite-blob".into());
        let child = Command::new(program)
            .args([
                "--inMemoryPersistence",
                "--silent",
                "--blobHost",
                "127.0.0.1",
            ])
            .args(["--blobPort", &address.port().to_string()])
            .env(
                "AZURITE_ACCOUNTS",
                format!("{ACCOUNT}:{}", BASE64.encode(KEY)),
            )
            .stdout(Stdio::null())
            .spawn()
            .expect("Azurite: put `azurite-blob` on PATH, or set OSIER_TEST_AZURITE");
        let server = Self {
            child,
            endpoint: format!("http://{address}/{ACCOUNT}"),
        };
        wait_until("Azurite listens", || TcpStream::connect(address).is_ok());
        // Azure's "Authorize with Shared Key" defines the string to sign. Azurite ignores the date.
        let date = "Thu, 01 Jan 2026 00:00:00 GMT";
        let version = "2023-11-03";
        let signed = format!(
            "PUT{}x-ms-date:{date}\nx-ms-version:{version}\n/{ACCOUNT}/{ACCOUNT}/history\nrestype:container",
            "\n".repeat(12)
        );
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, KEY), signed.as_bytes());
        let head = format!(
            "PUT /{ACCOUNT}/history?restype=container HTTP/1.1\r\nHost: {address}\r\n\
             Content-Length: 0\r\nx-ms-date: {date}\r\nx-ms-version: {version}\r\n\
             Authorization: SharedKey {ACCOUNT}:{}\r\n",
            BASE64.encode(signature.as_ref())
        );
        let answer = String::from_utf8(exchange(address, &head, b"").unwrap()).unwrap();
        assert!(answer.starts_with("HTTP/1.1 201"), "{answer}");
        server
    }

    fn ok(&self, folder: &Folder, args: &[&str]) -> String {
        let mut command = osier(&folder.path());
        command.env_clear().args(args).envs([
            ("AZURE_STORAGE_ENDPOINT", &*self.endpoint),
            ("AZURE_STORAGE_ACCOUNT_NAME", ACCOUNT),
            ("AZURE_STORAGE_ACCOUNT_KEY", &BASE64.encode(KEY)),
        ]);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

impl Drop for Azurite {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
#[ignore = "needs an Azure emulator"]
fn a_topic_is_archived_checked_and_restored() {
    const URL: &str = "az://history/some prefix";
    let server = Azurite::start();
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 50));
    let owner = owner.stop();
    server.ok(&owner, &["archive", TOPIC, URL]);
    server.ok(&owner, &["publish", TOPIC, "--text", "late"]);
    server.ok(&owner, &["archive", TOPIC]);
    server.ok(&owner, &["archive", "--check"]);

    let restored = Folder::new();
    let key = arg(&owner.path().join("key"));
    server.ok(&restored, &["restore", URL, "--key", &key]);
    let log = server.ok(&restored, &["log", TOPIC]);
    assert_eq!(log, server.ok(&owner, &["log", TOPIC]));
    assert_eq!(log.lines().count(), 52);
}
