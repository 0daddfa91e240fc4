//! The benchmark rows. Each module is named after its row. [`relay`] has all `relay-*` rows, and
//! [`timeline`] those of an application. [`closed_space`] is a set-up that two rows share.

mod closed_space;
pub(crate) mod cold_join;
mod community;
mod flood;
pub(crate) mod idle_topics;
mod large_space;
mod many_topics;
mod newcomer;
mod open_after_kill;
mod order_index;
mod relay;
mod resume;
pub(crate) mod silent_bucket;
mod small_difference;
mod swarm_traffic;
mod synced_latency;
mod timeline;
mod values;

use std::path::Path;

use anyhow::Result;
use osier_core::{Entry, Verified};
use osier_session::StoreId;
use osier_store::{Batch, Store};

use crate::{
    args::{Args, Row},
    report::Report,
};

impl Row {
    pub(crate) fn run(self, args: &Args, report: &mut Report) -> Result<()> {
        match self {
            Self::ColdJoin => cold_join::run(&[2_000, 20_000, 200_000, 1_000_000], args, report),
            Self::SmallDifference => {
                small_difference::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report)
            }
            Self::Resume => resume::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::SyncedLatency => synced_latency::run(report),
            Self::OrderIndex => {
                order_index::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report)
            }
            Self::IdleTopics => idle_topics::run(&args.sizes(&[1_000]), report),
            Self::OpenAfterKill => {
                open_after_kill::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report)
            }
            Self::SilentBucket => silent_bucket::run(report),
            Self::ManyTopics => block_on(many_topics::run(&args.sizes(&[1_100, 10_000]), report)),
            Self::FirstScreen => {
                on_all_cores(timeline::first_screen(&[1_000, 1_000_000], args, report))
            }
            Self::LightSpace => on_all_cores(timeline::light_space(&[50_000], args, report)),
            Self::Values => on_all_cores(values::run(&[10_000, 1_000_000], args, report)),
            Self::Newcomer => on_all_cores(newcomer::run(&[1_000], args, report)),
            Self::LargeSpace => on_all_cores(large_space::run(args, report)),
            Self::Flood => on_all_cores(flood::run(args, report)),
            Self::Community => on_all_cores(community::run(&[10, 100, 1_000], args, report)),
            Self::PageBack => on_all_cores(timeline::page_back(&[1_000_000], args, report)),
            Self::LinkJoin => on_all_cores(timeline::link_join(&[200_000], args, report)),
            Self::RelayIngest => block_on(relay::on_empty(&[100_000], args, report, relay::ingest)),
            Self::RelayPages => block_on(relay::on_filled(&[100_000], args, report, relay::pages)),
            Self::RelayFanOut => {
                block_on(relay::on_empty(&[100, 5_000], args, report, relay::fan_out))
            }
            Self::RelayIdle => block_on(relay::on_empty(&[5_000], args, report, relay::idle)),
            Self::RelayCounts => {
                block_on(relay::on_filled(&[100_000], args, report, relay::counts))
            }
            Self::RelayNegentropy => {
                block_on(relay::on_filled(&[100_000], args, report, relay::reconcile))
            }
            Self::RelayChurn => block_on(relay::on_empty(&[1_000], args, report, relay::churn)),
            Self::RelayGrowth => block_on(relay::growth(
                &[100_000, 1_000_000, 10_000_000],
                args,
                report,
            )),
            Self::RelayKills => block_on(relay::kills(&[1_000], args, report)),
            Self::RelayTailLatency => block_on(relay::on_filled(
                &[100_000],
                args,
                report,
                relay::tail_latency,
            )),
            Self::SwarmTraffic => swarm_traffic::run(&args.sizes(&[1_000]), report),
        }
    }
}

/// Generates load on one thread, which leaves the other cores to the relay.
fn block_on(load: impl Future<Output = Result<()>>) -> Result<()> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(load)
}

/// Runs nodes in this process, as an application would.
fn on_all_cores(row: impl Future<Output = Result<()>>) -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(Box::pin(row))
}

/// Creates store number `n` in `folder`.
pub(crate) fn store(folder: &Path, n: u8) -> Result<Store> {
    let path = folder.join(format!("store-{n}.redb"));
    Ok(Store::open(&path, StoreId::from_bytes([n; 16]))?)
}

pub(crate) fn put(store: &Store, entries: Vec<Verified<Entry>>) -> Result<()> {
    let mut batch = Batch::new();
    batch.extend(entries);
    store.commit(&batch)?;
    Ok(())
}
