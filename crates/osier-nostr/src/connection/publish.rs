//! `EVENT` and `AUTH` (`NOS-216`). Every event gets exactly one `OK`.

use super::{Connection, Forwarding, Frame, Now, Output, Published, Purpose, send};
use crate::{
    event::{Event, EventForged, UnverifiedEvent},
    key::EventId,
    kind::EventKind,
    limit,
    message::RelayMessage,
    nip::{nip09, nip13, nip40, nip42, nip62, nip70},
    reason::{Prefix, Reason},
};

impl Connection {
    /// Hands a parsed event to a worker for verification.
    pub(super) fn verify(
        &mut self,
        purpose: Purpose,
        event: UnverifiedEvent,
        out: &mut Vec<Output>,
    ) {
        if self.unanswered >= limit::UNANSWERED_EVENTS_MAX {
            let reason = Reason::new(
                Prefix::RateLimited,
                "too many events are waiting for their OK",
            );
            return send(&ok_message(event.claimed_id(), Err(reason)), out);
        }
        self.unanswered += 1;
        if purpose == Purpose::Authenticate {
            self.authenticating.push(event.claimed_id());
        }
        out.push(Output::Verify { purpose, event });
    }

    pub(super) fn verified(
        &mut self,
        now: Now,
        purpose: Purpose,
        id: EventId,
        outcome: Result<Event, EventForged>,
        out: &mut Vec<Output>,
    ) {
        if purpose == Purpose::Authenticate {
            self.finish_auth(id);
        }
        let event = match outcome {
            Ok(event) => event,
            Err(forged) => {
                let reason = Reason::new(Prefix::Invalid, &forged.to_string());
                return self.answer(id, Err(reason), out);
            }
        };
        match purpose {
            Purpose::Authenticate => {
                let outcome = self.authenticate(now, &event);
                self.unanswered = self.unanswered.saturating_sub(1);
                // Not a `Frame::Answer`: `AUTH` does not count as a published event in the metrics.
                let text = ok_message(id, outcome).to_json();
                out.push(Output::Send(Frame::Text(text)));
                self.end_auth_grace(now, out);
            }
            Purpose::Publish => match self.admit(now, &event) {
                Err(reason) => self.answer(id, Err(reason), out),
                Ok(()) if event.kind().is_ephemeral() => out.push(Output::Broadcast(event)),
                Ok(()) => out.push(Output::Append(event)),
            },
        }
    }

    /// Stops waiting for this event if it is a pending `AUTH`.
    fn finish_auth(&mut self, id: EventId) {
        let at = self
            .authenticating
            .iter()
            .position(|pending| *pending == id);
        if let Some(at) = at {
            self.authenticating.swap_remove(at);
        }
    }

    /// Sends the `OK`. Also handles an `AUTH` that the driver refused before verifying it.
    pub(super) fn published(&mut self, id: EventId, outcome: Published, out: &mut Vec<Output>) {
        self.finish_auth(id);
        let result = match outcome {
            Published::Duplicate => Ok(Reason::new(
                Prefix::Duplicate,
                "this event is already stored",
            )),
            Published::Broadcast { listeners, reach } => broadcast(listeners, reach),
            Published::Stored => Ok(Reason::none()),
            Published::Accepted(reason) => Ok(reason),
            Published::Refused(reason) => Err(reason),
        };
        self.answer(id, result, out);
    }

    /// Adds the signer of a valid `AUTH` event to the connection's keys (`NOS-220`).
    fn authenticate(&mut self, now: Now, event: &Event) -> Result<Reason, Reason> {
        nip42::check(event, &self.challenge, &self.settings.urls, now.wall)?;
        let known = self
            .viewer
            .authenticated()
            .any(|key| *key == event.pubkey());
        if !known && self.viewer.authenticated().count() >= limit::AUTH_KEYS_MAX {
            let sentence = "this connection has authenticated too many keys";
            return Err(Reason::new(Prefix::RateLimited, sentence));
        }
        self.viewer.authenticate(event.pubkey());
        Ok(Reason::none())
    }

    /// Applies the relay's publishing policy (`NOS-32`). The index checks for deletion and
    /// replacement.
    fn admit(&self, now: Now, event: &Event) -> Result<(), Reason> {
        let settings = &self.settings;
        let invalid = |sentence: &str| Err(Reason::new(Prefix::Invalid, sentence));
        if event.kind() == EventKind::AUTH {
            return invalid("send events of kind 22242 with AUTH; they are not published");
        }
        if event.created_at() > now.wall.after(settings.newest_s) {
            return invalid("the event is dated too far in the future");
        }
        let oldest = settings.oldest_s.map(|oldest_s| now.wall.before(oldest_s));
        if oldest.is_some_and(|oldest| event.created_at() < oldest) {
            return invalid("the event is too old");
        }
        if nip40::is_expired(event, now.wall) {
            return invalid("the event has expired");
        }
        if event.json().len() > settings.event_bytes_max {
            return invalid(&format!("longer than {} bytes", settings.event_bytes_max));
        }
        if event.tags().len() > settings.event_tags_max {
            return invalid(&format!("more than {} tags", settings.event_tags_max));
        }
        let max = settings.content_chars_max;
        if event.content().len() > max && event.content().chars().count() > max {
            return invalid("the content is too long");
        }
        if !nip09::is_exempt_removal(event) {
            nip13::check(event, settings.min_pow)?;
        }
        nip62::check(event, &settings.vanish_urls)?;
        nip70::check(event, &self.viewer.authenticated().copied().collect())
    }

    fn answer(&mut self, id: EventId, result: Result<Reason, Reason>, out: &mut Vec<Output>) {
        self.unanswered = self.unanswered.saturating_sub(1);
        send(&ok_message(id, result), out);
    }
}

/// The `OK` for an ephemeral event, based on who may have received it (`NOS-32`).
fn broadcast(listeners: usize, reach: Forwarding) -> Result<Reason, Reason> {
    let obstacle = match reach {
        Forwarding::Topic => return Ok(Reason::none()),
        Forwarding::Alone if listeners > 0 => return Ok(Reason::none()),
        Forwarding::Alone => return Err(Reason::new(Prefix::Mute, NOBODY)),
        Forwarding::TooLarge => "it is too large to be forwarded to other nodes",
        Forwarding::TooMany => "too many events are being forwarded to other nodes",
    };
    if listeners > 0 {
        let sentence = format!("only clients of this node got it: {obstacle}");
        return Ok(Reason::warning(&sentence));
    }
    Err(Reason::new(Prefix::Mute, &format!("{NOBODY}; {obstacle}")))
}

const NOBODY: &str = "no client here is subscribed to this ephemeral event";

fn ok_message(id: EventId, result: Result<Reason, Reason>) -> RelayMessage {
    let accepted = result.is_ok();
    let (Ok(reason) | Err(reason)) = result;
    RelayMessage::Ok {
        id,
        accepted,
        reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// NOS-32.
    #[test]
    fn the_publisher_is_told_how_far_an_ephemeral_event_went() {
        assert_eq!(broadcast(0, Forwarding::Topic), Ok(Reason::none()));
        assert_eq!(broadcast(3, Forwarding::Alone), Ok(Reason::none()));
        for reach in [Forwarding::Alone, Forwarding::TooLarge, Forwarding::TooMany] {
            let refused = broadcast(0, reach).unwrap_err();
            assert_eq!(refused.prefix(), Some(Prefix::Mute), "{refused:?}");
        }
        for reach in [Forwarding::TooLarge, Forwarding::TooMany] {
            let remark = broadcast(1, reach).unwrap();
            assert!(
                remark.text().starts_with("warning: only clients"),
                "{remark:?}"
            );
        }
    }
}
