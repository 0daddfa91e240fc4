//! An HTTP proxy on loopback that lets a test answer, change or break each request.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use crate::support::PATIENCE;

/// Returns the raw response. The connection closes after it, however short it is.
type Handler = Box<dyn FnMut(&mut Request) -> Vec<u8> + Send>;

pub(super) struct Proxy {
    pub(super) url: String,
    state: Arc<Mutex<(Handler, Vec<String>)>>,
}

impl Proxy {
    pub(super) fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let forward: Handler = Box::new(|request| request.forward());
        let state = Arc::new(Mutex::new((forward, Vec::new())));
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for mut client in listener.incoming().map_while(Result::ok) {
                let state = Arc::clone(&shared);
                thread::spawn(move || {
                    let mut request = Request::read(&client, server)?;
                    let response = {
                        let (handler, log) = &mut *state.lock().unwrap();
                        log.push(request.head.clone());
                        handler(&mut request)
                    };
                    client.write_all(&response)
                });
            }
        });
        Self { url, state }
    }

    /// Replaces the handler, and clears the log.
    pub(super) fn handle(&self, handler: impl FnMut(&mut Request) -> Vec<u8> + Send + 'static) {
        *self.state.lock().unwrap() = (Box::new(handler), Vec::new());
    }

    /// Forwards requests again, and returns the heads of those since the last change.
    pub(super) fn heal(&self) -> Vec<String> {
        let log = self.state.lock().unwrap().1.clone();
        self.handle(|request| request.forward());
        log
    }
}

pub(super) struct Request {
    /// The request line and headers, without the empty line.
    pub(super) head: String,
    body: Vec<u8>,
    server: SocketAddr,
}

impl Request {
    fn read(client: &TcpStream, server: SocketAddr) -> io::Result<Self> {
        let (head, body) = read_message(client, true)?;
        Ok(Self { head, body, server })
    }

    pub(super) fn line(&self) -> &str {
        self.head.lines().next().unwrap()
    }

    pub(super) fn is(&self, method: &str, part: &str) -> bool {
        self.line().starts_with(method) && self.line().contains(part)
    }

    pub(super) fn forward(&self) -> Vec<u8> {
        exchange(self.server, &self.head, &self.body).unwrap()
    }

    /// Sends half of the body to the server, and hangs up on both sides.
    pub(super) fn forward_half(&self) -> Vec<u8> {
        send(self.server, &self.head, &self.body[..self.body.len() / 2]).unwrap();
        Vec::new()
    }
}

/// `status` may be followed by header lines.
pub(super) fn response(status: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}")
        .into()
}

/// Does not wait for the end of the stream: the server sometimes fails to close it.
pub(super) fn exchange(server: SocketAddr, head: &str, body: &[u8]) -> io::Result<Vec<u8>> {
    let (head, body) = read_message(&send(server, head, body)?, !head.starts_with("HEAD"))?;
    Ok([head.as_bytes(), b"\r\n", &body].concat())
}

fn read_message(stream: &TcpStream, has_body: bool) -> io::Result<(String, Vec<u8>)> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    let head = head
        .strip_suffix("\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    let length = head
        .to_lowercase()
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let length = if has_body { length.unwrap_or(0) } else { 0 };
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((head.to_owned(), body))
}

fn send(server: SocketAddr, head: &str, body: &[u8]) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(server)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(&[head.as_bytes(), b"Connection: close\r\n\r\n", body].concat())?;
    Ok(stream)
}
