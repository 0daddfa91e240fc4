//! A model of a writer's bucket: its uploads, and the ways in which it fails.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{
    Checkpoint, Completeness, Entry, KnownPeer, NodeSecret, OrderKey, RunList, Signed, Timestamp,
    TopicId, Verified, WireEntry, testing::secret,
};
use osier_session::{BucketFault, BucketMarker, Copies, Part};
use osier_store::{OffloadStorage, Store, TopicNo};
use parking_lot::Mutex;

use crate::clock::Time;

/// Entries per part, few enough that small runs have several.
const PART_ENTRIES: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter)]
pub enum Damage {
    Unreachable,
    /// The request for the manifest is never answered.
    Hangs,
    /// The last part never arrives.
    Stalls,
    /// The last part is reported as missing.
    LosesPart,
    /// The entries end one part early, without an error.
    EndsEarly,
    /// An entry is replaced by a copy of another.
    RepeatsEntry,
    /// The manifest omits its last part.
    HidesPart,
    /// Another member signs the marker.
    ForeignSigner,
    /// The first upload is served.
    RolledBack,
}

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    uploads: Vec<Upload>,
    /// For a restore.
    pub(crate) members: Vec<KnownPeer>,
    /// The journal of a closed space.
    pub(crate) roster: Vec<Vec<u8>>,
    pub(crate) offloaded: Arc<Offloaded>,
    pub(crate) runs: Vec<Signed<RunList>>,
    pub(crate) damage: Option<Damage>,
    /// When an operator last ended the damage.
    pub(crate) repaired_at: Time,
}

#[derive(Debug)]
pub(crate) struct Upload {
    pub(crate) marker: BucketMarker,
    pub(crate) checkpoint: Signed<Checkpoint>,
    pub(crate) log: Vec<Verified<Entry>>,
}

/// The responses that remain in a read, as [`osier_session::BucketReader::handle`] takes them.
pub(crate) type Download = VecDeque<Option<Result<Vec<WireEntry>, BucketFault>>>;

impl Bucket {
    /// Returns the marker's time, which ascends whatever the writer's clock does. `None` if the last marker stays.
    pub(crate) fn upload(&mut self, mut upload: Upload) -> Option<Timestamp> {
        self.offloaded.add(&upload.log);
        if let Some(last) = self.uploads.last()
            && last.marker.says_more_than(&upload.marker)
        {
            if upload.marker.completeness == Completeness::Partial {
                upload.checkpoint = last.checkpoint.clone();
            }
            upload.marker = last.marker.clone();
            self.uploads.push(upload);
            return None;
        }
        let last = self
            .uploads
            .last()
            .map_or(0, |upload| upload.marker.time.as_millis());
        let time = upload.marker.time.max(Timestamp::from_millis(last + 1));
        upload.marker.time = time;
        self.uploads.push(upload);
        Some(time)
    }

    /// The entries of the last upload.
    pub(crate) fn entries(&self) -> &[Verified<Entry>] {
        self.uploads.last().map_or(&[], |upload| &upload.log)
    }

    /// Serves the manifest to `choose`, and then the parts that it asks for.
    pub(crate) fn serve(
        &self,
        writer: &NodeSecret,
        choose: impl FnOnce(Signed<BucketMarker>, Signed<Checkpoint>, &[Part]) -> Vec<usize>,
    ) -> Result<Download, BucketFault> {
        let upload = match self.damage {
            Some(Damage::Unreachable) => return Err(BucketFault::Unreachable("503".to_owned())),
            Some(Damage::Hangs) => return Ok(Download::new()),
            Some(Damage::RolledBack) => self.uploads.first(),
            _ => self.uploads.last(),
        };
        let Upload {
            marker,
            checkpoint,
            log,
        } = upload.ok_or(BucketFault::Missing("head".to_owned()))?;
        let chunks: Vec<_> = log.chunks(PART_ENTRIES).collect();
        let mut parts: Vec<Part> = chunks.iter().copied().map(part).collect();
        parts.pop_if(|_| self.damage == Some(Damage::HidesPart));
        let signed = match self.damage {
            Some(Damage::ForeignSigner) => Signed::sign(&secret(2_002), marker),
            _ => Signed::sign(writer, marker),
        };
        let wire = |at: usize| Some(Ok(chunks[at].iter().map(|entry| entry.to_wire()).collect()));
        let mut download: Download = choose(signed, checkpoint.clone(), &parts)
            .into_iter()
            .map(wire)
            .collect();
        match (self.damage, download.back_mut()) {
            (Some(Damage::Stalls), Some(_)) => {
                download.pop_back();
                return Ok(download);
            }
            (Some(Damage::LosesPart), Some(last)) => {
                *last = Some(Err(BucketFault::Missing("segment".to_owned())));
            }
            (Some(Damage::EndsEarly), Some(last)) => *last = None,
            (Some(Damage::RepeatsEntry), Some(Some(Ok(last)))) => last[0] = log[0].to_wire(),
            _ => {}
        }
        download.push_back(None);
        Ok(download)
    }
}

/// Every entry that was uploaded, for a store that offloads. It never fails, because the checks read that store too.
/// The simulator in `storage` has those faults.
#[derive(Debug, Default)]
pub(crate) struct Offloaded(Mutex<BTreeMap<OrderKey, Arc<Verified<Entry>>>>);

impl Offloaded {
    fn add(&self, log: &[Verified<Entry>]) {
        let mut entries = self.0.lock();
        for entry in log {
            if entry.has_all_text() || !entries.contains_key(&entry.order_key()) {
                entries.insert(entry.order_key(), Arc::new(entry.clone()));
            }
        }
    }
}

impl OffloadStorage for Offloaded {
    fn connect(&self, _: &Store, _: TopicId, _: TopicNo) -> bool {
        true
    }

    fn cached(&self, _: TopicNo, key: &OrderKey) -> Option<Arc<Verified<Entry>>> {
        self.0.lock().get(key).cloned()
    }

    fn entry(
        &self,
        topic: TopicNo,
        key: &OrderKey,
    ) -> Result<Option<Arc<Verified<Entry>>>, String> {
        Ok(self.cached(topic, key))
    }

    fn copies(&self, topic: TopicNo, keys: &[OrderKey]) -> Result<Copies, String> {
        let revision = self.0.lock().len() as u64;
        let entries = keys.iter().map(|key| self.cached(topic, key)).collect();
        Ok(Copies { revision, entries })
    }
}

fn part(entries: &[Verified<Entry>]) -> Part {
    let named: BTreeSet<_> = entries
        .iter()
        .filter_map(|entry| entry.header().prev())
        .collect();
    let hashes = || entries.iter().map(|entry| entry.hash());
    let newest = entries.iter().map(|entry| entry.order_key()).max();
    Part {
        set: hashes().collect(),
        newest: newest.expect("a chunk is not empty"),
        tips: hashes().filter(|hash| !named.contains(hash)).collect(),
    }
}
