//! The policy's stored forms.

mod ledger;
#[path = "../../../osier-core/tests/it/vectors/support.rs"]
#[expect(dead_code, reason = "shared: not every file of vectors uses all of it")]
mod support;
