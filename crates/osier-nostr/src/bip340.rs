//! Schnorr signatures, singly and in batches:
//! <https://github.com/bitcoin/bips/blob/master/bip-0340.mediawiki>.
//!
//! The curve has prime order, so both ways accept the same signatures. Nodes that batch differently
//! therefore still agree on which events exist (`NOS-1`).

mod multiscalar;

use std::{collections::BTreeMap, sync::LazyLock};

use k256::{
    AffinePoint, FieldBytes, ProjectivePoint, Scalar,
    elliptic_curve::{PrimeField, ops::Reduce, point::AffineCoordinates},
};
use secp256k1::{XOnlyPublicKey, schnorr};
use sha2::{Digest, Sha256};

use crate::key::{PublicKey, Signature};

/// A message with its alleged signer and signature.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SignedMessage<'a> {
    pub(crate) key: &'a PublicKey,
    pub(crate) message: &'a [u8],
    pub(crate) signature: &'a Signature,
}

impl SignedMessage<'_> {
    pub(crate) fn is_valid(&self) -> bool {
        let signature = schnorr::Signature::from_byte_array(*self.signature.as_bytes());
        XOnlyPublicKey::from_byte_array(*self.key.as_bytes())
            .and_then(|key| signature.verify(self.message, &key))
            .is_ok()
    }

    /// The hash that BIP-340 calls `e`. It covers everything but `s`.
    fn challenge(&self) -> FieldBytes {
        static TAGGED: LazyLock<Sha256> = LazyLock::new(|| {
            let tag = Sha256::digest("BIP0340/challenge");
            Sha256::new().chain_update(tag).chain_update(tag)
        });
        let hasher = TAGGED.clone().chain_update(self.r());
        let hasher = hasher.chain_update(self.key.as_bytes());
        hasher.chain_update(self.message).finalize()
    }

    fn r(&self) -> &[u8] {
        &self.signature.as_bytes()[..32]
    }

    fn s(&self) -> &[u8] {
        &self.signature.as_bytes()[32..]
    }
}

/// Whether every signature is valid, by BIP-340's `BatchVerify`. Faster than single checks for
/// hundreds of signatures.
pub(crate) fn are_valid(batch: &[SignedMessage<'_>]) -> bool {
    weighted_terms(batch).is_some_and(|terms| multiscalar::sum(&terms) == ProjectivePoint::IDENTITY)
}

/// The terms of `a·(R + e·P − s·G)` over all signatures, each with its own weight `a`. Returns `None`
/// if a value is out of range.
fn weighted_terms(batch: &[SignedMessage<'_>]) -> Option<Vec<(AffinePoint, Scalar)>> {
    // The weights depend on the whole batch, so a forger cannot choose errors that cancel out.
    let challenges: Vec<FieldBytes> = batch.iter().map(SignedMessage::challenge).collect();
    let mut seed = blake3::Hasher::new_derive_key("osier 2026 batch weights");
    for (signed, challenge) in batch.iter().zip(&challenges) {
        seed.update(challenge).update(signed.s());
    }
    let mut weights = vec![[0; 16]; batch.len()];
    seed.finalize_xof().fill(weights.as_flattened_mut());

    let mut terms = Vec::with_capacity(2 * batch.len() + 1);
    let mut of_keys: BTreeMap<&PublicKey, Scalar> = BTreeMap::new();
    let mut of_generator = Scalar::ZERO;
    for ((signed, challenge), weight) in batch.iter().zip(&challenges).zip(weights) {
        let weight = Scalar::from_u128(u128::from_le_bytes(weight));
        let s = Scalar::from_repr(signed.s().try_into().ok()?).into_option()?;
        terms.push((lift_x(signed.r())?, weight));
        *of_keys.entry(signed.key).or_default() += weight * Scalar::reduce(challenge);
        of_generator -= weight * s;
    }
    for (key, scalar) in of_keys {
        terms.push((lift_x(key.as_bytes())?, scalar));
    }
    terms.push((AffinePoint::GENERATOR, of_generator));
    Some(terms)
}

/// The point with this x and an even y. libsecp256k1 finds it in two thirds of k256's time.
fn lift_x(x: &[u8]) -> Option<AffinePoint> {
    const EVEN: u8 = 2;
    let point = secp256k1::PublicKey::from_slice(&[&[EVEN], x].concat()).ok()?;
    let y = &point.serialize_uncompressed()[33..];
    AffinePoint::from_coordinates(x.try_into().ok()?, y.try_into().ok()?).into_option()
}

#[cfg(test)]
mod tests;
