//! One module per NIP, as pure functions of events, filters and time.
//!
//! Two NIPs are elsewhere: NIP-29 is [`crate::groups`], and NIP-50 is part of [`crate::Filter`].
//!
//! `docs/reference/nips.md` lists our choices where a NIP leaves room.

pub mod nip01;
pub mod nip09;
pub mod nip11;
pub mod nip13;
pub mod nip17;
pub mod nip40;
pub mod nip42;
pub mod nip43;
pub mod nip45;
pub mod nip56;
pub mod nip62;
pub mod nip67;
pub mod nip70;
pub mod nip77;
pub mod nip86;
pub mod nip98;
