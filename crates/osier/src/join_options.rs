//! How a node takes part in a topic or space that it joins.

use osier_core::Role;

use crate::light::JoinRole;

/// The options of [`Osier::join_with`], [`Osier::join_space_with`] and [`Osier::join_link_with`].
///
/// What they leave out stays as it is for a known topic. A new one is joined as a peer, unless the [`Builder`] has
/// named another role.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let dir = tempfile::tempdir()?;
/// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
/// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
/// # let ticket = node.create_topic("lobby").await?.ticket()?;
/// use osier::{JoinOptions, Window};
///
/// let topic = member.join_with(&ticket, JoinOptions::new().light()).await?;
/// let timeline = topic.timeline(Window::newest(50)).await?;
/// assert!(timeline.loaded().await?.status.is_proven());
/// # assert!(topic.is_light()?);
/// # node.shutdown().await;
/// # member.shutdown().await;
/// # Ok(())
/// # }
/// ```
///
/// [`Builder`]: crate::Builder
/// [`Osier::join_with`]: crate::Osier::join_with
/// [`Osier::join_space_with`]: crate::Osier::join_space_with
/// [`Osier::join_link_with`]: crate::Osier::join_link_with
#[derive(Debug, Clone, Copy, Default)]
#[must_use]
pub struct JoinOptions {
    pub(crate) role: Option<JoinRole>,
    pub(crate) uses_relay: bool,
    pub(crate) keeps_retractions: bool,
}

impl JoinOptions {
    /// The options with which [`Osier::join`](crate::Osier::join) joins.
    pub fn new() -> Self {
        Self::default()
    }

    /// Joins in this role.
    ///
    /// Changing to [`Role::Replay`] deletes all but the newest entries, unless the topic has a bucket. A node that is
    /// to keep more than before fetches it, and is not synced until it has.
    pub const fn role(mut self, role: Role) -> Self {
        self.role = Some(JoinRole::Replica(role));
        self
    }

    /// Joins as a *light node*, in place of a role. That deletes most of a known topic.
    ///
    /// A light node caches what its application shows, and has the archives prove it. Its download, storage and idle
    /// traffic do not grow with the history or the members. It serves nobody, and
    /// [`Topic::role`](crate::Topic::role) reports it as [`Role::Replay`].
    ///
    /// It works as a replay node in a topic that it owns or is granted to provide, and in one whose archives cannot
    /// serve light nodes.
    pub const fn light(mut self) -> Self {
        self.role = Some(JoinRole::Light);
        self
    }

    /// Also uses the iroh relays that the ticket names, which reaches members behind NAT.
    ///
    /// The node uses these relays at every start until it leaves the topic. If the topic is joined again, it uses
    /// those of the new ticket. [`Builder::use_ticket_relays`](crate::Builder::use_ticket_relays) says what using a
    /// relay means, and does this for all topics.
    pub const fn use_relay(mut self) -> Self {
        self.uses_relay = true;
        self
    }

    /// Confirms that no thief has had this removed device. Its return by a link may then erase what it has retracted of its
    /// member's other devices. Without this, such a join fails and names those entries.
    pub const fn keep_retractions(mut self) -> Self {
        self.keeps_retractions = true;
        self
    }

    /// The options of a request to the local API.
    #[doc(hidden)]
    pub const fn of(role: Option<JoinRole>, uses_relay: bool) -> Self {
        Self {
            role,
            uses_relay,
            keeps_retractions: false,
        }
    }
}
