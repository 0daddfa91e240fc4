//! Chooses among a client's permessage-deflate offers (RFC 7692, sections 5 and 7.1).

use std::fmt;

use tokio_tungstenite::tungstenite::http::{
    HeaderMap, HeaderValue,
    header::{SEC_WEBSOCKET_EXTENSIONS, USER_AGENT},
};

/// What the client demands of our compressor. Displays as the response header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Deflate {
    pub(super) no_context_takeover: bool,
    pub(super) max_window_bits: Option<u8>,
}

/// Accepts the first offer that we can meet, and returns it with the response header (`NOS-41`).
pub(crate) fn negotiate(headers: &HeaderMap) -> Option<(Deflate, HeaderValue)> {
    if is_safari_15(headers) {
        return None;
    }
    let values = headers.get_all(SEC_WEBSOCKET_EXTENSIONS).into_iter();
    // Even a quoted value must be a token (RFC 6455, section 9.1), so it holds no separator.
    let deflate = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .find_map(accept)?;
    Some((deflate, deflate.to_string().try_into().ok()?))
}

/// It ignores `client_no_context_takeover`, so its second message could not be inflated. Every
/// browser on iOS 15 has its engine.
fn is_safari_15(headers: &HeaderMap) -> bool {
    let agent = headers
        .get(USER_AGENT)
        .and_then(|value| value.to_str().ok());
    agent.is_some_and(|agent| {
        agent.contains("AppleWebKit/")
            && (agent.contains(" OS 15_") || agent.contains(" Version/15."))
    })
}

fn accept(offer: &str) -> Option<Deflate> {
    let mut parts = offer.split(';').map(str::trim);
    parts.next().filter(|name| *name == "permessage-deflate")?;
    let mut deflate = Deflate::default();
    let mut seen = Vec::new();
    for part in parts {
        let (name, bits) = match part.split_once('=') {
            Some((name, value)) => (name.trim(), Some(window_bits(value.trim())?)),
            None => (part, None),
        };
        match (name, bits) {
            _ if seen.contains(&name) => return None,
            ("server_no_context_takeover", None) => deflate.no_context_takeover = true,
            // zlib cannot compress with a window of 8 bits.
            ("server_max_window_bits", Some(9..)) => deflate.max_window_bits = bits,
            ("client_no_context_takeover", None) | ("client_max_window_bits", _) => {}
            _ => return None,
        }
        seen.push(name);
    }
    Some(deflate)
}

fn window_bits(value: &str) -> Option<u8> {
    let unquoted = value
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    (8..=15_u8).find(|bits| bits.to_string() == unquoted.unwrap_or(value))
}

impl fmt::Display for Deflate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Every client must support this parameter. It spares us a window per connection.
        f.write_str("permessage-deflate; client_no_context_takeover")?;
        if self.no_context_takeover {
            f.write_str("; server_no_context_takeover")?;
        }
        if let Some(bits) = self.max_window_bits {
            write!(f, "; server_max_window_bits={bits}")?;
        }
        Ok(())
    }
}
