//! The URLs that the operator chose for single topics, in `DATA/buckets`.
//!
//! They are kept outside the store, so that no ticket or backup can bring consent with it.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    str::FromStr,
};

use osier_core::{NodeId, Ticket, TopicId, check_bucket_url};
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, de::DeserializeOwned};

use super::{ServiceError, error::Result};
use crate::{BucketError, Location};

const DESTINATION: &str = "destination";
const SOURCE: &str = "source";

/// The file that lists the directories which this node has archived to.
const WRITTEN: &str = "directories";

/// `s3://BUCKET/PREFIX`, `gs://…`, `az://…`, a directory, or a read-only `https://…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl(pub(super) Location);

impl FromStr for BucketUrl {
    type Err = BucketError;

    fn from_str(text: &str) -> Result<Self, BucketError> {
        let location: Location = text.parse()?;
        check_bucket_url(location.as_str())
            .map_err(|error| BucketError::Invalid(error.to_string()))?;
        Ok(Self(location))
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for BucketUrl {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0.as_str())
    }
}

impl<'de> Deserialize<'de> for BucketUrl {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}

/// Where a node keeps a topic's history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    /// Where the node writes.
    pub url: BucketUrl,
    /// Where others read the same objects, if not at `url`.
    pub read_url: Option<BucketUrl>,
}

impl Destination {
    /// The URL for tickets and grants.
    pub(super) fn announced(&self) -> &str {
        self.read_url.as_ref().unwrap_or(&self.url).0.as_str()
    }
}

/// Where this node reads a writer's copy of a topic.
#[derive(Serialize, Deserialize)]
pub(super) struct CopyLocation {
    pub(super) writer: NodeId,
    pub(super) url: BucketUrl,
}

/// The directory that holds one node's choices.
#[derive(Debug)]
pub struct Choices {
    dir: PathBuf,
}

impl Choices {
    pub fn in_data_dir(data_dir: &Path) -> Self {
        Self {
            dir: data_dir.join("buckets"),
        }
    }

    /// Records the operator's consent to read a topic at `url`, and returns a ticket that names
    /// the bucket.
    pub fn allow(&self, ticket: &Ticket, url: &BucketUrl) -> Result<Ticket> {
        if ticket.closed_space().is_some() {
            return Err(BucketError::only_for_writer().into());
        }
        let named: Vec<_> = ticket.buckets().collect();
        let same_url = named.iter().find(|(_, named)| *named == url.0.as_str());
        let writer = match (same_url, &named[..]) {
            (Some((writer, _)), _) | (None, [(writer, _)]) => *writer,
            (None, _) => ticket.owner(),
        };
        let source = CopyLocation {
            writer,
            url: url.clone(),
        };
        write(&self.choice_path(ticket.topic(), SOURCE), &source)?;
        if named.iter().any(|(named, _)| *named == writer) {
            return Ok(ticket.clone());
        }
        Ok(ticket.clone().with_bucket(writer, url.0.as_str())?)
    }

    pub fn has_destination(&self, topic: TopicId) -> bool {
        matches!(self.destination(topic), Ok(Some(_)))
    }

    pub(super) fn source(&self, topic: TopicId) -> Result<Option<CopyLocation>> {
        read(&self.choice_path(topic, SOURCE))
    }

    pub fn destination(&self, topic: TopicId) -> Result<Option<Destination>> {
        read(&self.choice_path(topic, DESTINATION))
    }

    pub(super) fn set_destination(&self, topic: TopicId, to: Option<&Destination>) -> Result<()> {
        let path = self.choice_path(topic, DESTINATION);
        match to {
            Some(to) => write(&path, to),
            None => remove(&path),
        }
    }

    pub(super) fn has_destinations(&self) -> bool {
        let mut files = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        files.any(|file| {
            file.path()
                .extension()
                .is_some_and(|extension| extension == DESTINATION)
        })
    }

    /// A list that cannot be read counts as naming every directory, which is the careful reading.
    pub(super) fn has_written_to(&self, url: &BucketUrl) -> bool {
        self.written().map_or(true, |urls| urls.contains(url))
    }

    pub(super) fn remember_written(&self, url: &BucketUrl) -> Result<()> {
        // Uploads of several topics may end together.
        static LOCK: Mutex<()> = Mutex::new(());
        let _turn = LOCK.lock();
        let mut urls = self.written().unwrap_or_default();
        if urls.contains(url) {
            return Ok(());
        }
        urls.push(url.clone());
        write(&self.dir.join(WRITTEN), &urls)
    }

    fn written(&self) -> Result<Vec<BucketUrl>> {
        Ok(read(&self.dir.join(WRITTEN))?.unwrap_or_default())
    }

    pub(super) fn forget(&self, topic: TopicId) -> Result<()> {
        self.set_destination(topic, None)?;
        remove(&self.choice_path(topic, SOURCE))
    }

    fn choice_path(&self, topic: TopicId, extension: &str) -> PathBuf {
        self.dir.join(format!("{topic}.{extension}"))
    }
}

fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>> {
    match fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
        Err(cause) if is_absent(&cause) => Ok(None),
        read => read.map_err(|cause| ServiceError::file("read", path, cause)),
    }
}

/// A browser has no files, and so has made no choice.
fn is_absent(cause: &io::Error) -> bool {
    cause.kind() == io::ErrorKind::NotFound || cfg!(target_family = "wasm")
}

fn write(path: &Path, value: &impl Serialize) -> Result<()> {
    let replace = || -> io::Result<()> {
        let dir = path.with_file_name("");
        let fresh = path.with_added_extension("new");
        fs::create_dir_all(dir)?;
        let mut file = File::create(&fresh)?;
        file.write_all(&serde_json::to_vec(value)?)?;
        file.sync_all()?;
        fs::rename(fresh, path)?;
        osier_fs::sync_parent(path)
    };
    replace().map_err(|cause| ServiceError::file("write", path, cause))
}

fn remove(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(cause) if is_absent(&cause) => Ok(()),
        removed => removed.map_err(|cause| ServiceError::file("remove", path, cause)),
    }
}
