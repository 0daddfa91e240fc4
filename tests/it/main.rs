//! End-to-end tests with real `osier` processes and loopback sockets.

mod bad_input;
mod chat;
mod command_line;
mod compat;
mod complete;
mod import;
mod kill;
mod local_network;
mod members;
mod relay;
mod relay_case;
mod relay_coverage;
mod relay_drop;
mod relay_ephemeral;
mod relay_frame;
mod relay_mirror;
mod relay_peer;
mod relay_quota;
mod relay_route;
mod relay_swarm;
mod relay_tester;
mod relay_transfer;
mod replay;
mod shared_history;
mod space;
mod support;
