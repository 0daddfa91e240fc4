//! This node as the server of other people's closed spaces (`CLO-3`).

use std::{collections::BTreeMap, sync::Weak, time::Duration};

use osier_core::{Hosting, KeyCache, Role, ServerToken, Ticket, Timestamp, TokenId, TopicId};
use osier_runtime::{HostAsk, random_bytes, wall_clock};
use osier_session::{HostRefusal, HostRequest};
use osier_store::SpaceNote;
use tokio::sync::mpsc;

use crate::{
    Error, Osier, Result, Space, Topic,
    light::JoinRole,
    node::{Inner, JoinPlan},
    page::blocking,
};

/// A server token, as its server knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct IssuedToken {
    /// As [`ServerToken::id`].
    pub id: TokenId,
    /// How many spaces it is for. `None` for a token of release 0.3.0, which is listed once it has a space.
    pub spaces_max: Option<u32>,
    /// After this, it brings no further space.
    pub until: Option<Timestamp>,
    /// See [`Osier::withdraw_server_token`].
    pub is_withdrawn: bool,
    /// See [`Osier::limit_server_token`].
    pub bytes_max: Option<u64>,
    /// The spaces that this node has taken with it.
    pub spaces: Vec<TopicId>,
    /// What their entries take on this node.
    pub bytes: u64,
}

impl Osier {
    /// Issues a token with which somebody can put up to `spaces` closed spaces on this node, within `lifetime`.
    ///
    /// This node then archives them, and can read them. Leaving a space frees its place.
    /// The token names this node's present addresses.
    ///
    /// # Errors
    /// If `spaces` is 0, the node is offline, or it runs in a browser.
    pub fn server_token(&self, spaces: u32, lifetime: Option<Duration>) -> Result<ServerToken> {
        if spaces == 0 {
            return Err(Error::invalid("a token is for at least one space"));
        }
        if self.inner.is_evictable() {
            return Err(Error::invalid(
                "a browser cannot be a server, because its store may be deleted",
            ));
        }
        let node = self.inner.running().filter(|_| !self.inner.is_isolated());
        let addresses = node.ok_or(Error::Offline)?.addresses();
        let until = lifetime.map(|lifetime| {
            let lifetime_ms = u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX);
            Timestamp::from_millis(wall_clock().as_millis().saturating_add(lifetime_ms))
        });
        let hosting = Hosting {
            id: random_bytes()?,
            spaces,
            until,
        };
        self.inner
            .store()?
            .edit_server_token(TokenId::from_bytes(hosting.id), |record| {
                record.spaces = Some(spaces);
                record.until = until;
            })?;
        Ok(ServerToken::sign(self.inner.secret(), &hosting, addresses))
    }

    /// The tokens that this node has issued. It reads all entries of their spaces, to count the bytes.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn server_tokens(&self) -> Result<Vec<IssuedToken>> {
        let store = self.inner.store()?;
        let mut hosted = self.hosted_spaces()?;
        blocking(move || {
            let mut records = store.server_tokens()?;
            for id in hosted.keys() {
                records.entry(*id).or_default();
            }
            let mut tokens = Vec::new();
            for (id, record) in records {
                let spaces = hosted.remove(&id).unwrap_or_default();
                tokens.push(IssuedToken {
                    id,
                    spaces_max: record.spaces,
                    until: record.until,
                    is_withdrawn: record.is_withdrawn,
                    bytes_max: record.bytes_max,
                    bytes: if spaces.is_empty() {
                        0
                    } else {
                        store.token_bytes(id)?
                    },
                    spaces: spaces.iter().map(Space::id).collect(),
                });
            }
            Ok(tokens)
        })
        .await
    }

    /// Takes no further space with a token, for good. Those that it has brought stay until [`Space::leave`].
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn withdraw_server_token(&self, id: TokenId) -> Result<()> {
        let store = self.inner.store()?;
        blocking(move || Ok(store.edit_server_token(id, |record| record.is_withdrawn = true)?))
            .await
    }

    /// Limits the bytes that the entries of a token's spaces take together, or lifts the limit. Beyond it, this node takes
    /// no further message of theirs, and those stay pending on their authors' devices. Retractions and changes of the
    /// roster go on.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn limit_server_token(&self, id: TokenId, bytes_max: Option<u64>) -> Result<()> {
        let store = self.inner.store()?;
        blocking(move || Ok(store.edit_server_token(id, |record| record.bytes_max = bytes_max)?))
            .await
    }

    fn hosted_spaces(&self) -> Result<BTreeMap<TokenId, Vec<Space>>> {
        let store = self.inner.store()?;
        let mut hosted = BTreeMap::<_, Vec<_>>::new();
        for space in self.spaces()? {
            if let Some(token) = store.token_of(space.id())? {
                hosted.entry(token).or_default().push(space);
            }
        }
        Ok(hosted)
    }

    async fn host(&self, request: HostRequest) -> Result<std::result::Result<(), HostRefusal>> {
        let hosting = request.hosting.verify(&mut KeyCache::new()).ok();
        let Some(hosting) = hosting.filter(|hosting| hosting.signer() == self.id()) else {
            return Ok(Err(HostRefusal::UnknownToken));
        };
        let ticket = Ticket::closed(request.space, request.secret, &request.name)?;
        let store = self.inner.store()?;
        let known = self.topic(ticket.topic()).ok();
        if let Some(known) = &known {
            if known.ticket.closed_space() != ticket.closed_space()
                || known.ticket.secret() != ticket.secret()
            {
                return Ok(Err(HostRefusal::Conflict));
            }
            if known.role() == Role::Archive {
                return Ok(Ok(()));
            }
        }
        let record = store
            .server_tokens()?
            .remove(&TokenId::from_bytes(hosting.id));
        if record.is_some_and(|record| record.is_withdrawn)
            || hosting.until.is_some_and(|until| until < wall_clock())
        {
            return Ok(Err(HostRefusal::Expired));
        }
        if !self.make_room(&hosting).await? {
            return Ok(Err(HostRefusal::UsedUp));
        }
        // The note comes first, so that a crash cannot leave a space that no token pays for.
        let space = ticket.topic();
        blocking(move || Ok(store.set_space_note(space, SpaceNote::Hosting, Some(&hosting.id))?))
            .await?;
        let options = JoinPlan {
            role: Some(JoinRole::Replica(Role::Archive)),
            may_be_closed: true,
            ..JoinPlan::default()
        };
        self.join_space_planned(&known.map_or(ticket, |known| known.ticket), options)
            .await?;
        Ok(Ok(()))
    }

    /// Returns whether a token has a free place. A space without a roster gives up its place: its creation has
    /// failed, and nobody else would ever remove it.
    async fn make_room(&self, hosting: &Hosting) -> Result<bool> {
        let hosted = self
            .hosted_spaces()?
            .remove(&TokenId::from_bytes(hosting.id))
            .unwrap_or_default();
        if hosted.len() < hosting.spaces as usize {
            return Ok(true);
        }
        for space in hosted {
            if space.control.roster_log()?.is_none() {
                space.leave().await?;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Topic {
    /// Whether this node has taken the topic's space on a token, and no roster has followed. For the local API's status.
    #[doc(hidden)]
    pub fn is_hosted_without_roster(&self) -> Result<bool> {
        let lacks_roster = self.is_closed() && self.roster_log()?.is_none();
        Ok(lacks_roster && self.inner.store()?.token_of(self.id())?.is_some())
    }
}

/// Answers one request at a time, so that two cannot both take a token's last place.
pub(super) async fn serve(node: Weak<Inner>, mut asks: mpsc::Receiver<HostAsk>) {
    while let Some(HostAsk { request, answer }) = asks.recv().await {
        let Some(inner) = node.upgrade() else {
            return;
        };
        let hosted = Osier { inner }.host(request).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot take a closed space");
            Err(HostRefusal::Unable)
        });
        let _ = answer.send(hosted);
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use osier_core::{RecordHash, TopicSecret};

    use super::*;

    /// `CLO-3`. The first creator stops after the server has agreed, and before it has sent a roster.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_failed_creation_frees_its_place() {
        let folder = tempfile::tempdir().unwrap();
        let open = async |name: &str| {
            let builder = Osier::builder().data_dir(folder.path().join(name));
            let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
            builder.mdns(false).listen(loopback).open().await.unwrap()
        };
        let server = open("server").await;
        let owner = open("owner").await;
        let token = server.server_token(1, None).unwrap();
        let hosted = || -> Vec<_> { server.spaces().unwrap().iter().map(Space::id).collect() };

        let request = HostRequest {
            hosting: token.hosting().clone(),
            space: RecordHash::from_bytes([1; 32]),
            secret: TopicSecret::from_bytes([2; 32]),
            name: "failed".to_owned(),
        };
        assert!(server.host(request).await.unwrap().is_ok());
        assert_eq!(hosted().len(), 1);

        let club = owner
            .create_closed_space("club", Some(&token))
            .await
            .unwrap();
        assert_eq!(hosted(), [club.id()]);
        owner.shutdown().await;
        server.shutdown().await;
    }
}
