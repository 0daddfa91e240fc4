//! The relay over real sockets on loopback.

mod share;
mod silence;
mod support;
mod vanish;
