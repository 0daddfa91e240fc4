//! A topic's history in object storage, as `specs/09-bucket.md` specifies it.
//!
//! | module | purpose |
//! | --- | --- |
//! | `topic_copy` | reads one writer's copy of one topic: **start here** |
//! | `upload`, `merge` | keep that copy up to date, audit it and collect its garbage |
//! | `rebuild` | finds its segments without the head |
//! | `offload` | fetches single entries that a store has offloaded |
//! | `checkpoint` | the writer's checkpoint and runs beside it |
//! | `roster` | a closed space's roster beside it |
//! | `check` | verifies it |
//! | `recovery` | what a lost node needs besides its key |
//! | `manifest`, `segment`, `seal` | the format, without I/O |
//! | `bucket`, `location`, `credentials` | bounded requests to a storage service |
//! | `service` | connects all this to a running node, and runs the background tasks |
//!
//! Entries that are read here are the ones that the writer listed. The engine authenticates them
//! and decides whether they are complete.

mod blocking;
#[cfg_attr(not(feature = "object-storage"), path = "bucket/absent.rs")]
mod bucket;
mod check;
mod checkpoint;
mod credentials;
mod error;
#[cfg_attr(
    not(feature = "object-storage"),
    expect(dead_code, reason = "some limits are about requests")
)]
mod limit;
mod location;
mod manifest;
mod merge;
mod offload;
mod rebuild;
mod recovery;
mod roster;
mod seal;
mod segment;
#[cfg(feature = "service")]
pub mod service;
#[cfg(feature = "testing")]
pub mod testing;
mod topic_copy;
mod upload;

pub use self::{
    bucket::Bucket,
    check::Checked,
    credentials::Credentials,
    error::{BucketError, Result},
    location::Location,
    manifest::Manifest,
    offload::{
        OffloadSources,
        cache::Cache,
        lookup::{Lookup, Origin},
    },
    recovery::Recovery,
    roster::{RosterCopy, StoredRoster},
    seal::{Hash, VERSION as FORMAT_VERSION},
    segment::{Block, Extent, Segment, Span},
    topic_copy::TopicCopy,
    upload::{Audit, Log, Revocation, Statement, Upload, Uploaded, Uploader},
};

#[cfg(test)]
mod tests;
