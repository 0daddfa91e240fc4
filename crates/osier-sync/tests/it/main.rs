//! Tests of one engine: scripted inputs and checked outputs. `harness` drives it, and each other
//! module covers one subject. Tests of several nodes are in `osier-sim`.

mod behind;
mod claim;
mod clock;
mod complete;
mod disk;
mod divergence;
mod ephemeral;
mod failover;
mod harness;
mod hole;
mod inbound;
mod periodic;
mod provider_wait;
mod publish;
mod replay_node;
mod replayed_gossip;
mod retry;
mod sole_archive;
