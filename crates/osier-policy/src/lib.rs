//! The completion policy: when a topic counts as synced, and which provider to ask.
//!
//! Start at [`verdict()`], which applies a [`Rule`] to the current [`Facts`]. It is a pure
//! function, so the order of events cannot matter (`POL-6`). There is no "complete" flag to set:
//! [`Verdict::Synced`] carries a provider's [`Proof`], which only a session can create.
//!
//! | modules | contents |
//! | --- | --- |
//! | `facts`, `outcome` | the input |
//! | `ledger` | the archives' checkpoints, and how much of each is held |
//! | `archived` | which of this node's own entries an archive has |
//! | `trust`, `access_list`, `space_grants` | which providers count |
//! | `rule`, `self_check`, `candidate`, `fallback` | the completion rules |
//! | `verdict`, `reason`, `space` | the result, for a topic or a group of topics |
//! | `plan`, `deadline`, `backoff` | whom to ask, and when |
//! | `limit` | bounds |
//!
//! `deny(missing_docs)` marks the parts that the crate `osier` exposes.

mod access_list;
mod archived;
mod backoff;
mod candidate;
mod deadline;
mod facts;
mod fallback;
mod ledger;
pub mod limit;
mod outcome;
mod plan;
mod reason;
#[deny(missing_docs)]
mod rule;
mod self_check;
mod space;
mod space_grants;
#[cfg(test)]
mod testing;
mod trust;
mod verdict;

pub use access_list::{Access, AccessList};
pub use archived::Archived;
pub use backoff::{Backoff, start_jitter};
pub use candidate::still_pending;
pub use deadline::{
    HEDGE_AFTER_PROGRESS, HEDGE_AFTER_START, NO_PROVIDER_AFTER, SILENT_AFTER, UNTRUSTED_MARKER_TTL,
    hedge_at, no_provider_at, silent_at,
};
pub use facts::{Absence, Contiguous, Facts, LocalFacts, ProviderFacts, ProviderWait};
pub use fallback::{BucketFacts, Fallback, fallback};
pub use ledger::{
    Account, Change, Doubt, Heard, Lack, Ledger, LedgerWrite, Owed, Recovery, RunStart, StoreKey,
    StoredLedger, TextSource, TipsToCheck, as_of_backup, as_of_upload, state_declaration,
    stated_declaration,
};
pub use outcome::{CutReason, Outcome, Phase, Proof, RefuseReason};
pub use plan::{next_to_ask, wake_at};
pub use reason::{Failure, Reason};
pub use rule::{Rule, RuleTextInvalid};
pub use self_check::unseen;
pub use space::{
    Shortfall, SpaceChange, SpaceFacts, SpaceManifest, SpaceVerdict, TopicHistory, TopicState,
    WithdrawReason, space_change, space_shortfalls, space_verdict,
};
pub use space_grants::SpaceGrants;
pub use trust::{
    LocalTrust, Rank, RankTextInvalid, Standing, TrustList, TrustListFull, TrustSource,
};
pub use verdict::{AgreementGroup, Convergence, Verdict, Voucher, confirming_archive, verdict};
