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

/// Asks what a link would do.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PreviewLink {
    pub link: String,
}

/// What a link would do. A join fails if it would do anything else.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LinkPreview {
    /// Null for an invite or a device link of release 0.3.0.
    #[schema(required)]
    pub kind: Option<SpaceLinkKind>,
    /// The id of its space.
    pub space: Hex,
    /// The name of its space, which the link's maker has chosen.
    pub name: String,
    /// Whether this node is a device in that space already. A join then leaves the link unused.
    pub joined: bool,
    /// What it would do, for a person.
    pub text: String,
}

impl LinkPreview {
    pub fn new(link: &osier::SpaceLink, joined: bool) -> Self {
        let kind = match link.kind() {
            Some(osier::SpaceLinkKind::Invite) => Some(SpaceLinkKind::Invite),
            Some(osier::SpaceLinkKind::Device) => Some(SpaceLinkKind::Device),
            Some(osier::SpaceLinkKind::Recovery) => Some(SpaceLinkKind::Recovery),
            _ => None,
        };
        let text = match kind {
            _ if joined => {
                "This device is in that space already. The link would be used only if it has been removed meanwhile."
            }
            Some(SpaceLinkKind::Invite) => "This invite makes you a member.",
            Some(SpaceLinkKind::Device) => {
                "This device link signs this device in as the member who made it. Use it only if you have made it yourself."
            }
            Some(SpaceLinkKind::Recovery) => {
                "This recovery link signs this device in as its member. Use it only if it is your own."
            }
            None => {
                "This link is from an earlier release. It either makes you a new member, or signs this device in as the member who made it."
            }
        };
        Self {
            kind,
            space: hex(link.space()),
            name: link.name().to_owned(),
            joined,
            text: text.to_owned(),
        }
    }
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
    /// The bytes that the entries of its spaces may take together. When left out, there is no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_max: Option<u64>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ServerToken {
    /// Whoever has it can put closed spaces on this node.
    pub token: String,
    /// By which this node lists it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Hex>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct IssuedTokens {
    pub tokens: Vec<IssuedToken>,
}

/// A server token, as its server knows it.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct IssuedToken {
    pub id: Hex,
    /// How many spaces it is for. Null for a token of release 0.3.0.
    #[schema(required)]
    pub spaces_max: Option<u32>,
    /// After this time in milliseconds, it brings no further space.
    #[schema(required)]
    pub until: Option<u64>,
    pub withdrawn: bool,
    #[schema(required)]
    pub bytes_max: Option<u64>,
    /// The spaces that this node has taken with it.
    pub spaces: Vec<Hex>,
    /// What their entries take on this node.
    pub bytes: u64,
}

/// Limits the bytes of a server token's spaces.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LimitServerToken {
    /// Null lifts the limit.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required)]
    pub bytes_max: Option<u64>,
}

impl From<&osier::IssuedToken> for IssuedToken {
    fn from(token: &osier::IssuedToken) -> Self {
        Self {
            id: hex(token.id),
            spaces_max: token.spaces_max,
            until: token.until.map(osier::Timestamp::as_millis),
            withdrawn: token.is_withdrawn,
            bytes_max: token.bytes_max,
            spaces: token.spaces.iter().map(hex).collect(),
            bytes: token.bytes,
        }
    }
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
    PreviewLink,
    SpaceLink,
    ServerToken,
    ReplaceServer
);
