//! The relay over real sockets on loopback.

mod client_limits;
mod iroh_relay;
mod lifecycle;
mod support;
mod vanish;
