//! Peer-to-peer history for applications, with an honest answer to "do I have all of it?"
//!
//! An application embeds a *node*. Nodes that share a *topic* write signed *entries* to it, and each
//! ends up with the same set. They connect directly over QUIC, store everything on disk, keep working
//! offline, and catch up when they meet again. A node says that a history is complete only after it
//! has verified a signed statement from a node that it trusts. Until then it says what it is waiting
//! for.
//!
//! # Example
//!
//! Open a node, join a topic, open a *timeline*, publish, and show the status. Here both nodes are in one process:
//!
//! ```
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let dir = tempfile::tempdir()?;
//! use osier::{Osier, Window};
//!
//! let owner = Osier::builder().data_dir(dir.path().join("owner")).open().await?;
//! let ticket = owner.create_topic("notes").await?.ticket()?;
//!
//! let member = Osier::builder().data_dir(dir.path().join("member")).open().await?;
//! let notes = member.join(&ticket).await?;
//! let mut timeline = notes.timeline(Window::newest(50)).await?;
//! notes.publish("hello").await?;
//!
//! // Each update has the whole window, in the same order on every node.
//! while let Some(update) = timeline.next().await {
//!     let update = update?;
//!     for message in update.messages.iter() {
//!         println!("{:?}", message.text());
//!     }
//!     match &update.status.unproven {
//!         None => println!("no message is missing"),
//!         Some(reason) => println!("not proven: {reason:?}"),
//!     }
//! #   if update.status.is_proven() && !update.messages.is_empty() {
//! #       assert_eq!(update.messages[0].text(), Some("hello"));
//! #       break;
//! #   }
//! }
//!
//! member.shutdown().await;
//! owner.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! The node runs on [tokio](https://tokio.rs)'s multi-threaded runtime, which `#[tokio::main]` starts.
//! Enable tokio's features `macros` and `rt-multi-thread` for that.
//!
//! A program that must handle every entry once, such as a bot or a shared document, *replays* the topic
//! instead, with [`Topic::replay`].
//!
//! # Tasks
//!
//! Each of these has an example.
//!
//! | to | use |
//! | --- | --- |
//! | open a node, also one that other machines can reach | [`Builder::open`], [`Builder`] |
//! | invite somebody to a topic, and join it | [`Osier::join`] |
//! | keep less of a topic, or reach members behind NAT | [`JoinOptions`] |
//! | show messages, scroll back, and say whether any is missing | [`Timeline`] |
//! | write | [`Topic::publish`] |
//! | keep edits, reactions, profiles or other state | [`Topic::set`], [`Topic::values`] |
//! | count unread messages | [`Topic::unread`] |
//! | build state from the whole history | [`Topic::replay`] |
//! | handle every entry once, also after a restart | [`Topic::watch`] |
//! | group topics, like the channels of a server | [`Space`] |
//! | invite people to a space, and remove them | [`Osier::create_closed_space`] |
//! | decide who may write, and whom members trust | [`Topic::grant`] |
//! | keep history in object storage | [`Topic::archive`] |
//! | keep the node's key yourself | [`Builder::key`] |
//! | handle errors | [`Error`] |
//! | shut down | [`Osier::shutdown`] |
//!
//! # Concepts
//!
//! **A node** ([`Osier`]) has a key pair and a data directory. Its public key is its [`NodeId`].
//!
//! **A topic** ([`Topic`]) is a set of entries. The node that creates it is its *owner*. A [`Ticket`]
//! is a text with the topic's secret and some addresses, and whoever has one can join and read.
//!
//! **An entry** ([`Entry`]) has an author, a time, a [`Kind`] and one or more *items* of bytes. It is
//! signed, and linked by hash to its author's previous entry, so it cannot be forged or changed. It
//! reaches an application as a [`Verified<Entry>`], which dereferences to the entry. An application's
//! own entries have the kind [`Kind::APPLICATION`], and a timeline shows them as *messages*.
//!
//! **A role** ([`Role`]) says how much of a topic a node keeps. An *archive* keeps everything, and can
//! confirm to others that their history is complete. A *peer* keeps everything too, but does not
//! confirm that it is all. A *replay node* keeps only the newest entries. The owner is an archive, and
//! other nodes join as peers unless they choose otherwise ([`JoinOptions`]). A *light node* only caches
//! what its application shows.
//!
//! **Complete** means that a trusted archive has signed a summary of what it holds, and that this node
//! has verified that it holds the same. Members trust the owner and the nodes that the owner has
//! granted. While none of them can be reached, members still exchange entries, but the topic's
//! [`TopicPhase`] is `Failed` and [`Topic::completion`] names the step that would help. A [`Rule`]
//! says how many of them must agree. **Proven** says the same of a timeline's window.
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
#[doc(hidden)]
pub mod internal;
mod join_options;
mod key;
mod keyed;
mod left;
mod leftover;
mod light;
mod node;
mod owner;
mod page;
mod pending;
mod port;
mod position;
mod record;
mod relay;
mod replay;
mod reply;
mod resolve;
mod rest;
mod retract;
mod space;
mod stream;
mod timeline;
mod topic;
mod typo;
mod unread;
mod up_to_date;
mod value;

pub use bytes::Bytes;
pub use osier_bucket::{
    BucketError,
    service::{ArchiveReport, BucketSettings, BucketUrl, Destination, RestoredTopic},
};
pub use osier_core::{
    Away, Coverage, DropReason, Duration, Entry, EntryHash, EntryHeader, ForkProof, Forks,
    IdTextInvalid, Instant, Item, ItemHash, Kind, LinkKey, Malformed, Manifest, MemberId, NodeId,
    OrderKey, Role, Seq, ServerToken, SessionId, SpaceLink, SpaceLinkKind, SpaceTopic, StateHash,
    Ticket, TicketInvalid, TicketKind, Timestamp, TokenId, TopicId, TopicSecret, Verified, Writing,
};
pub use osier_policy::{
    Phase as SessionPhase, Rank, RankTextInvalid, Rule, RuleTextInvalid, Shortfall, SpaceVerdict,
    TopicState as SpaceStanding, WithdrawReason,
};
pub use osier_runtime::{EphemeralStream, EventStream, Figure, NodeError, NodeMetrics, Problem};
pub use osier_session::{Lsn, Mark, MarkTextInvalid, Mode, ReadMark, ReadMarkTextInvalid};
pub use osier_status::{
    BehindCause, BehindState, BucketOutcome, BucketState, CommandError, CompletionDetail,
    Convergence, DegradedReason, EntryPhase, NextStep, NotGranted, NotGrantedBecause, PassedOn,
    ProviderOutcome, ProviderState, RosterError, SyncEvent, Synced, TopicPhase, TopicState,
};
pub use osier_store::{Compacted, OffloadFault, Restored, StoreError, StoreFault};

pub use self::{
    builder::Builder,
    causal::{CausalMark, CausalMarkTextInvalid},
    cursor::{Cursor, CursorTextInvalid},
    error::{Error, ErrorKind, Fault},
    event::Event,
    home::Home,
    join_options::JoinOptions,
    key::NodeKey,
    leftover::Leftover,
    node::{CheckReport, Osier, TOPICS_MAX},
    owner::RevokedEntries,
    page::{Order, Page, TimeMark, TimeMarkTextInvalid},
    position::{Position, PositionTextInvalid},
    space::{
        GrantScope, Halt, IncompleteTopic, Invite, IssuedToken, LostChange, Member, MemberRole,
        Membership, Roster, RosterTopic, RosterWatch, SetAside, Space, SpaceCompletion,
        SpaceCursor, SpaceEvent, SpaceMember, SpaceMessage, SpaceMessageWatch, SpaceState,
        SpaceUpdate, SpaceWatch, UnreadTopic, UnreadUpdate, UnreadWatch,
    },
    stream::Watch,
    timeline::{
        Message, Pager, Place, Reaction, Removal, TIMELINE_MESSAGES_MAX, Timeline, TimelineStatus,
        TimelineUpdate, Unproven, Window,
    },
    topic::{Topic, TopicInfo, Trusted},
    unread::Unread,
    value::{Selection, Subject, Value, ValueUpdate, ValueView, Values},
};
// These serve the `osier` command. Releases have exported them here, so they stay.
#[doc(hidden)]
pub use self::{
    home::RunFile,
    internal::{
        Health, random_bytes,
        store::{Projection, Store},
    },
    resolve::{TopicLabel, Unresolved},
};

/// The result of a call.
pub type Result<T> = std::result::Result<T, Error>;

/// The newest version of each format that this crate reads and writes, for `osier --version`.
#[doc(hidden)]
pub const FORMATS: &[(&str, u32)] = &[
    ("wire", osier_session::WIRE_NUMBER_MAX as u32),
    ("ticket", osier_core::TICKET_VERSION as u32),
    ("store", osier_store::FORMAT_VERSION),
    ("bucket", osier_bucket::FORMAT_VERSION as u32),
];
