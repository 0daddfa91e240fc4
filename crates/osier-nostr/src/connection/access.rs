//! Applies the read policy to new and open requests (`ACC-1`, `ACC-202`).

use std::mem::take;

use super::{Connection, Now, Output};
use crate::{
    audience::Audience,
    filter::Filter,
    message::{Refusal, Target},
    nip::nip43,
    reason::{Prefix, Reason},
    subscription::SubscriptionId,
};

impl Connection {
    pub(super) fn check_read(&self) -> Result<(), Reason> {
        self.check(self.settings.read, "read")
    }

    /// Refuses the client unless it belongs to `audience`.
    pub fn check(&self, audience: Audience, action: &str) -> Result<(), Reason> {
        // Asking a banned key to authenticate again would send its client in circles.
        if self.audience == Audience::Everyone
            && audience != Audience::Everyone
            && !self.viewer.is_anonymous()
        {
            return Err(Reason::new(Prefix::Restricted, "your key is banned here"));
        }
        audience.admit(self.audience, action)
    }

    /// Opens a subscription if the policy allows it, or holds it for an `AUTH` on its way.
    pub(super) fn req_if_allowed(
        &mut self,
        now: Now,
        id: SubscriptionId,
        filters: Vec<Filter>,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        self.held.remove(&id);
        let allowed = if self.settings.has_members() && nip43::asks_for_invite(&filters) {
            self.check(self.settings.invite, "ask for invites")
        } else {
            self.check_read()
        };
        let Err(reason) = allowed else {
            return self.req(now, id, filters, out);
        };
        let refuse = |reason| Target::Request(id.clone()).refuse(reason);
        if self.deferred.is_none() || self.held.len() >= self.settings.subscriptions_max {
            return Err(refuse(reason));
        }
        self.weigh(&filters).map_err(refuse)?;
        self.close(&id, out);
        self.held.insert(id, filters);
        out.push(Output::StartAuthGrace);
        Ok(())
    }

    /// Serves or refuses the held requests, once the grace period is over.
    pub(super) fn release_held(&mut self, now: Now, out: &mut Vec<Output>) {
        if self.deferred.is_some() {
            return;
        }
        for (id, filters) in take(&mut self.held) {
            if let Err(refusal) = self.req_if_allowed(now, id, filters, out) {
                self.refuse(refusal, out);
            }
        }
        for (id, (filter, frame)) in take(&mut self.held_sessions) {
            if let Err(refusal) = self.neg_open(now, id, filter, frame, out) {
                self.refuse(refusal, out);
            }
        }
    }

    /// Ends all requests of a client that may no longer read.
    pub(super) fn set_audience(&mut self, now: Now, audience: Audience, out: &mut Vec<Output>) {
        self.audience = audience;
        let allowed = self.check_read();
        let could_read = std::mem::replace(&mut self.may_read, allowed.is_ok());
        if could_read && let Err(reason) = allowed {
            for generation in self.counts.keys().copied().collect::<Vec<_>>() {
                out.push(Output::Stop { generation });
                self.counted(generation, Err(reason.clone()), out);
            }
            let deferred = self.deferred.iter().flatten().map(|(id, _)| id);
            let subscriptions = self
                .subscriptions
                .iter()
                .map(|subscription| &subscription.id);
            let requests = subscriptions.chain(deferred).cloned();
            let sessions = self.sessions.values().map(|session| session.id.clone());
            let open = requests
                .map(Target::Request)
                .chain(sessions.map(Target::Negentropy));
            for target in open.collect::<Vec<_>>() {
                self.refuse(target.refuse(reason.clone()), out);
            }
        }
        self.release_held(now, out);
    }
}
