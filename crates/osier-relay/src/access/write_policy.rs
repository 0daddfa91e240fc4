//! Decides whether a client may publish a verified event (`ACC-1`). The plugin runs between
//! [`Relay::admit`] and [`Relay::accept`].

use std::sync::Arc;

use osier_nostr::{
    Audience, Connection, Event, EventKind, Filter, Letter, Prefix, Published, Reason, inbox,
    nip::{nip09, nip43, nip70},
};
use osier_nostr_db::EventDbError;
use tokio::task::block_in_place;

use crate::{
    limit,
    query::scan::index_failure,
    relay::Relay,
    server::connection_handle::{ConnectionEvent, ConnectionHandle},
};

impl Relay {
    pub(crate) fn admit(&self, event: &Event, client: &Connection) -> Result<(), Reason> {
        if let Some(refusal) = self.index.lists().refusal(event) {
            return Err(refusal);
        }
        self.check_writer(event, client)?;
        self.index.db().settings().gate.check_write(event)?;
        // An author who has used up the quota must still be able to take events back.
        if nip09::is_exempt_removal(event) {
            return Ok(());
        }
        let refusal = self
            .quota
            .read()
            .charge_key(event.pubkey(), self.clock.now().instant);
        match refusal {
            Some(reason) => Err(reason),
            None => Ok(()),
        }
    }

    /// Stores, forwards or carries out an event. Its `OK` arrives in the client's inbox.
    pub(crate) fn accept(self: &Arc<Self>, handle: &Arc<ConnectionHandle>, event: Event) {
        if !matches!(event.kind(), nip43::JOIN | nip43::LEAVE)
            || !self.settings().nostr.has_members()
        {
            return self.ingest.publish(handle, event);
        }
        let relay = Arc::clone(self);
        let handle = Arc::clone(handle);
        tokio::spawn(async move {
            let done = relay.join_or_leave(&event).await;
            let outcome = done.map_or_else(Published::Refused, Published::Accepted);
            handle.post(ConnectionEvent::Published {
                id: event.id(),
                outcome,
            });
        });
    }

    fn check_writer(&self, event: &Event, client: &Connection) -> Result<(), Reason> {
        let settings = client.settings();
        match event.kind() {
            nip43::JOIN if settings.has_members() => return Ok(()),
            // Flotilla leaves out the tag that asks for this check.
            nip43::LEAVE if settings.has_members() => {
                return nip70::check_author(
                    event,
                    &client.viewer().authenticated().copied().collect(),
                );
            }
            nip43::INVITE if settings.has_members() => {
                return Err(Reason::new(
                    Prefix::Blocked,
                    "only the relay issues invites",
                ));
            }
            _ => {}
        }
        let Err(refusal) = client.check(settings.write, "publish") else {
            return Ok(());
        };
        // The signature proves enough, so clients without `AUTH` work too.
        let may_write = |key| self.audience(&key) >= settings.write.max(Audience::Members);
        if may_write(event.pubkey()) {
            return Ok(());
        }
        if settings.inbox && inbox::recipients(event).into_iter().any(may_write) {
            return Ok(());
        }
        // Former users may remove their events (NIP-62), but strangers get no storage this way.
        if nip09::is_exempt_removal(event)
            && block_in_place(|| self.has_something_to_remove(event))
                .map_err(|error| index_failure(&error))?
        {
            return Ok(());
        }
        Err(refusal)
    }

    /// Earlier requests do not count, or each would justify the next (`ACC-201`). Their number is
    /// limited whatever their dates, which the signer chooses.
    fn has_something_to_remove(&self, request: &Event) -> Result<bool, EventDbError> {
        let key = request.pubkey();
        let max = limit::FORMER_USER_REMOVALS_MAX;
        let signed = |limit| {
            Filter::default()
                .with_authors([key])
                .with_limit(Some(limit))
        };
        let mut earlier = 0;
        let mut found = false;
        self.for_each_stored(key, signed(max).with_kinds([request.kind()]), |_| {
            earlier += 1;
        })?;
        if earlier >= max {
            return Ok(false);
        }
        // Enough to get past the requests of both kinds.
        self.for_each_stored(key, signed(2 * max), |event| {
            found |= event.kind() != request.kind() && event.kind() != EventKind::VANISH;
        })?;
        let received = Filter::default()
            .with_kinds([EventKind::GIFT_WRAP])
            .with_tag(Letter::P, [key.to_string()]);
        Ok(found || self.newest_stored(key, received)?.is_some())
    }
}
