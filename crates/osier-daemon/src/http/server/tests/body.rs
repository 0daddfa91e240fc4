//! A request's body can arrive long after its head.

use std::{
    io::{Read, Write},
    net::TcpStream,
    thread::sleep,
};

use super::*;

/// A closed connection would have cut off a longer response.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_body_that_its_route_ignores_leaves_the_connection_open() {
    let rig = Rig::start(|_| {}).await;
    rig.osier.create_topic("chat").await.unwrap();
    let address = rig.server.address();
    let headers = format!("Host: {address}\r\nAuthorization: Bearer {TOKEN}");
    let path = format!("/v1/topics/chat/authors/{}/retract", rig.osier.id());
    let answers = block_in_place(|| {
        let mut socket = TcpStream::connect(address).unwrap();
        let head = format!("POST {path} HTTP/1.1\r\n{headers}\r\nContent-Length: 2\r\n\r\n");
        socket.write_all(head.as_bytes()).unwrap();
        sleep(Duration::from_millis(300));
        let rest = format!("{{}}GET /v1/node HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n");
        socket.write_all(rest.as_bytes()).unwrap();
        let mut answers = String::new();
        socket.read_to_string(&mut answers).unwrap();
        answers
    });
    assert_eq!(answers.matches("HTTP/1.1 20").count(), 2, "{answers}");
    rig.stop().await;
}
