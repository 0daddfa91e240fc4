//! Follows and changes the relay's members (NIP-43, `ACC-2`).

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use osier::random_bytes;
use osier_nostr::{
    Audience, Event, EventKind, Filter, Prefix, PublicKey, Reason,
    nip::nip43::{self, Invite, Roster},
};
use osier_nostr_db::EventDbError;
use parking_lot::RwLock;
use tokio::{
    sync::{Mutex, Notify},
    task::block_in_place,
};

use crate::{limit, live::hub::Hub, query::scan::index_failure, relay::Relay, settings::Settings};

#[derive(Debug, Default)]
pub(crate) struct Membership {
    roster: RwLock<Roster>,
    is_loaded: AtomicBool,
    /// Held from the check of an invite until its use is recorded.
    changing: Mutex<()>,
    changed: Notify,
}

impl Membership {
    pub(crate) fn contains(&self, key: &PublicKey) -> bool {
        self.roster.read().contains(key)
    }

    pub(crate) fn members(&self) -> Vec<PublicKey> {
        self.roster.read().members().collect()
    }

    /// Has the member list checked, after moderators have allowed or banned a key.
    pub(crate) fn review_list(&self) {
        if self.is_loaded.load(Ordering::SeqCst) {
            self.changed.notify_one();
        }
    }

    fn record(&self, event: &Event, hub: &Hub) {
        self.roster.write().record(event);
        self.changed.notify_one();
        // A new member's connections notice with their next message.
        if event.kind() == nip43::REMOVE {
            hub.refresh_clients();
        }
    }
}

impl Relay {
    /// Reads the members once a policy needs them, and follows their changes. Blocks on the disk.
    pub(crate) fn load_members(&self, settings: &Settings) -> Result<(), EventDbError> {
        if !settings.nostr.has_members() || self.membership.is_loaded.load(Ordering::SeqCst) {
            return Ok(());
        }
        let Some(own) = settings.identity.relay_key else {
            return Ok(());
        };
        let changes = nip43::roster_filters(own);
        let membership = Arc::clone(&self.membership);
        let hub = Arc::downgrade(&self.hub);
        let followed = changes.clone();
        // Before the snapshot, to leave no gap. Recording an event twice is harmless.
        self.hub.observe(move |event| {
            if followed.iter().any(|filter| filter.matches(event))
                && let Some(hub) = hub.upgrade()
            {
                membership.record(event, &hub);
            }
        });
        for filter in changes {
            self.for_each_stored(own, filter, |event| {
                self.membership.roster.write().record(event);
            })?;
        }
        self.membership.is_loaded.store(true, Ordering::SeqCst);
        self.membership.changed.notify_one();
        Ok(())
    }

    pub(crate) fn new_invite(&self, sponsor: Option<PublicKey>) -> Result<Invite, Reason> {
        let nonce = random_bytes().map_err(|_| {
            Reason::new(
                Prefix::Error,
                "could not generate random bytes for an invite",
            )
        })?;
        Ok(Invite {
            issued_at: self.clock.now().wall,
            nonce,
            sponsor,
        })
    }

    pub(crate) async fn revoke_invite(&self, code: &str) -> Result<bool, Reason> {
        let invite = Invite::verify(bare(code), self.signer.key()?);
        let invite = invite.ok_or_else(|| {
            Reason::new(
                Prefix::Error,
                "this invite code was not issued by this relay",
            )
        })?;
        let _changing = self.membership.changing.lock().await;
        if self.membership.roster.read().is_revoked(&invite) {
            return Ok(false);
        }
        let event = self
            .signer
            .publish(&invite.revocation(self.clock.now().wall))
            .await?;
        self.membership.record(&event, &self.hub);
        Ok(true)
    }

    /// Carries out a request to join or leave, and returns the message of its `OK`.
    pub(crate) async fn join_or_leave(&self, request: &Event) -> Result<Reason, Reason> {
        nip43::check_request(request, self.clock.now().wall)?;
        let key = request.pubkey();
        if request.kind() == nip43::LEAVE {
            // Strangers must not queue for the lock.
            if self.membership.contains(&key) {
                self.change_member(nip43::REMOVE, key, None).await?;
            }
            return Ok(Reason::none());
        }
        let is_new = match self.audience(&key) {
            Audience::Members => false,
            Audience::Listed => self.change_member(nip43::ADD, key, None).await?,
            Audience::Everyone | Audience::Authenticated => {
                let invite = self.claim(request)?;
                self.change_member(nip43::ADD, key, Some(invite)).await?
            }
        };
        Ok(if is_new {
            Reason::none()
        } else {
            Reason::new(Prefix::Duplicate, "you are a member already")
        })
    }

    fn claim(&self, request: &Event) -> Result<Invite, Reason> {
        let code = request.values("claim").next().unwrap_or_default();
        let invite = Invite::verify(bare(code), self.signer.key()?)
            .ok_or_else(|| bad_code("is not valid here"))?;
        let expires_at = invite
            .issued_at
            .after(self.settings().server.invite_lifetime_s);
        if self.clock.now().wall >= expires_at {
            return Err(bad_code("has expired"));
        }
        let may_invite = |sponsor| {
            self.audience(&sponsor) >= self.settings().nostr.invite.max(Audience::Authenticated)
        };
        if self.membership.roster.read().is_revoked(&invite)
            || !invite.sponsor.is_none_or(may_invite)
        {
            return Err(bad_code("has been revoked"));
        }
        Ok(invite)
    }

    /// Publishes an add or remove event. Returns false if none was needed.
    pub(crate) async fn change_member(
        &self,
        kind: EventKind,
        key: PublicKey,
        invite: Option<Invite>,
    ) -> Result<bool, Reason> {
        let _changing = self.membership.changing.lock().await;
        let uses_max = self.settings().server.invite_uses_max;
        let now = self.clock.now().wall;
        let (draft, is_used_up) = {
            let roster = self.membership.roster.read();
            if roster.contains(&key) == (kind == nip43::ADD) {
                return Ok(false);
            }
            let is_used_up =
                invite.is_some_and(|invite| !roster.can_redeem(&invite, &key, uses_max));
            (roster.change(kind, key, invite.as_ref(), now), is_used_up)
        };
        let latest = now.after(limit::MEMBER_CHANGE_LEAD_S);
        // No burst of changes gets this far ahead.
        let follows_wrong_clock = draft.created_at > latest.after(10 * limit::MEMBER_CHANGE_LEAD_S);
        if follows_wrong_clock && invite.is_some() {
            return Err(Reason::new(
                Prefix::Restricted,
                "this key's removal is dated in the future, so no invite code admits it; ask the operator to add it",
            ));
        }
        if is_used_up {
            return Err(bad_code("is used up"));
        }
        if kind == nip43::ADD && draft.created_at > latest && !follows_wrong_clock {
            return Err(Reason::new(
                Prefix::RateLimited,
                "this key has joined too often; wait a minute",
            ));
        }
        let event = self.signer.publish(&draft).await?;
        // The observer may see it only after our answer.
        self.membership.record(&event, &self.hub);
        tracing::info!(%key, is_member = kind == nip43::ADD, "membership changed");
        Ok(true)
    }

    async fn publish_list(&self, own: PublicKey) -> Result<(), Reason> {
        let lists = Filter::default()
            .with_authors([own])
            .with_kinds([nip43::LIST]);
        let published = block_in_place(|| self.newest_stored(own, lists));
        let published = published.map_err(|error| index_failure(&error))?;
        let update = self.membership.roster.read().list_update(
            &self.index.lists(),
            published.as_ref(),
            self.clock.now().wall,
        );
        if let Some(update) = update {
            self.signer.publish(&update).await?;
        }
        Ok(())
    }
}

/// Keeps the member list up to date. Another node's list is no reason to publish, or two nodes that
/// are out of sync would keep correcting each other.
pub(crate) async fn publish_lists(relay: Arc<Relay>) {
    loop {
        relay.membership.changed.notified().await;
        if let Ok(key) = relay.signer.key()
            && let Err(reason) = relay.publish_list(key.pubkey()).await
        {
            tracing::warn!(reason = reason.text(), "could not publish the member list");
        }
        // Each version needs a second of its own.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// A pasted code may have quotes or spaces around it.
fn bare(code: &str) -> &str {
    code.trim_matches(|letter: char| !letter.is_ascii_alphanumeric())
}

fn bad_code(problem: &str) -> Reason {
    Reason::new(
        Prefix::Restricted,
        &format!("the invite code {problem}; ask for a new one"),
    )
}
