//! The values by which all nodes of a topic know of an import that has begun and not ended (`NOS-262`).

use std::collections::BTreeSet;

use osier::{
    EntryHash, NodeId, Osier, Role, Topic,
    internal::{
        core::SubjectId,
        session::{Labelled, View, ViewError, stored_entry},
    },
};
use osier_nostr::IMPORT_SUBJECT;
use serde_json::{Value, json};

use crate::limit;

/// The key under which a node lists the records of others that it has ended. The other keys are numbers.
const ENDED_KEY: &str = "ended";

/// What an import reads. It tells a repetition from another import.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportInput {
    /// A hash of its first event, once that is read.
    pub first: Option<String>,
    /// Its size, if that is known. 0 while nothing of it is read.
    pub bytes: Option<u64>,
}

#[derive(Debug, Clone)]
pub(crate) struct ImportRecord {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    pub(crate) input: ImportInput,
    hash: EntryHash,
    key: String,
}

/// One topic's standing records.
#[derive(Debug, Default)]
pub(crate) struct ImportRecords {
    begun: Vec<ImportRecord>,
    ended: BTreeSet<EntryHash>,
}

impl ImportInput {
    /// A file that was cut off is repeated by the whole one, and not the other way round.
    pub(crate) fn repeats(&self, earlier: &Self) -> bool {
        let is_shorter = self.bytes < earlier.bytes;
        self.first.is_some()
            && (self.first == earlier.first && !is_shorter || earlier.bytes == Some(0))
    }
}

impl ImportRecord {
    /// What a person types. The name is another node's text, and not safe to paste into a shell.
    pub(crate) fn id(&self) -> String {
        self.hash.short()
    }
}

impl ImportRecords {
    /// Blocks on the disk.
    pub(crate) fn read(osier: &Osier, topic: &Topic) -> osier::Result<Self> {
        let view = osier.store()?.snapshot(topic.id())?;
        let all = standing_values(&view, None)?;
        let mut records = Self::default();
        if all.as_ref().is_some_and(Vec::is_empty) {
            return Ok(records);
        }
        let archives = topic
            .trust_list()?
            .into_iter()
            .filter(|row| row.role == Some(Role::Archive));
        let deciders: BTreeSet<NodeId> = archives.map(|row| row.node).chain([osier.id()]).collect();
        let is_flooded = all.is_none();
        let mut values = all.unwrap_or_default();
        if is_flooded {
            for node in &deciders {
                values.extend(standing_values(&view, Some(node))?.unwrap_or_default());
            }
        }
        for value in &values {
            records.add(value, &deciders);
        }
        Ok(records)
    }

    fn add(&mut self, value: &Labelled, deciders: &BTreeSet<NodeId>) {
        let Some(content) = value.content() else {
            return;
        };
        let node = value.entry().signer();
        if content.key == ENDED_KEY {
            if deciders.contains(&node) {
                self.ended.extend(
                    content
                        .bytes
                        .as_chunks()
                        .0
                        .iter()
                        .copied()
                        .map(EntryHash::from_bytes),
                );
            }
            return;
        }
        let fields: Value = serde_json::from_slice(&content.bytes).unwrap_or_default();
        let text = |name: &str| {
            Some(
                fields[name]
                    .as_str()?
                    .chars()
                    .take(limit::IMPORT_NAME_BYTES_MAX)
                    .collect::<String>(),
            )
        };
        self.begun.push(ImportRecord {
            node,
            name: text("name").unwrap_or_default(),
            input: ImportInput {
                first: text("first"),
                bytes: fields["bytes"].as_u64(),
            },
            hash: value.entry().hash(),
            key: content.key,
        });
    }

    pub(crate) fn unfinished(&self) -> impl Iterator<Item = &ImportRecord> {
        self.begun
            .iter()
            .filter(|record| !self.ended.contains(&record.hash))
    }

    /// Records an import of the node `me`, unless the topic says as much already.
    pub(crate) async fn begin(
        &self,
        topic: &Topic,
        me: NodeId,
        name: &str,
        input: &ImportInput,
    ) -> osier::Result<()> {
        let own: Vec<&ImportRecord> = self
            .unfinished()
            .filter(|record| record.node == me)
            .collect();
        let key = match own.iter().find(|record| record.name == name) {
            Some(record) if input.first.is_none() || record.input == *input => return Ok(()),
            Some(record) => record.key.clone(),
            None => free_key(&own),
        };
        let value = json!({ "name": name, "first": input.first, "bytes": input.bytes });
        topic
            .set(IMPORT_SUBJECT, &key, value.to_string())
            .await
            .map(drop)
    }

    /// Ends the imports that `is_meant` selects, and returns their number.
    pub(crate) async fn end(
        &self,
        topic: &Topic,
        me: NodeId,
        is_meant: impl Fn(&ImportRecord) -> bool,
    ) -> osier::Result<u64> {
        let (own, others): (Vec<_>, Vec<_>) = self
            .unfinished()
            .filter(|record| is_meant(record))
            .partition(|record| record.node == me);
        for record in &own {
            topic.unset(IMPORT_SUBJECT, &record.key).await?;
        }
        if !others.is_empty() {
            let earlier = self
                .begun
                .iter()
                .filter(|record| self.ended.contains(&record.hash));
            let list: Vec<u8> = earlier
                .chain(others.iter().copied())
                .flat_map(|record| *record.hash.as_bytes())
                .collect();
            topic.set(IMPORT_SUBJECT, ENDED_KEY, list).await?;
        }
        Ok((own.len() + others.len()) as u64)
    }
}

/// Keys are used again, because every key that was ever set costs each reader a row.
fn free_key(taken: &[&ImportRecord]) -> String {
    let mut keys = (0..=taken.len()).map(|number| number.to_string());
    keys.find(|key| taken.iter().all(|record| record.key != *key))
        .expect("there is one more key than records")
}

/// `None` if there are more keys than [`limit::IMPORT_RECORDS_MAX`].
fn standing_values(
    view: &dyn View,
    author: Option<&NodeId>,
) -> osier::Result<Option<Vec<Labelled>>> {
    let unreadable = |error: ViewError| osier::Error::Read(error.to_string());
    let mut rows = Vec::new();
    let mut collect = |row| {
        rows.push(row);
        rows.len() <= limit::IMPORT_RECORDS_MAX
    };
    view.values(&SubjectId::of_name(IMPORT_SUBJECT), author, &mut collect)
        .map_err(unreadable)?;
    if rows.len() > limit::IMPORT_RECORDS_MAX {
        return Ok(None);
    }
    let mut values = Vec::new();
    for row in rows.iter().filter(|row| row.is_standing) {
        let entry = stored_entry(view, &row.mark.hash()).map_err(unreadable)?;
        values.extend(entry.and_then(Labelled::new));
    }
    Ok(Some(values))
}
