//! The links and server tokens of closed spaces. They are secrets, so `Debug` shows none of them.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{AddSpace, Hex, hex};

/// Makes a link to a closed space.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddSpaceLink {
    pub kind: SpaceLinkKind,
    /// For `invite`: how many people it admits. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uses: Option<u32>,
    /// For `invite`: a span such as `90s`, `30m`, `12h` or `7d`. When left out, it does not expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
    /// Required for `recovery`: the present recovery link, which the new one replaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_link: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SpaceLinkKind {
    /// Admits new members.
    Invite,
    /// Adds one device to this member, within ten minutes.
    Device,
    /// Adds devices to this member at any time. The owner's also moves the space.
    Recovery,
}

/// A link to a closed space.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SpaceLink {
    /// Whoever has it can use it, as the `ticket` of `POST /v1/spaces`.
    pub link: String,
    /// Its public key, by which the roster lists an invite.
    pub key: Hex,
}

/// Offers this node as the server of closed spaces.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddServerToken {
    /// How many spaces the token is for. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spaces: Option<u32>,
    /// A span such as `90s`, `30m`, `12h` or `7d`. When left out, it does not expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ServerToken {
    /// Whoever has it can put closed spaces on this node. It cannot be withdrawn.
    pub token: String,
}

/// Gives a closed space a new server without the help of the old one.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplaceServer {
    /// The owner's. It also names the space.
    pub recovery_link: String,
    /// A token of the new server.
    pub server: String,
}

impl From<&osier::SpaceLink> for SpaceLink {
    fn from(link: &osier::SpaceLink) -> Self {
        Self {
            link: link.to_string(),
            key: hex(link.key()),
        }
    }
}

macro_rules! debug_without_fields {
    ($($name:ident),+) => {$(
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($name)).finish_non_exhaustive()
            }
        }
    )+};
}

debug_without_fields!(
    AddSpace,
    AddSpaceLink,
    SpaceLink,
    ServerToken,
    ReplaceServer
);
