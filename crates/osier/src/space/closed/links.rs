//! Invites, device links and recovery links.

use std::{num::NonZeroU32, time::Duration};

use osier_core::{LinkKey, NodeSecret, RecordHash, SpaceLink, SpaceLinkKind};
use osier_roster::{Change, Handover};
use osier_runtime::random_bytes;
use osier_status::RosterError;
use osier_store::SpaceNote;
use osier_sync::{RosterCommand, TermPlan};

use super::refused;
use crate::{Error, Result, Space, page::blocking};

/// The seeds that are kept. A call whose outcome is unknown may have made any of the last few the recovery link.
const SEEDS_KEPT_MAX: usize = 16;

type Seed = [u8; 32];

impl Space {
    /// Makes an invite for `uses` people. Only an admin can. The server's clock counts its `lifetime`.
    ///
    /// # Errors
    /// If `uses` is 0, and as for any change: see [`RosterError`].
    pub async fn invite(&self, uses: u32, lifetime: Option<Duration>) -> Result<SpaceLink> {
        let uses = NonZeroU32::new(uses)
            .ok_or_else(|| Error::invalid("an invite has at least one use"))?;
        let lifetime_ms =
            lifetime.map(|lifetime| u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX));
        self.open_link(SpaceLinkKind::Invite, |key| Change::Invite {
            key,
            uses,
            lifetime_ms,
        })
        .await
    }

    /// Ends an invite. Those who have used it stay.
    ///
    /// # Errors
    /// As for any change: see [`RosterError`].
    pub async fn close_invite(&self, key: LinkKey) -> Result<()> {
        self.change(Change::CloseInvite(key)).await.map(drop)
    }

    /// Makes a link that adds one device to this member, within ten minutes.
    ///
    /// # Errors
    /// As for any change: see [`RosterError`].
    pub async fn device_link(&self) -> Result<SpaceLink> {
        self.open_link(SpaceLinkKind::Device, Change::OpenDeviceLink)
            .await
    }

    async fn open_link(
        &self,
        kind: SpaceLinkKind,
        change: impl FnOnce(LinkKey) -> Change,
    ) -> Result<SpaceLink> {
        let seed = kind.seed(random_bytes()?);
        let record = self
            .change(change(LinkKey::of(&SpaceLink::secret_of(&seed))))
            .await?;
        Ok(SpaceLink::new(self.ticket()?, record, seed))
    }

    /// The link with which this member can add a device at any time, as after losing all others. The owner's also
    /// moves the space. Whoever has it is that member.
    ///
    /// Only the device that has made it has it, until [`Space::forget_recovery_link`].
    ///
    /// # Errors
    /// If the space is not closed, or the store cannot be read.
    pub fn recovery_link(&self) -> Result<Option<SpaceLink>> {
        let log = self.log()?;
        let member = log.roster().member_of(self.node.id());
        let current = member.and_then(|member| log.roster().member(member));
        let is_current = |seed: &Seed| {
            Some(LinkKey::of(&SpaceLink::secret_of(seed))) == current.map(|member| member.recovery)
        };
        if let Some(seed) = self.seeds()?.into_iter().find(is_current) {
            return self.recovery_link_of(seed).map(Some);
        }
        // This node has left the space, and joined it again.
        let kept = self.node.leftover(self.id())?.recovery_link;
        Ok(kept.filter(|link| Some(link.key()) == current.map(|member| member.recovery)))
    }

    /// Erases the recovery link from this device, so that a thief does not get it. Call it once the link is saved.
    ///
    /// # Errors
    /// If the space is not closed, or the store cannot be written.
    pub async fn forget_recovery_link(&self) -> Result<()> {
        self.require_closed()?;
        self.node.discard_leftover(self.id()).await?;
        self.write_seeds(None).await
    }

    /// Replaces a recovery link that may be in other hands, and returns the new one. This device keeps that until
    /// [`Space::forget_recovery_link`].
    ///
    /// # Errors
    /// If `old` is not the member's present recovery link, and as for any change: see [`RosterError`].
    pub async fn replace_recovery_link(&self, old: &SpaceLink) -> Result<SpaceLink> {
        let signer = self.signer(Some(old))?;
        let seed = random_bytes()?;
        self.keep_seed(seed).await?;
        let key = LinkKey::of(&SpaceLink::secret_of(&seed));
        let command = if self.log()?.roster().owner_key() == old.key() {
            RosterCommand::Term {
                owner_key: signer,
                plan: TermPlan {
                    owner_key: Some(key),
                    ..TermPlan::default()
                },
                handover: Handover::Drained,
            }
        } else {
            RosterCommand::Change {
                change: Change::ReplaceRecovery(key),
                signer: Some(signer),
            }
        };
        self.command(command).await?;
        self.recovery_link_of(seed)
    }

    /// The key of a recovery link that the caller has given, or that this device still has.
    pub(super) fn signer(&self, link: Option<&SpaceLink>) -> Result<NodeSecret> {
        let Some(link) = link else {
            let why = "this takes the owner's recovery link, and this device does not have it; pass the saved one";
            let kept = self.recovery_link()?.map(|link| link.secret());
            return kept.ok_or_else(|| refused(RosterError::NotPermitted(why.to_owned())));
        };
        if link.space() != self.id() {
            return Err(Error::invalid(format!(
                "this link is for another space, {:?}",
                link.name()
            )));
        }
        Ok(link.secret())
    }

    /// It names the first record, so it outlasts any loss that its member does.
    fn recovery_link_of(&self, seed: Seed) -> Result<SpaceLink> {
        let first = RecordHash::first_of(self.id());
        Ok(SpaceLink::new(self.ticket()?, first, seed))
    }

    fn seeds(&self) -> Result<Vec<Seed>> {
        let note = self
            .node
            .inner
            .store()?
            .space_note(self.id(), SpaceNote::RecoverySeed)?;
        Ok(note.unwrap_or_default().as_chunks().0.to_vec())
    }

    /// A seed is durable before its key is in any request.
    pub(super) async fn keep_seed(&self, seed: Seed) -> Result<()> {
        let _guard = self.node.inner.spaces.ownership.lock().await;
        let mut seeds = self.seeds()?;
        // The present link must survive any number of failed calls.
        let present = self.recovery_link().ok().flatten().map(|link| link.key());
        seeds.sort_by_cached_key(|seed| Some(LinkKey::of(&SpaceLink::secret_of(seed))) == present);
        seeds.push(seed);
        seeds.drain(..seeds.len().saturating_sub(SEEDS_KEPT_MAX));
        self.write_seeds(Some(seeds.concat())).await
    }

    async fn write_seeds(&self, seeds: Option<Vec<u8>>) -> Result<()> {
        let store = self.node.inner.store()?;
        let id = self.id();
        blocking(move || Ok(store.set_space_note(id, SpaceNote::RecoverySeed, seeds.as_deref())?))
            .await
    }
}
