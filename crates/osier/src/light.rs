//! Light nodes: their role, and telling a cache what the application reads.

use std::{fmt, str::FromStr};

use osier_core::Role;
use osier_session::Demand;
use osier_store::Store;

use crate::{error::Result, page::blocking, topic::Topic};

/// The most that a light node keeps of a topic: twenty screens, in a few hundred kilobytes.
pub(crate) const LIGHT_ENTRIES: u64 = 1_000;

/// What a node keeps of a topic. [`Role`] is frozen, and reports a light node as a replay node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinRole {
    /// It syncs in this role.
    Replica(Role),
    /// It caches what its application shows.
    Light,
}

/// The text is not a [`JoinRole`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a role: use archive, replay, peer or light")]
pub struct JoinRoleTextInvalid(String);

impl Topic {
    /// Whether this node has joined the topic with [`JoinOptions::light`](crate::JoinOptions::light).
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn is_light(&self) -> Result<bool> {
        Ok(self.demand()?.is_some())
    }

    /// Whether it also keeps a cache and not a replica, for the wording of a status.
    #[doc(hidden)]
    pub fn is_cache(&self) -> Result<bool> {
        Ok(self.inner.store()?.is_cache(self.id())?)
    }

    pub(crate) fn join_role(&self) -> Result<JoinRole> {
        Ok(JoinRole::new(self.role(), self.is_light()?))
    }

    fn demand(&self) -> Result<Option<Demand>> {
        let settings = self.inner.store()?.settings(self.id())?;
        Ok(settings.and_then(|settings| settings.light))
    }

    /// Has a light node cache this much from now on. Waits for the older entries if they are to
    /// precede the cached ones, and an archive is in reach.
    pub(crate) async fn raise_demand(&self, demand: Demand) -> Result<()> {
        let (Some(before), Some(node)) = (self.demand()?, self.inner.running()) else {
            return Ok(());
        };
        // A topic that a space is joining is in the store a moment before the engine has it.
        let joined = self.inner.lock_topic(self.id()).await;
        if before < demand {
            let store = self.inner.store()?;
            let id = self.id();
            let raise = move || {
                store.edit_settings(id, |settings| {
                    settings.light = settings.light.map(|stored| stored.max(demand));
                })
            };
            blocking(move || Ok(raise()?)).await?;
        }
        drop(joined);
        Ok(node.raise_demand(self.id(), demand).await?)
    }
}

/// Makes light the replay topics that a browser of release 0.2.0 has joined (`LGT-13`).
pub(crate) fn migrate(store: &Store) -> Result<()> {
    for (topic, record) in store.topics()? {
        if record.role == Role::Replay && store.settings(topic)?.is_none() {
            // Its application may have read all of it, and hold a cursor.
            store.edit_settings(topic, |settings| settings.light = Some(Demand::Recent))?;
        }
    }
    Ok(())
}

impl JoinRole {
    pub(crate) fn new(role: Role, is_light: bool) -> Self {
        if is_light && role == Role::Replay {
            Self::Light
        } else {
            Self::Replica(role)
        }
    }

    /// What the frozen types report.
    pub const fn reported(self) -> Role {
        match self {
            Self::Replica(role) => role,
            Self::Light => Role::Replay,
        }
    }
}

impl fmt::Display for JoinRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replica(role) => role.fmt(f),
            Self::Light => f.write_str("light"),
        }
    }
}

impl FromStr for JoinRole {
    type Err = JoinRoleTextInvalid;

    fn from_str(text: &str) -> std::result::Result<Self, JoinRoleTextInvalid> {
        if text == "light" {
            return Ok(Self::Light);
        }
        let role = text
            .parse()
            .map_err(|_| JoinRoleTextInvalid(text.chars().take(40).collect()))?;
        Ok(Self::Replica(role))
    }
}
