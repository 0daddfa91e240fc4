//! The lines to and from a plugin: <https://github.com/hoytech/strfry/blob/master/docs/plugins.md>.

use std::net::IpAddr;

use osier_nostr::{Event, Prefix, PublicKey, Reason, Seconds};
use serde_json::{Value, json};

use super::PluginError;

#[derive(Debug)]
pub(crate) struct Request<'a> {
    pub(crate) event: Event,
    pub(crate) received_at: Seconds,
    pub(crate) source: RequestSource<'a>,
    pub(crate) authed: Option<PublicKey>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum RequestSource<'a> {
    Client(IpAddr),
    /// The stored events of the relay at this URL.
    Sync(&'a str),
    /// Its live events.
    Stream(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Decision {
    Accept,
    Reject(Reason),
    /// Drop the event, but acknowledge it.
    ShadowReject,
}

impl Request<'_> {
    pub(super) fn line(&self) -> String {
        let (source, info) = match self.source {
            RequestSource::Client(ip) => match ip.to_canonical() {
                IpAddr::V4(ip) => ("IP4", json!(ip)),
                IpAddr::V6(ip) => ("IP6", json!(ip)),
            },
            RequestSource::Sync(url) => ("Sync", json!(url)),
            RequestSource::Stream(url) => ("Stream", json!(url)),
        };
        // Sorted keys, as from strfry, for scripts that match the line as text.
        let mut request = json!({
            "event": serde_json::from_str::<Value>(self.event.json()).ok(),
            "receivedAt": self.received_at.get(),
            "sourceInfo": info,
            "sourceType": source,
            "type": "new",
        });
        if let Some(key) = self.authed {
            request["authed"] = key.to_string().into();
        }
        format!("{request}\n")
    }

    /// Returns `None` for a line that is not JSON. strfry skips those, so plugins print them.
    pub(super) fn read_answer(&self, line: &[u8]) -> Result<Option<Decision>, PluginError> {
        let Ok(answer) = serde_json::from_slice::<Value>(line) else {
            return Ok(None);
        };
        if answer["id"].as_str() != Some(&self.event.id().to_string()) {
            return Err(PluginError::Garbage("an answer without the event's id"));
        }
        Ok(Some(match answer["action"].as_str() {
            Some("accept") => Decision::Accept,
            Some("reject") => Decision::Reject(reason(answer["msg"].as_str().unwrap_or_default())),
            Some("shadowReject") => Decision::ShadowReject,
            _ => return Err(PluginError::Garbage("an unknown action")),
        }))
    }
}

/// Adds the prefix that NIP-01 requires, unless the message has one.
fn reason(message: &str) -> Reason {
    match message.split_once(':') {
        Some((word, _)) if !word.is_empty() && !word.contains(' ') => Reason::verbatim(message),
        _ if message.is_empty() => Reason::new(Prefix::Blocked, "refused by the write policy"),
        _ => Reason::new(Prefix::Blocked, message),
    }
}
