//! A change, signed by the device or the recovery link that asks for it (`ROS-3`).

use osier_core::{
    Domain, EnvelopeError, KeyCache, LinkKey, Malformed, NodeId, NodeSecret, Payload, RecordHash,
    Signed, decode_canonical, encode_canonical, limit::ENVELOPE_PAYLOAD_BYTES_MAX,
};
use serde::{Deserialize, Serialize};

use crate::{
    change::{Change, Voucher, link_key},
    roster::Roster,
    signatures::Signatures,
};

/// Its signatures and its shape are valid. A [`Roster`] decides whether it is permitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    signed: Signed<RequestPayload>,
    payload: RequestPayload,
}

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestPayload {
    base: RecordHash,
    change: Change,
}

/// Tells a retry from a new request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RequestHash([u8; 32]);

impl Request {
    /// Signs a change that is to follow `roster`. Send the same request until it is answered, and sign a new one
    /// only after [`Refusal::Stale`](crate::Refusal::Stale).
    pub fn sign(secret: &NodeSecret, roster: &Roster, change: Change) -> Result<Self, Malformed> {
        if change.voucher().is_some() {
            return Err(Malformed::rule(
                RequestPayload::WHAT,
                "ROS-7: a voucher serves one request",
            ));
        }
        change.check()?;
        let base = roster.base(secret.node_id(), &change);
        Ok(Self::seal(secret, base, change))
    }

    /// Asks to become a member through an invite.
    pub fn join(
        device: &NodeSecret,
        roster: &Roster,
        invite: &NodeSecret,
        recovery: LinkKey,
    ) -> Self {
        let base = roster.admission_base(device.node_id());
        let voucher = Voucher::sign(invite, base, device.node_id());
        Self::seal(device, base, Change::Join { voucher, recovery })
    }

    /// Asks to become a member's device through a device link or a recovery link.
    pub fn add_device(device: &NodeSecret, roster: &Roster, link: &NodeSecret) -> Self {
        let base = roster.admission_base(device.node_id());
        let voucher = Voucher::sign(link, base, device.node_id());
        Self::seal(device, base, Change::AddDevice { voucher })
    }

    fn seal(secret: &NodeSecret, base: RecordHash, change: Change) -> Self {
        let payload = RequestPayload { base, change };
        let signed = Signed::sign(secret, &payload);
        Self { signed, payload }
    }

    pub fn parse(bytes: &[u8], keys: &mut KeyCache) -> Result<Self, EnvelopeError> {
        let signed = decode_canonical(RequestPayload::WHAT, bytes, ENVELOPE_PAYLOAD_BYTES_MAX)?;
        Self::verify(signed, &mut Signatures::Checked(keys))
    }

    pub(crate) fn verify(
        signed: Signed<RequestPayload>,
        keys: &mut Signatures<'_>,
    ) -> Result<Self, EnvelopeError> {
        let verified = keys.open(signed.clone())?;
        verified.change.check()?;
        if let Some(voucher) = verified.change.voucher() {
            let voucher = keys.open(voucher.clone())?;
            if voucher.base != verified.base || voucher.device != verified.signer() {
                let rule = "ROS-7: its voucher names its signer and its base";
                return Err(Malformed::rule(RequestPayload::WHAT, rule).into());
            }
        }
        let payload = verified.into_inner();
        Ok(Self { signed, payload })
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode_canonical(&self.signed)
    }

    pub fn signer(&self) -> NodeId {
        self.signed.claimed_signer()
    }

    pub const fn change(&self) -> &Change {
        &self.payload.change
    }

    /// The link that has vouched for the signer.
    pub(crate) fn link(&self) -> Option<LinkKey> {
        Some(link_key(self.change().voucher()?.claimed_signer()))
    }

    pub(crate) const fn base(&self) -> RecordHash {
        self.payload.base
    }

    pub(crate) const fn signed(&self) -> &Signed<RequestPayload> {
        &self.signed
    }

    pub(crate) fn hash(&self) -> RequestHash {
        RequestHash(Domain::RequestHash.hash(&[&self.to_bytes()]))
    }
}

impl Payload for RequestPayload {
    const DOMAIN: Domain = Domain::RosterRequest;
    const WHAT: &'static str = "roster request";
}
