//! The roster of a closed space, in the copy of its control topic (`BKT-210`).
//!
//! A journal can exceed any object, so it is divided into parts. It only grows, so a change
//! usually replaces one small object.

use osier_core::encode_canonical;
use serde::{Deserialize, Serialize};

use crate::{
    bucket::UpdateVersion,
    error::{BucketError, Result},
    limit::ROSTER_PART_BYTES,
    rebuild::is_lost_head,
    seal::{Hash, Purpose},
    topic_copy::TopicCopy,
};

const ROSTER: &str = "roster";

/// What a store keeps of a closed space besides its topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RosterCopy {
    /// This crate does not read the rows.
    pub journal: Vec<Vec<u8>>,
    /// The id of the server token that the space counts against.
    pub hosting: Option<Vec<u8>>,
}

/// What an upload has found in the place of the roster.
#[derive(Debug, Default)]
pub struct StoredRoster {
    /// `None` if it is absent or damaged.
    pub copy: Option<RosterCopy>,
    intact_parts: Vec<Hash>,
    version: Option<UpdateVersion>,
}

/// The field order is the stored format.
#[derive(Debug, Serialize, Deserialize)]
struct RosterHead {
    /// Of the whole journal, so that it can be compared without its parts.
    digest: Hash,
    hosting: Option<Vec<u8>>,
    parts: Vec<Hash>,
    /// The bytes after the last full part.
    rest: Vec<u8>,
}

impl TopicCopy {
    /// Fetches and verifies the roster.
    pub async fn roster(&self) -> Result<RosterCopy> {
        let (sealed, _) = self.bucket.get(ROSTER, None).await?;
        Ok(self.resolve_roster(&sealed).await?.0)
    }

    /// Whether this is the roster that was stored last. It takes one request, and verifies no part.
    pub async fn has_roster(&self, roster: &RosterCopy) -> Result<bool> {
        let sealed = match self.bucket.get(ROSTER, None).await {
            Ok((sealed, _)) => sealed,
            Err(error) if error.is_damage() => return Ok(false),
            Err(error) => return Err(error),
        };
        let head = self.keys.open::<RosterHead>(Purpose::Roster, &sealed);
        let digest = Hash::of(&join(&roster.journal));
        Ok(head.is_ok_and(|head| head.digest == digest && head.hosting == roster.hosting))
    }

    /// Like [`Self::roster`], for a writer that is about to replace it.
    pub async fn stored_roster(&self) -> Result<StoredRoster> {
        let (sealed, version) = match self.bucket.get(ROSTER, None).await {
            Ok(found) => found,
            Err(BucketError::Missing(_)) => return Ok(StoredRoster::default()),
            Err(error) => return Err(error),
        };
        let (copy, intact_parts) = match self.resolve_roster(&sealed).await {
            Ok((copy, parts)) => (Some(copy), parts),
            Err(error) if is_lost_head(&error) => (None, Vec::new()),
            Err(error) => return Err(error),
        };
        Ok(StoredRoster {
            copy,
            intact_parts,
            version: Some(version),
        })
    }

    /// The caller must have checked that `new` lacks nothing of `stored`. The parts go first, so an
    /// interruption leaves the stored roster intact.
    pub async fn replace_roster(&self, stored: StoredRoster, new: &RosterCopy) -> Result<()> {
        self.bucket.require_credentials()?;
        let bytes = join(&new.journal);
        let (full, rest) = bytes.split_at(bytes.len() - bytes.len() % ROSTER_PART_BYTES);
        let mut parts = Vec::new();
        for part in full.chunks(ROSTER_PART_BYTES) {
            let sealed = self.keys.seal(Purpose::RosterPart, &part);
            let name = Hash::of(&sealed);
            if !stored.intact_parts.contains(&name) {
                self.bucket.put(&part_path(name), sealed.into()).await?;
            }
            parts.push(name);
        }
        let head = RosterHead {
            digest: Hash::of(&bytes),
            hosting: new.hosting.clone(),
            parts,
            rest: rest.to_vec(),
        };
        let sealed = self.keys.seal(Purpose::Roster, &head).into();
        self.bucket.replace(ROSTER, sealed, stored.version).await?;
        Ok(())
    }

    /// Returns the names of the parts too.
    async fn resolve_roster(&self, sealed: &[u8]) -> Result<(RosterCopy, Vec<Hash>)> {
        let corrupt = |why| self.bucket.corrupt(ROSTER, why);
        let head: RosterHead = self.keys.open(Purpose::Roster, sealed).map_err(corrupt)?;
        let mut bytes = Vec::new();
        for name in &head.parts {
            let path = part_path(*name);
            let (sealed, _) = self.bucket.get(&path, None).await?;
            let part = name
                .verify(&sealed)
                .and_then(|()| self.keys.open::<Vec<u8>>(Purpose::RosterPart, &sealed));
            bytes.extend(part.map_err(|why| self.bucket.corrupt(&path, why))?);
        }
        bytes.extend(head.rest);
        let copy = RosterCopy {
            journal: split(&bytes).ok_or_else(|| corrupt("it does not decode"))?,
            hosting: head.hosting,
        };
        Ok((copy, head.parts))
    }
}

/// There is no count of rows at the start, which would change the first part with every row.
fn join(rows: &[Vec<u8>]) -> Vec<u8> {
    rows.iter().flat_map(encode_canonical).collect()
}

fn split(mut bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut rows = Vec::new();
    while !bytes.is_empty() {
        let (row, rest) = postcard::take_from_bytes(bytes).ok()?;
        rows.push(row);
        bytes = rest;
    }
    Some(rows)
}

fn part_path(name: Hash) -> String {
    format!("part/{name}")
}
