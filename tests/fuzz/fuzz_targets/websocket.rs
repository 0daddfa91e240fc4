//! Fuzzes the relay's part of permessage-deflate. Its modules are private, so they are included.

#![no_main]
#![expect(dead_code, reason = "the relay uses the rest of its modules")]

#[path = "../../../crates/osier-relay/src/server/socket/inflate.rs"]
mod inflate;
#[path = "../../../crates/osier-relay/src/server/socket/negotiation.rs"]
mod negotiation;
#[path = "../../../crates/osier-relay/src/server/socket/receiver.rs"]
mod receiver;

use tokio_tungstenite::tungstenite::{
    Message,
    http::{HeaderValue, header::SEC_WEBSOCKET_EXTENSIONS},
};

const MESSAGE_BYTES_MAX: usize = 4096;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(offer) = HeaderValue::from_bytes(bytes) {
        negotiation::negotiate(&[(SEC_WEBSOCKET_EXTENSIONS, offer)].into_iter().collect());
    }
    let messages = read(bytes, 4096);
    assert!(
        messages
            .iter()
            .all(|message| message.len() <= MESSAGE_BYTES_MAX)
    );
    assert_eq!(
        messages,
        read(bytes, 15),
        "the size of reads does not matter"
    );
});

fn read(mut bytes: &[u8], read_bytes: usize) -> Vec<Message> {
    let mut receiver = receiver::Receiver::new(read_bytes, MESSAGE_BYTES_MAX, true);
    std::iter::from_fn(|| receiver.read(&mut bytes, &mut Vec::new()).ok()).collect()
}
