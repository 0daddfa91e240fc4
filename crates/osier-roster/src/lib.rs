//! Who may do what in a closed space (`specs/22-roster.md`). Start at [`Log`].
//!
//! A device signs a [`Request`]. The [`Sequencer`] checks it, and makes it a [`Record`] that names the one before.
//! Every node repeats the check, so all nodes with the same records have the same [`Roster`]. Nothing is merged.
//!
//! | modules | contents |
//! | --- | --- |
//! | `change`, `request`, `term`, `amendment`, `record` | what is signed, and its encoding |
//! | `roster` | the state after a chain of records, and which record may follow |
//! | `log` | which chain a node follows, what it has lost, and whom it may serve |
//! | `sequencer` | which record to write |
//! | `name` | which names look alike |
//! | `exchange` | what two nodes say to each other about a roster |
//! | `journal` | how a store keeps a log |
//! | `grant`, `refusal`, `signatures`, `limit` | small shared types and bounds |

mod amendment;
mod change;
mod exchange;
mod grant;
mod journal;
pub mod limit;
mod log;
mod name;
mod record;
mod refusal;
mod request;
mod roster;
mod sequencer;
mod signatures;
mod term;

pub use amendment::{Amendment, Beyond, Proposal, Revision};
pub use change::{Change, Erased, NewTopic, Readers, Server, Voucher, Writers};
pub use exchange::{Exchange, Handover, LinkProof, Submission};
pub use grant::Grant;
pub use journal::{JournalDamaged, Staged};
pub use log::{Bringer, Dropped, Halt, Log, LostCut, Position, Recipient, Rejection};
pub use name::Appearance;
pub use record::{Body, DeviceCut, Record};
pub use refusal::{Limited, LinkEnd, Refusal};
pub use request::Request;
pub use roster::{DeclaredLoss, Link, LinkKind, Member, MemberRole, Roster, Topic};
pub use sequencer::{Sequenced, Sequencer};
pub use term::{Term, TermDraft};
