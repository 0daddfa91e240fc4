//! A peer-to-peer node for apps that show a topic's history.
//!
//! An app gets one stream: past entries, a verdict on whether they are complete, then live entries.
//!
//! ```
//! # async fn example() -> osier::Result<()> {
//! use osier::{Event, Osier, Position, SyncEvent};
//!
//! let dir = tempfile::tempdir().expect("a directory");
//! let node = Osier::builder().data_dir(dir.path()).open().await?;
//! let topic = node.create_topic("lobby").await?;
//! topic.publish("hello").await?;
//!
//! let mut watch = topic.watch(Position::START).await?;
//! while let Some(event) = watch.next().await {
//!     match event {
//!         Event::Entry { entry, .. } => {
//!             assert_eq!(entry.items()[0].bytes().map(|it| &it[..]), Some(&b"hello"[..]));
//!             break;
//!         }
//!         Event::Sync(SyncEvent::State(state)) => println!("{:?}", state.phase),
//!         Event::Sync(SyncEvent::HistorySynced(synced)) => println!("{:?}", synced.coverage),
//!         other => println!("{other:?}"),
//!     }
//! }
//! node.shutdown().await;
//! # Ok(())
//! # }
//! # tokio::runtime::Runtime::new().unwrap().block_on(example()).unwrap();
//! ```
//!
//! Start with [`Builder`], which opens an [`Osier`] in a [`Home`] directory. A [`Topic`] is read as
//! a [`Watch`] or a [`Page`] at a time, and a [`Space`] groups topics.
//!
//! # Cargo features
//!
//! All three are on by default. The API is the same without them, and a call or setting that needs
//! a missing one fails with an error that names it.
//!
//! | feature | provides |
//! | --- | --- |
//! | `object-storage` | buckets: the clients for S3, Google Cloud Storage and Azure, and zstd |
//! | `mdns` | finding peers on the local network |
//! | `port-mapping` | asking the router to forward a port |

#![deny(missing_docs, clippy::missing_errors_doc)]

mod bucket;
mod builder;
mod causal;
mod cursor;
mod error;
mod event;
mod feature;
mod home;
mod left;
mod node;
mod owner;
mod page;
mod port;
mod position;
mod problem;
mod record;
mod resolve;
mod space;
mod stream;
mod topic;

pub use osier_bucket::BucketError;
pub use osier_core::{
    Away, Coverage, DropReason, Duration, Entry, EntryHash, EntryHeader, ForkProof, Forks,
    IdTextInvalid, Instant, Item, Kind, NodeId, Role, SessionId, StateHash, Ticket, TicketInvalid,
    TicketKind, Timestamp, TopicId, Verified, Writing,
};
pub use osier_policy::{
    Phase as SessionPhase, Rank, Rule, RuleTextInvalid, Shortfall, SpaceVerdict,
    TopicState as SpaceStanding, WithdrawReason,
};
pub use osier_runtime::{EphemeralStream, EventStream, Figure, NodeMetrics, random_bytes};
pub use osier_session::{Lsn, Mode};
pub use osier_status::{
    BehindCause, BehindState, BucketOutcome, BucketState, CompletionDetail, Convergence,
    DegradedReason, EntryPhase, NextStep, PassedOn, ProviderOutcome, ProviderState, SyncEvent,
    Synced, TopicPhase, TopicState,
};
pub use osier_store::{Compacted, Projection, Restored, Store};

pub use self::{
    bucket::{ArchiveReport, BucketSettings, BucketUrl, Destination, RestoredTopic},
    builder::Builder,
    causal::{CausalMark, CausalMarkTextInvalid},
    cursor::{Cursor, CursorTextInvalid},
    error::{Error, Fault},
    event::Event,
    home::{Home, RunFile},
    node::{CheckReport, Osier, TOPICS_MAX},
    page::{Order, Page, TimeMark, TimeMarkTextInvalid},
    position::{Position, PositionTextInvalid},
    problem::{Health, Problem},
    resolve::{TopicLabel, Unresolved},
    space::{
        IncompleteTopic, Space, SpaceCompletion, SpaceEvent, SpaceMember, SpaceState, SpaceWatch,
    },
    stream::Watch,
    topic::{Topic, TopicInfo, Trusted},
};

/// The result of a call.
pub type Result<T> = std::result::Result<T, Error>;

/// The newest version of each format that this crate reads and writes, for `osier --version`.
#[doc(hidden)]
pub const FORMATS: &[(&str, u32)] = &[
    ("wire", osier_session::WIRE_VERSION as u32),
    ("ticket", osier_core::TICKET_VERSION as u32),
    ("store", osier_store::FORMAT_VERSION),
    ("bucket", osier_bucket::FORMAT_VERSION as u32),
];
