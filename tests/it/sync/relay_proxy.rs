//! A node that reaches its iroh relay through an HTTP proxy.

use std::{
    io::{self, Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    thread,
};

use crate::support::{
    json,
    node::{Folder, Node},
    wait_until,
};

/// Passes every connection on to `relay`, and counts the tunnels.
fn proxy_to(relay: SocketAddr) -> (String, Arc<AtomicU32>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    let tunnels = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&tunnels);
    thread::spawn(move || {
        for client in listener.incoming().flatten().take(100) {
            let counted = Arc::clone(&counted);
            thread::spawn(move || pass_on(client, relay, &counted));
        }
    });
    (url, tunnels)
}

fn pass_on(mut client: TcpStream, relay: SocketAddr, tunnels: &AtomicU32) -> io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        client.read_exact(&mut byte)?;
        head.extend(byte);
    }
    let mut server = TcpStream::connect(relay)?;
    if head.starts_with(b"CONNECT ") {
        tunnels.fetch_add(1, Ordering::SeqCst);
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    } else {
        server.write_all(&head)?;
    }
    let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
    thread::spawn(move || io::copy(&mut from, &mut to));
    io::copy(&mut server, &mut client)?;
    client.shutdown(Shutdown::Both)
}

#[test]
fn the_proxy_of_the_environment_is_used_only_if_the_setting_asks_for_it() {
    let server = Node::start_with(Folder::new(), &[("OSIER_IROH_RELAY_SERVE", "true")]);
    let relay = format!("http://{}/", server.relay());
    let (proxy, tunnels) = proxy_to(server.relay());
    for (setting, is_used) in [("", false), ("environment", true)] {
        let settings = [
            ("OSIER_DISCOVERY_RELAYS", relay.as_str()),
            ("OSIER_DISCOVERY_PROXY", setting),
            ("HTTPS_PROXY", &proxy),
        ];
        let connections = || json(&server.data(), &["status"])["iroh_relay"]["connections"].clone();
        wait_until("nobody is connected", || connections() == 0);
        let _member = Node::start_with(Folder::new(), &settings);
        wait_until("it is connected", || connections() == 1);
        assert_eq!(tunnels.load(Ordering::SeqCst) > 0, is_used);
    }
}
