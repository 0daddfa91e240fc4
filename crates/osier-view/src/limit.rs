//! The limits of the protocol that also bound what a store keeps or returns.

/// A longer resume token is unserviceable.
pub const TOKEN_BYTES_MAX: usize = 256;

/// Enough for a few interfaces and a relay.
pub const ADDRESSES_PER_PEER_MAX: usize = 8;

/// One address as text, as in a ticket.
pub const ADDRESS_BYTES_MAX: usize = osier_core::limit::TICKET_ADDRESS_BYTES_MAX;

/// Hashes queued to send or receive (64 MiB). The range exchange pauses at half of it, and a larger
/// heads comparison falls back to ranges.
pub const PLANNED_HASHES_MAX: usize = 2 * 1024 * 1024;
