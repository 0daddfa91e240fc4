//! Compression and deterministic encryption of everything that a bucket stores (`BKT-2`).

use std::fmt;

use osier_core::{encode_canonical, keyed_hash};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
#[cfg(feature = "object-storage")]
use zstd::bulk;

#[cfg(not(feature = "object-storage"))]
use crate::bucket::bulk;
use crate::limit::PLAIN_BYTES_MAX;

/// The format of a bucket's objects.
pub const VERSION: u8 = 1;

/// Why stored bytes are rejected.
pub(crate) type Corrupt = &'static str;

/// An object of a later format is not damaged, and must never be replaced.
pub(crate) const NEWER_FORMAT: Corrupt = "its format is unknown; a newer osier may have written it";

/// The first bytes of a zstd frame, and so of every plaintext.
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// The BLAKE3 hash of stored bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Hash(pub(crate) [u8; 32]);

impl Hash {
    pub fn of(bytes: &[u8]) -> Self {
        Self(blake3::hash(bytes).into())
    }

    /// Reads an object's name. Files that other programs leave in a directory have other names.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let hash = Self(blake3::Hash::from_hex(name).ok()?.into());
        (hash.to_string() == name).then_some(hash)
    }

    pub(crate) fn verify(self, bytes: &[u8]) -> Result<(), Corrupt> {
        if Self::of(bytes) != self {
            return Err("its hash is not the signed one");
        }
        Ok(())
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        blake3::Hash::from(self.0).fmt(f)
    }
}

/// Authenticated with each value, so that one cannot stand in for another.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose {
    Head = 0,
    List = 1,
    Index = 2,
    Block = 3,
    Garbage = 4,
    Recovery = 5,
    Checkpoint = 6,
    Members = 7,
    Audit = 8,
    Successor = 9,
    Runs = 10,
    Roster = 11,
    RosterPart = 12,
}

/// The keys of one directory.
pub(crate) struct Keys {
    cipher: LessSafeKey,
    nonce: [u8; 32],
    name: [u8; 32],
}

impl Keys {
    pub(crate) fn derive(root: &[u8; 32]) -> Self {
        let cipher = UnboundKey::new(&CHACHA20_POLY1305, &keyed_hash(root, &[b"cipher"]));
        Self {
            cipher: LessSafeKey::new(cipher.expect("the key has 32 bytes")),
            nonce: keyed_hash(root, &[b"nonce"]),
            name: keyed_hash(root, &[b"name"]),
        }
    }

    /// A name that means nothing without the keys.
    pub(crate) fn name(&self, of: &[u8]) -> String {
        let mut name = Hash(keyed_hash(&self.name, &[of])).to_string();
        name.truncate(32);
        name
    }

    /// Whether [`Self::name`] can return this text.
    pub(crate) fn is_name(text: &str) -> bool {
        text.len() == 32 && text.bytes().all(|c| c.is_ascii_hexdigit())
    }

    /// Equal values give equal bytes, which lets an upload resume. The nonce is a MAC of exactly
    /// what is encrypted, so it stays unique even if the compressor's output changes.
    pub(crate) fn seal(&self, purpose: Purpose, value: &impl Serialize) -> Vec<u8> {
        let plain = encode_canonical(value);
        let mut body = bulk::compress(&plain, 1).expect("any bytes can be compressed");
        let context = [VERSION, purpose as u8];
        let mac = keyed_hash(&self.nonce, &[&context, &body]);
        let nonce: [u8; NONCE_LEN] = std::array::from_fn(|at| mac[at]);
        self.cipher
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(context),
                &mut body,
            )
            .expect("far below the cipher's size limit");
        [&[VERSION], &nonce[..], &body].concat()
    }

    pub(crate) fn open<T: DeserializeOwned>(
        &self,
        purpose: Purpose,
        sealed: &[u8],
    ) -> Result<T, Corrupt> {
        let ([version, nonce @ ..], body) = sealed
            .split_first_chunk::<{ 1 + NONCE_LEN }>()
            .ok_or("it is cut off")?;
        match *version {
            VERSION => {}
            0 => return Err("it does not decrypt"),
            _ => return Err(NEWER_FORMAT),
        }
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut body = body.to_vec();
        let compressed = self
            .cipher
            .open_in_place(nonce, Aad::from([VERSION, purpose as u8]), &mut body)
            .map_err(|_| "it does not decrypt")?;
        let plain = bulk::decompress(compressed, PLAIN_BYTES_MAX)
            .map_err(|_| "it does not decompress within the size limit")?;
        match postcard::take_from_bytes(&plain) {
            Ok((value, [])) => Ok(value),
            _ => Err("it does not decode"),
        }
    }

    /// Opens the value with which `bytes` end, and returns it with its offset.
    pub(crate) fn open_last<T: DeserializeOwned>(
        &self,
        purpose: Purpose,
        bytes: &[u8],
    ) -> Option<(usize, T)> {
        let offsets = (0..bytes.len()).rev();
        let mut starts = offsets.filter(|at| self.may_start_value(&bytes[*at..]));
        starts.find_map(|at| Some((at, self.open(purpose, &bytes[at..]).ok()?)))
    }

    /// Decrypts four bytes only, so that a search costs one pass.
    fn may_start_value(&self, bytes: &[u8]) -> bool {
        let Some(([VERSION, nonce @ ..], body)) = bytes.split_first_chunk::<{ 1 + NONCE_LEN }>()
        else {
            return false;
        };
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut expected = ZSTD_MAGIC;
        let sealed = self
            .cipher
            .seal_in_place_separate_tag(nonce, Aad::empty(), &mut expected);
        sealed.is_ok() && body.starts_with(&expected)
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keys(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// BKT-2.
    #[test]
    fn only_the_same_bytes_key_and_purpose_open() {
        let keys = Keys::derive(&[1; 32]);
        let open = |bytes: &[u8]| keys.open::<String>(Purpose::Block, bytes);
        let sealed = keys.seal(Purpose::Block, &"text");
        assert_eq!(open(&sealed).unwrap(), "text");
        assert_eq!(sealed, keys.seal(Purpose::Block, &"text"));
        assert_ne!(
            sealed[..=NONCE_LEN],
            keys.seal(Purpose::Block, &"next")[..=NONCE_LEN]
        );
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(open(&changed).is_err() && open(&sealed[..at]).is_err());
        }
        open(&keys.seal(Purpose::Index, &"text")).unwrap_err();
        open(&Keys::derive(&[2; 32]).seal(Purpose::Block, &"text")).unwrap_err();
        open(&keys.seal(Purpose::Block, &"x".repeat(PLAIN_BYTES_MAX))).unwrap_err();
    }
}
