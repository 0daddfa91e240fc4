//! A real S3 server behind a proxy that injects faults (`BKT-5`, `BKT-6`).

use std::{
    collections::BTreeSet,
    fs,
    net::TcpListener,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{
    TOPIC, fails_because, joined,
    proxy::{Proxy, response},
    seaweed::{ACCESS_KEY, SECRET_KEY, Seaweed},
    ticket,
};
use crate::support::{
    PATIENCE,
    node::{Folder, Node, arg, is_complete, lines},
    ok, osier,
};

const PRIVATE: &str = "s3://private/some/prefix";
const PUBLIC: &str = "s3://public";

/// One test, because the server takes seconds to start.
#[test]
#[ignore = "needs an S3 server"]
fn archiving_and_joining_survive_a_faulty_service() {
    let server = Seaweed::start();
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 50));
    let rig = Rig {
        owner: owner.stop(),
        proxy: Proxy::to(server.address),
    };
    rig.lasting_faults_are_explained_after_few_requests();
    rig.broken_transfers_are_retried();
    rig.a_system_without_root_certificates_reaches_the_service();
    rig.retry_after_is_obeyed();
    rig.a_kill_at_any_write_leaves_a_consistent_bucket();
    rig.stale_answers_lose_nothing();
    rig.a_ticket_alone_gets_no_credentials();
    rig.a_public_bucket_needs_only_the_ticket();
    rig.a_web_server_may_answer_in_chunks();
    rig.a_service_may_refuse_conditions();
    rig.a_restore_reads_every_page_of_the_listing();
}

struct Rig {
    owner: Folder,
    proxy: Proxy,
}

impl Rig {
    fn lasting_faults_are_explained_after_few_requests(&self) {
        let archive = || self.command(&self.owner, &["archive", TOPIC, PRIVATE]);
        let closed = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        fails_with(
            archive().env("AWS_ENDPOINT_URL_S3", format!("http://{closed}")),
            "refused",
        );
        fails_with(archive().env("AWS_SECRET_ACCESS_KEY", "wrong"), "no access");
        let expired = "<Error><Code>ExpiredToken</Code><Message>too old</Message></Error>";
        for (status, body, words, requests) in [
            (
                "400 Bad Request",
                expired,
                "no access to the bucket: ExpiredToken (too old)",
                1,
            ),
            ("503 Slow Down\r\nRetry-After: 600", "", "asks to wait", 1),
            ("500 Internal Server Error", "", "unavailable", 6),
        ] {
            self.proxy.handle(move |_| response(status, body));
            fails_with(&mut archive(), words);
            assert_eq!(self.proxy.heal().len(), requests, "{status}");
        }
    }

    fn broken_transfers_are_retried(&self) {
        let mut seen = BTreeSet::new();
        self.proxy.handle(move |request| {
            if !seen.insert(request.line().to_owned()) {
                return request.forward();
            } else if request.is("PUT", "/seg/") {
                return request.forward_half();
            }
            // The server acts, slowly, but its response is cut or lost.
            thread::sleep(Duration::from_millis(100));
            let mut response = request.forward();
            response.truncate(if request.is("GET", "/seg/") {
                response.len() - 50
            } else {
                0
            });
            response
        });
        assert_eq!(self.json(&["archive", TOPIC, PRIVATE])["entries"], 51);
        assert_eq!(self.check()["behind"], 0);
        self.proxy.heal();
    }

    fn a_system_without_root_certificates_reaches_the_service(&self) {
        let empty = tempfile::tempdir().unwrap();
        let mut check = self.command(&self.owner, &["archive", TOPIC, "--check"]);
        // This replaces all of the system's places for certificates.
        check.env("SSL_CERT_DIR", empty.path());
        assert_eq!(json_of(&mut check)["behind"], 0);
    }

    fn retry_after_is_obeyed(&self) {
        let mut refused = None::<Instant>;
        self.proxy.handle(move |request| match refused {
            None => {
                refused = Some(Instant::now());
                response("503 Slow Down\r\nRetry-After: 1", "")
            }
            Some(at) if at.elapsed() < Duration::from_secs(1) => response("403 Too Early", ""),
            Some(_) => request.forward(),
        });
        self.check();
        self.proxy.heal();
    }

    fn a_kill_at_any_write_leaves_a_consistent_bucket(&self) {
        ok(&self.owner.path(), &["publish", TOPIC, "--text", "news"]);
        for (object, is_whole, behind) in [
            ("/seg/", false, 1),
            ("/seg/", true, 1),
            ("/head", false, 1),
            ("/head", true, 0),
        ] {
            let (reached, when_reached) = mpsc::sync_channel(1);
            let (killed, when_killed) = mpsc::sync_channel(1);
            self.proxy.handle(move |request| {
                if !request.is("PUT", object) {
                    return request.forward();
                }
                let response = if is_whole {
                    request.forward()
                } else {
                    request.forward_half()
                };
                reached.send(()).unwrap();
                when_killed.recv().unwrap();
                response
            });
            let mut command = self.command(&self.owner, &["archive", TOPIC]);
            let mut upload = command.stdout(Stdio::null()).spawn().unwrap();
            let waited = when_reached.recv_timeout(PATIENCE);
            upload.kill().unwrap();
            upload.wait().unwrap();
            waited.unwrap();
            killed.send(()).unwrap();
            let sent = self
                .proxy
                .heal()
                .iter()
                .any(|line| line.starts_with("PUT") && line.contains("/seg/"));
            assert_eq!(
                sent,
                object == "/seg/",
                "a stored segment is not sent again"
            );
            assert_eq!(self.check()["behind"], behind);
        }
    }

    fn stale_answers_lose_nothing(&self) {
        let mut first_head = None;
        self.proxy.handle(move |request| {
            if request.is("GET", "list-type") {
                response("200 OK", "<ListBucketResult></ListBucketResult>")
            } else if request.is("GET", "/head") {
                first_head.get_or_insert_with(|| request.forward()).clone()
            } else {
                request.forward()
            }
        });
        assert_eq!(self.json(&["archive", TOPIC])["transferred_bytes"], 0);
        fails_with(
            &mut self.command(&self.owner, &["archive", TOPIC]),
            "was replaced",
        );
        self.proxy.heal();
        assert_eq!(self.check()["behind"], 0);
    }

    fn a_ticket_alone_gets_no_credentials(&self) {
        self.proxy.heal();
        let ticket = ticket(&self.owner);
        let member = joined(&[&ticket], &self.environment());
        fails_because(&member, "--bucket URL");
        let requests = self.proxy.heal().concat();
        assert!(requests.contains("/head") && !requests.contains(ACCESS_KEY));
        member.ok(&["topic", "join", &ticket, "--bucket", PRIVATE]);
        member.until_status(TOPIC, is_complete);
    }

    fn a_public_bucket_needs_only_the_ticket(&self) {
        self.json(&["archive", TOPIC, PUBLIC]);
        self.proxy.heal();
        let ticket = ticket(&self.owner);
        let web = format!("{}/public", self.proxy.url);
        let ways = [&[&*ticket][..], &[&ticket, "--bucket", &web]];
        for member in ways.map(|args| joined(args, &self.environment())) {
            member.until_status(TOPIC, |status| {
                is_complete(status) && status["entries"] == 53
            });
        }
        for request in self.proxy.heal() {
            assert!(
                request.starts_with("GET /public/") && !request.contains(ACCESS_KEY),
                "{request}"
            );
        }
    }

    fn a_web_server_may_answer_in_chunks(&self) {
        self.proxy.handle(|request| {
            let whole = request.forward();
            let at = whole
                .windows(4)
                .position(|bytes| bytes == b"\r\n\r\n")
                .unwrap();
            let head = String::from_utf8_lossy(&whole[..at]);
            let body = &whole[at + 4..];
            let kept = head
                .lines()
                .filter(|line| !line.to_lowercase().starts_with("content-length"));
            let head = kept.collect::<Vec<_>>().join("\r\n");
            let start = format!(
                "{head}\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n",
                body.len()
            );
            [start.as_bytes(), body, b"\r\n0\r\n\r\n"].concat()
        });
        let web = format!("{}/public", self.proxy.url);
        let member = joined(
            &[&ticket(&self.owner), "--bucket", &web],
            &self.environment(),
        );
        member.until_status(TOPIC, is_complete);
        self.proxy.heal();
    }

    fn a_service_may_refuse_conditions(&self) {
        self.proxy.handle(|request| {
            if request.head.to_lowercase().contains("if-match") {
                return response("412 Precondition Failed", "");
            }
            request.forward()
        });
        let archive = || self.command(&self.owner, &["archive", TOPIC]);
        fails_with(&mut archive(), "AWS_CONDITIONAL_PUT");
        self.proxy.heal();
        // With the line break of a pasted secret.
        let key = format!("{ACCESS_KEY}\n");
        json_of(
            archive()
                .env("AWS_CONDITIONAL_PUT", "disabled")
                .env("AWS_ACCESS_KEY_ID", key),
        );
        let requests = self.proxy.heal();
        let head = requests
            .iter()
            .find(|line| line.starts_with("PUT") && line.contains("/head"));
        assert!(head.unwrap().contains("no-cache"));
    }

    fn a_restore_reads_every_page_of_the_listing(&self) {
        self.json(&["topic", "new", "second"]);
        self.json(&["archive", "second", PUBLIC]);
        self.proxy.handle(|request| {
            if request.is("GET", "list-type") {
                // Unsigned, because the signature covers the query.
                let line = request.line().replace("list-type", "max-keys=1&list-type");
                request.head = format!("{line}\r\nHost: 127.0.0.1\r\n");
            }
            request.forward()
        });
        let folder = Folder::new();
        let key = self.owner.path().join("key");
        let restored =
            json_of(&mut self.command(&folder, &["restore", PUBLIC, "--key", &arg(&key)]));
        assert_eq!(restored["topics"].as_array().unwrap().len(), 2);
        assert_eq!(
            fs::read(folder.path().join("key")).unwrap(),
            fs::read(key).unwrap()
        );
        assert!(self.proxy.heal().concat().contains("continuation-token"));
    }

    fn environment(&self) -> [(&str, &str); 4] {
        [
            ("AWS_ENDPOINT_URL_S3", &self.proxy.url),
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
            ("NO_PROXY", "127.0.0.1"),
        ]
    }

    fn command(&self, folder: &Folder, args: &[&str]) -> Command {
        let mut command = osier(&folder.path());
        command
            .env_clear()
            .envs(self.environment())
            .arg("--json")
            .args(args);
        command
    }

    fn json(&self, args: &[&str]) -> Value {
        json_of(&mut self.command(&self.owner, args))
    }

    fn check(&self) -> Value {
        self.json(&["archive", TOPIC, "--check"])
    }
}

fn json_of(command: &mut Command) -> Value {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn fails_with(command: &mut Command, words: &str) {
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && said.contains(words),
        "{words}: {output:?}"
    );
    assert!(!said.contains(SECRET_KEY));
}
