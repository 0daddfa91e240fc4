//! Checks each session's outcome against the messages on the wire and the known liars.

use osier_core::OrderKey;
use osier_session::{ClientEnd, CutReason, ProviderEnd, RequestKind, Streamed, Vouched};
use osier_sync::SessionEvent;

use super::exemption::Exemption;
use crate::{event::NodeIndex, node::Transport, world::World};

impl World {
    pub(crate) fn check_session_end(
        &mut self,
        node: NodeIndex,
        transport: &Transport,
        event: &SessionEvent,
    ) {
        let peer = transport.peer;
        let honest = !self.checks.is_liar(peer);
        match event {
            SessionEvent::AtPlace(_, event) => self.check_session_end(node, transport, event),
            SessionEvent::Refreshed(_)
            | SessionEvent::ClientEnded(ClientEnd::Drained(_) | ClientEnd::Excerpted(_))
                if self.checks.forged_streams.contains(&transport.stream) =>
            {
                let lie = self.checks.lies[peer];
                self.fail(format!(
                    "n{node} relies on a forged marker of n{peer} ({lie:?})"
                ));
            }
            // Another refresh may have changed the cache since, so it is checked with the verdict.
            SessionEvent::ClientEnded(ClientEnd::Drained(evidence))
                if evidence.version() == RequestKind::Refresh.number() =>
            {
                self.checks.drained += 1;
            }
            SessionEvent::ClientEnded(ClientEnd::Drained(_)) => {
                self.checks.drained += 1;
                if let Some(what) = self.drained_wrongly(node, transport) {
                    let lie = self.checks.lies[peer];
                    self.fail(format!("n{node} drained n{peer} ({lie:?}), and {what}"));
                }
            }
            // What these prove is checked when a verdict relies on it.
            SessionEvent::ClientEnded(
                ClientEnd::Excerpted(_) | ClientEnd::Runs(_) | ClientEnd::Delivered,
            ) => {}
            SessionEvent::ClientEnded(end) => {
                self.checks.undrained += 1;
                match end {
                    ClientEnd::Fault(fault) if honest && fault.blames_peer() => {
                        self.fail(format!("n{node} blames honest n{peer}: {fault}"));
                    }
                    ClientEnd::Cut { reason } if honest && !self.may_be_cut(transport, *reason) => {
                        self.fail(format!("n{node} rejects honest n{peer}: {reason:?}"));
                    }
                    _ => {}
                }
            }
            // Liars are honest as clients, but a lying provider can provoke a fault itself.
            SessionEvent::ProviderEnded(ProviderEnd::Fault(fault))
                if fault.blames_peer() && !self.checks.is_liar(node) =>
            {
                self.fail(format!("provider n{node} blames honest n{peer}: {fault}"));
            }
            _ => {}
        }
    }

    /// Whether a session with an honest provider may end incomplete.
    fn may_be_cut(&self, transport: &Transport, reason: CutReason) -> bool {
        match reason {
            CutReason::Unauthentic => {
                self.checks.has_bad_signers && self.checks.excuses(Exemption::UnauthenticFlood)
            }

            CutReason::Withheld | CutReason::Head => {
                self.checks.limits_writers(transport.topic)
                    && self.checks.excuses(Exemption::AccessInTransit)
            }
            _ => false,
        }
    }

    /// Verifies a drained session again: the marker's bindings, its count, and the store.
    fn drained_wrongly(&self, node: NodeIndex, transport: &Transport) -> Option<String> {
        let transcript = &transport.transcript;
        let Some(ack) = &transcript.ack else {
            return Some("it was never granted".to_owned());
        };
        let Some((signer, marker)) = transcript.markers.first() else {
            return Some("no marker came".to_owned());
        };
        let counted = transcript.repaired || counts(transcript, marker.streamed);
        let bindings = [
            ("signer", *signer == self.node_id(transport.peer)),
            ("topic", marker.topic == transport.topic),
            ("session", marker.session == ack.session),
            ("requester", marker.requester == self.node_id(node)),
            ("request", Some(marker.request) == transcript.request),
            ("snapshot", same_snapshot(&marker.covers, ack)),
            ("count or last entry", counted),
        ];
        if let Some((field, _)) = bindings.iter().find(|(_, matches)| !matches) {
            return Some(format!("the marker has the wrong {field}"));
        }
        let window = marker.covers.window.map(|window| window.floor);
        let floor = match marker.covers.coverage {
            osier_core::Coverage::Complete => OrderKey::MIN,
            osier_core::Coverage::From { floor } => floor,
        };
        let floor = window.unwrap_or(OrderKey::MIN).max(floor);
        self.checks
            .lacks(node, transport.topic, ack.session, floor, None)
    }
}

fn same_snapshot(covers: &Vouched, ack: &osier_session::HelloAck) -> bool {
    covers.set == ack.summary.set && covers.state == ack.summary.state
}

fn counts(transcript: &crate::node::Transcript, streamed: Streamed) -> bool {
    match streamed {
        Streamed::Nothing => transcript.count == 0,
        Streamed::Entries { count, last } => {
            count == transcript.count && Some(last) == transcript.last
        }
    }
}
