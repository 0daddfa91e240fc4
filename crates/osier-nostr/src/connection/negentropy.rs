//! `NEG-OPEN`, `NEG-MSG` and `NEG-CLOSE` (`NOS-237`).

use osier_core::Duration;

use super::{Connection, Now, Output, Session, send};
use crate::{
    filter::Filter,
    limit,
    message::{Refusal, RelayMessage, Target},
    nip::nip77::NegEnd,
    reason::{Prefix, Reason},
    subscription::{Generation, SubscriptionId},
};

impl Connection {
    /// Opens a session, replacing one with the same id.
    pub(super) fn neg_open(
        &mut self,
        now: Now,
        id: SubscriptionId,
        filter: Filter,
        frame: Vec<u8>,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        self.neg_close(&id, out);
        let refuse = |reason| Target::Negentropy(id.clone()).refuse(reason);
        let weight = self.admit_session(&filter).map_err(refuse)?;
        let gated = self.viewer.access(&filter).refusal();
        if let Some(reason) = self.check_read().err().or(gated) {
            if !self.may_hold_session(&frame) {
                return Err(refuse(reason));
            }
            self.held_sessions.insert(id, (filter, frame));
            out.push(Output::StartAuthGrace);
            return Ok(());
        }
        let generation = self.next_generation();
        let session = Session {
            id,
            weight,
            opened_at: now.instant,
            progress_at: now.instant,
            is_busy: true,
        };
        self.sessions.insert(generation, session);
        let viewer = self.viewer.clone();
        out.push(Output::NegOpen {
            generation,
            filter,
            viewer,
            frame,
        });
        Ok(())
    }

    /// Whether a session may wait for an `AUTH` on its way. The waiting frames fit in one message.
    fn may_hold_session(&self, frame: &[u8]) -> bool {
        let waiting = self.held_sessions.values().map(|(_, frame)| frame.len());
        self.deferred.is_some() && waiting.sum::<usize>() + frame.len() <= limit::MESSAGE_BYTES_MAX
    }

    pub(super) fn open_sessions(&self) -> usize {
        self.sessions.len() + self.held_sessions.len()
    }

    /// Checks that there is room for the session, and returns its filter's weight.
    fn admit_session(&self, filter: &Filter) -> Result<usize, Reason> {
        if !self.settings.negentropy {
            let sentence = "negentropy is disabled on this relay";
            return Err(Reason::new(Prefix::Unsupported, sentence));
        }
        if self.open_sessions() >= self.settings.subscriptions_max {
            let sentence = "too many sessions are open";
            return Err(Reason::new(Prefix::RateLimited, sentence));
        }
        self.weigh(std::slice::from_ref(filter))
    }

    /// Forwards a client frame. The two sides must alternate.
    pub(super) fn neg_msg(
        &mut self,
        id: SubscriptionId,
        frame: Vec<u8>,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        let (prefix, sentence) = match self
            .sessions
            .iter_mut()
            .find(|(_, session)| session.id == id)
        {
            None => (Prefix::Closed, "no such session is open"),
            Some((_, session)) if session.is_busy => (
                Prefix::Invalid,
                "wait for the reply before sending the next NEG-MSG",
            ),
            Some((&generation, session)) => {
                session.is_busy = true;
                out.push(Output::NegFrame { generation, frame });
                return Ok(());
            }
        };
        Err(Refusal::new(Target::Negentropy(id), prefix, sentence))
    }

    /// Ends a session without a reply. Unknown ids are ignored.
    pub(super) fn neg_close(&mut self, id: &SubscriptionId, out: &mut Vec<Output>) {
        self.held_sessions.remove(id);
        let found = self.sessions.iter().find(|(_, session)| session.id == *id);
        if let Some((&generation, _)) = found {
            self.sessions.remove(&generation);
            out.push(Output::Stop { generation });
        }
    }

    pub(super) fn neg_answered(
        &mut self,
        now: Now,
        generation: Generation,
        outcome: Result<Vec<u8>, NegEnd>,
        out: &mut Vec<Output>,
    ) {
        let Some(session) = self.sessions.get_mut(&generation) else {
            return;
        };
        match outcome {
            Ok(frame) => {
                session.is_busy = false;
                session.progress_at = now.instant;
                let id = session.id.clone();
                send(&RelayMessage::NegMsg { id, frame }, out);
            }
            Err(end) => self.end_session(generation, end, out),
        }
    }

    /// Ends sessions that are idle or have held their snapshot for too long (`NOS-237`, `NOS-47`).
    pub(super) fn expire_sessions(&mut self, now: Now, out: &mut Vec<Output>) {
        let idle_after = self.settings.neg_idle;
        let max_age = Duration::from_millis(limit::SNAPSHOT_MS);
        let mut ended = Vec::new();
        for (&generation, session) in &self.sessions {
            if now.instant.since(session.opened_at) >= max_age {
                ended.push((generation, NegEnd::too_long()));
            } else if !session.is_busy && now.instant.since(session.progress_at) >= idle_after {
                ended.push((generation, NegEnd::idle()));
            }
        }
        for (generation, end) in ended {
            self.end_session(generation, end, out);
        }
    }

    fn end_session(&mut self, generation: Generation, end: NegEnd, out: &mut Vec<Output>) {
        if let Some(Session { id, .. }) = self.sessions.remove(&generation) {
            let NegEnd { reason, cap, .. } = end;
            out.push(Output::Stop { generation });
            send(&RelayMessage::NegErr { id, reason, cap }, out);
        }
    }
}
