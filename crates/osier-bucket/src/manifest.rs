//! The manifest: a signed marker and the segments that hold its entries (`BKT-4`, `BKT-201`).

use osier_core::{
    Domain, KeyCache, NodeId, NodeSecret, Payload, SetSum, Signed, Timestamp, encode_canonical,
};
use osier_session::{BucketMarker, StoreId};
use serde::{Deserialize, Serialize};

use crate::{
    seal::{Corrupt, Hash, Keys, Purpose},
    segment::Segment,
};

pub(crate) const HEAD: &str = "head";

/// A verified head, with its lists resolved.
#[derive(Debug, Clone)]
pub struct Manifest {
    pub marker: BucketMarker,
    /// In log order. Their sums add up to the marker's.
    pub segments: Vec<Segment>,
    pub(crate) head: Head,
}

impl Manifest {
    pub fn signed_marker(&self) -> &Signed<BucketMarker> {
        &self.head.marker
    }

    /// When the writer last compared every segment with its log.
    pub fn audited(&self) -> Timestamp {
        self.head.audited
    }

    /// The stored size of all segments.
    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(Segment::bytes).sum()
    }

    /// How many entries the writer lists although it has lost them.
    pub fn lost_entries(&self) -> u64 {
        let lost = self
            .segments
            .iter()
            .filter(|segment| segment.is_placeholder());
        lost.map(|segment| segment.span.set.count()).sum()
    }

    /// The objects that the head refers to.
    pub(crate) fn paths(&self) -> impl Iterator<Item = String> {
        let lists = self.head.lists.iter().copied().map(list_path);
        lists.chain(self.segments.iter().map(Segment::path))
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) marker: Signed<BucketMarker>,
    /// The store that the segments' log positions refer to.
    pub(crate) store: StoreId,
    pub(crate) audited: Timestamp,
    /// The objects that describe the older segments.
    pub(crate) lists: Vec<Hash>,
    pub(crate) newest: Vec<Segment>,
}

/// Signed in place of the head, which may exceed an envelope.
#[derive(PartialEq, Serialize, Deserialize)]
struct HeadHash(Hash);

impl Payload for HeadHash {
    const DOMAIN: Domain = Domain::BucketHead;
    const WHAT: &'static str = "bucket head";
}

impl Head {
    pub(crate) fn seal(&self, keys: &Keys, secret: &NodeSecret) -> Vec<u8> {
        keys.seal(Purpose::Head, &(Signed::sign(secret, &self.hash()), self))
    }

    /// Every ticket holder can seal, so only the signatures show who wrote a head.
    pub(crate) fn open(
        keys: &Keys,
        writer: NodeId,
        sealed: &[u8],
    ) -> Result<(Self, BucketMarker), Corrupt> {
        let (hash, head): (Signed<HeadHash>, Self) = keys.open(Purpose::Head, sealed)?;
        match (
            signed_by(writer, hash),
            signed_by(writer, head.marker.clone()),
        ) {
            (Some(hash), Some(marker)) if hash == head.hash() => Ok((head, marker)),
            _ => Err("its writer did not sign it"),
        }
    }

    fn hash(&self) -> HeadHash {
        HeadHash(Hash::of(&encode_canonical(self)))
    }
}

fn signed_by<T: Payload>(writer: NodeId, signed: Signed<T>) -> Option<T> {
    let verified = signed.verify(&mut KeyCache::new()).ok()?;
    (verified.signer() == writer).then(|| verified.into_inner())
}

pub(crate) fn list_path(name: Hash) -> String {
    format!("list/{name}")
}

pub(crate) fn sum(segments: &[Segment]) -> SetSum {
    let mut sum = SetSum::EMPTY;
    for segment in segments {
        sum.add(&segment.span.set);
    }
    sum
}
