//! The relay over real sockets on loopback.

mod client_limits;
mod lifecycle;
mod support;
mod vanish;
