//! Checks what nodes claim against what the test did and saw. It knows nothing of checkpoints.
//!
//! A node that reports complete holds every entry that was durable on any archive that it trusts
//! when its proof began. It holds their text too, unless it removed it or reports it as withheld.
//! There are two exceptions: entries that an archive listed as away took after its `since`, and
//! entries that a person declared lost. `complete_until` and `as_of` are the same claim about an
//! earlier time.
//!
//! All times are milliseconds since 1970.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::plan::Who;
use crate::support::node::{is_complete, now_ms, reaches};

/// News takes about two seconds to end a "complete". A loaded machine gets twice that.
const NEWS_MS: u64 = 4_000;

/// A node that dies or freezes is taken to be in reach until its links time out.
const LINK_TIMEOUT_MS: u64 = 10_000;

/// A gap of five seconds counts as a stop, and a node looks for one every two.
pub(super) const SLEEP_MS: u64 = 7_500;

/// A node's state and its entries, read together.
pub(super) struct Sighting {
    /// Taken before the state was read.
    pub(super) at: u64,
    pub(super) state: Value,
    pub(super) entries: Vec<Value>,
}

#[derive(Default)]
pub(super) struct Oracle {
    nodes: [Known; Who::ALL.len()],
    /// What archives held on disks that are gone, while somebody still has to account for it.
    former: Vec<Former>,
    /// What the owner is known to have uploaded.
    uploaded: BTreeSet<String>,
    declared_lost: BTreeSet<String>,
    /// The archives that any node was told to trust.
    vouchers: BTreeSet<Who>,
}

#[derive(Default)]
struct Known {
    id: String,
    /// Each entry on its disk, and a time by which it was there.
    held: BTreeMap<String, u64>,
    /// The entries whose text it lacks.
    without_text: BTreeSet<String>,
    /// Since when it runs without a stop. No proof of its is older.
    started: Option<u64>,
    /// Until when others may not have noticed that it came, went or froze.
    unnoticed_until: u64,
    /// The archives that it last knew to be in reach, and so cannot have seen go away.
    awaits: BTreeSet<Who>,
    /// Whether it has lost its store and cannot have been complete since.
    is_blank: bool,
}

/// An entry that an archive held on a disk that is gone.
struct Former {
    archive: Who,
    hash: String,
    taken: u64,
    /// The archives that may have seen that store go away, and rightly expect no more of it.
    witnesses: BTreeSet<Who>,
}

/// A statement that everything is here, up to a time or up to now.
struct Claim<'a> {
    name: &'static str,
    until: Option<u64>,
    away: &'a Value,
}

/// What the test does.
impl Oracle {
    pub(super) fn started(&mut self, who: Who, id: String, at: u64) {
        let node = &mut self.nodes[who as usize];
        node.id = id;
        node.started = Some(at);
        self.disturb(who, NEWS_MS);
    }

    pub(super) fn stopped(&mut self, who: Who, is_clean: bool) {
        self.nodes[who as usize].started = None;
        self.went_away(who, is_clean);
    }

    /// Records that the others have lost contact with one of the node's processes.
    pub(super) fn went_away(&mut self, who: Who, is_clean: bool) {
        self.disturb(
            who,
            if is_clean {
                NEWS_MS
            } else {
                LINK_TIMEOUT_MS + NEWS_MS
            },
        );
        for other in self.nodes.iter_mut().filter(|node| node.started.is_some()) {
            other.awaits.remove(&who);
            other.is_blank = false;
        }
    }

    pub(super) fn resumed(&mut self, who: Who, suspended_at: u64) {
        let now = now_ms();
        if now - suspended_at >= SLEEP_MS {
            self.nodes[who as usize].started = Some(now);
        }
        self.disturb(who, NEWS_MS);
    }

    pub(super) fn trusted(&mut self, archive: Who) {
        self.vouchers.insert(archive);
    }

    pub(super) fn uploaded(&mut self, hashes: BTreeSet<String>) {
        self.uploaded.extend(hashes);
    }

    /// Records a wipe or a restore, of which the node knows.
    pub(super) fn lost_store(&mut self, who: Who) {
        for (hash, taken) in self.forget_disk(who) {
            self.former.push(Former {
                archive: who,
                hash,
                taken,
                witnesses: BTreeSet::new(),
            });
        }
        self.nodes[who as usize].is_blank = true;
    }

    /// A plain copy cannot know of its loss, and answers for the original. Only the bucket is sure
    /// to show it more.
    pub(super) fn rolled_back(&mut self, who: Who) {
        self.forget_disk(who);
        self.former.retain(|former| former.archive != who);
        self.nodes[who as usize].is_blank = false;
    }

    /// A person gives up whatever this node lacks.
    pub(super) fn declared(&mut self, who: Who) {
        let held = &self.nodes[who as usize].held;
        let present = self.nodes.iter().flat_map(|node| node.held.keys());
        let former = self.former.iter().map(|former| &former.hash);
        let known = present.chain(former).chain(&self.uploaded);
        let lost = known.filter(|hash| !held.contains_key(*hash));
        self.declared_lost.extend(lost.cloned());
    }

    fn forget_disk(&mut self, who: Who) -> BTreeMap<String, u64> {
        let node = &mut self.nodes[who as usize];
        node.awaits.clear();
        node.without_text.clear();
        std::mem::take(&mut node.held)
    }

    fn disturb(&mut self, who: Who, for_ms: u64) {
        let until = &mut self.nodes[who as usize].unnoticed_until;
        *until = (now_ms() + for_ms).max(*until);
    }
}

/// What the test sees.
impl Oracle {
    pub(super) fn holds(&mut self, who: Who, entries: &[Value]) {
        let now = now_ms();
        let node = &mut self.nodes[who as usize];
        for entry in entries {
            node.held.entry(hash_of(entry)).or_insert(now);
        }
        node.without_text = entries
            .iter()
            .filter(|entry| lacks_text(entry))
            .map(hash_of)
            .collect();
    }

    pub(super) fn held_by(&self, who: Who) -> BTreeSet<String> {
        self.nodes[who as usize].held.keys().cloned().collect()
    }

    /// Panics if the node claims something false.
    pub(super) fn check(&mut self, who: Who, sighting: &Sighting) {
        let Sighting { state, entries, .. } = sighting;
        self.note_contacts(who, state);
        self.review_former();
        let held: BTreeSet<String> = entries.iter().map(hash_of).collect();
        for claim in claims(state) {
            for (archive, hash, taken) in self.durable_on_archives_of(who, state) {
                let is_missing = !held.contains(hash) && !self.declared_lost.contains(hash);
                assert!(
                    !is_missing || !self.is_claimed(who, sighting, &claim, archive, taken),
                    "at {}, {who:?} claims {} without {hash:.8}, which {archive:?} had by {taken}: \
                     {state}",
                    sighting.at,
                    claim.name
                );
            }
        }
        if !is_complete(state) {
            return;
        }
        if who == Who::Owner {
            let mut lacking = self.uploaded.difference(&held);
            let lacking = lacking.find(|hash| !self.declared_lost.contains(*hash));
            assert_eq!(
                lacking, None,
                "the owner is complete without its bucket's entry: {state}"
            );
        }
        let lacking = entries.iter().filter(|entry| lacks_text(entry)).count() as u64;
        let withheld = state["status"]["withheld_items"].as_u64().unwrap_or(0);
        assert!(
            who == Who::Stranger || lacking <= withheld,
            "{who:?} is complete without {lacking} texts: {state}"
        );
    }

    /// Once all are in reach, nothing excuses a gap: describes one, if there is any.
    pub(super) fn find_gap(&self, who: Who, state: &Value) -> Option<String> {
        let node = &self.nodes[who as usize];
        for archive in self.archives_of(who, state) {
            let source = &self.nodes[archive as usize];
            for hash in source.held.keys() {
                let has_text = !source.without_text.contains(hash);
                let needs_text = who != Who::Stranger && node.without_text.contains(hash);
                if !node.held.contains_key(hash) || has_text && needs_text {
                    return Some(format!(
                        "{who:?} lacks {hash:.8} of {archive:?}, or its text"
                    ));
                }
            }
        }
        None
    }

    /// Whether a claim extends to an entry that `archive` had by the time `taken`.
    fn is_claimed(
        &self,
        who: Who,
        sighting: &Sighting,
        claim: &Claim<'_>,
        archive: Who,
        taken: u64,
    ) -> bool {
        let node = &self.nodes[who as usize];
        let source = &self.nodes[archive as usize];
        let mut away = claim.away.as_array().into_iter().flatten();
        let listed = away.find(|away| away["node"] == source.id);
        let since = listed.map(|away| away["since"].as_u64().expect("a time"));
        if let Some(until) = since.into_iter().chain(claim.until).min() {
            return taken < until;
        }
        let noticed = (taken + NEWS_MS)
            .max(source.unnoticed_until)
            .max(node.unnoticed_until);
        Some(taken) < node.started || noticed < sighting.at
    }

    /// Each entry that a node's trusted archives hold, or held on a disk that is unaccounted for.
    fn durable_on_archives_of(&self, who: Who, state: &Value) -> Vec<(Who, &String, u64)> {
        let mut durable = Vec::new();
        for archive in self.archives_of(who, state) {
            let held = self.nodes[archive as usize].held.iter();
            durable.extend(held.map(|(hash, taken)| (archive, hash, *taken)));
            for former in self
                .former
                .iter()
                .filter(|former| former.archive == archive)
            {
                let is_heard = |witness: &Who| {
                    [who, Who::Owner].contains(witness) || self.vouchers.contains(witness)
                };
                if !former.witnesses.iter().any(is_heard) {
                    durable.push((archive, &former.hash, former.taken));
                }
            }
        }
        durable
    }

    /// A restore or a rollback changes whom a node trusts, so this is taken from its state.
    fn archives_of(&self, who: Who, state: &Value) -> Vec<Who> {
        let providers = state["providers"].as_array().expect("a list");
        let is_trusted = |archive: &Who| {
            let id = &self.nodes[*archive as usize].id;
            let listed = providers.iter().find(|provider| provider["node"] == *id);
            *archive == Who::Owner
                || *archive == who && self.vouchers.contains(archive)
                || listed.is_some_and(|provider| {
                    provider["trusted"] == true && provider["role"] == "archive"
                })
        };
        Who::ARCHIVES.into_iter().filter(is_trusted).collect()
    }

    fn note_contacts(&mut self, who: Who, state: &Value) {
        let mut awaits = BTreeSet::new();
        for archive in self.archives_of(who, state) {
            let source = &self.nodes[archive as usize];
            let mut away = state["synced"]["away"].as_array().into_iter().flatten();
            if source.started.is_some()
                && is_complete(state)
                && reaches(state, &source.id)
                && !away.any(|away| away["node"] == source.id)
            {
                awaits.insert(archive);
            }
        }
        let node = &mut self.nodes[who as usize];
        if is_complete(state) || state["has_everything"] == true {
            node.is_blank = false;
            node.awaits = awaits;
        }
    }

    /// An entry that is on no disk any more is lost without a trace.
    fn review_former(&mut self) {
        let nodes = &self.nodes;
        self.former.retain(|former| {
            nodes
                .iter()
                .any(|node| node.held.contains_key(&former.hash))
        });
        for former in &mut self.former {
            for other in Who::ARCHIVES {
                let node = &nodes[other as usize];
                if other != former.archive
                    && !node.is_blank
                    && !node.awaits.contains(&former.archive)
                {
                    former.witnesses.insert(other);
                }
            }
        }
    }
}

fn claims(state: &Value) -> Vec<Claim<'_>> {
    let mut claims = Vec::new();
    if is_complete(state) {
        claims.push(Claim {
            name: "complete",
            until: state["synced"]["as_of"].as_u64(),
            away: &state["synced"]["away"],
        });
    }
    if let Some(until) = state["status"]["complete_until"].as_u64() {
        claims.push(Claim {
            name: "complete_until",
            until: Some(until),
            away: &state["status"]["away"],
        });
    }
    claims
}

fn hash_of(entry: &Value) -> String {
    entry["hash"].as_str().expect("a hash").to_owned()
}

fn lacks_text(entry: &Value) -> bool {
    let items = entry["items"].as_array().expect("a list");
    items
        .iter()
        .any(|item| item["text"].is_null() && item["base64"].is_null())
}
