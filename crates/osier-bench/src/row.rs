//! The benchmark rows.

pub(crate) mod cold_join;
mod cold_open;
pub(crate) mod idle;
mod many_topics;
mod order_index;
mod relay;
mod resume;
pub(crate) mod silent_bucket;
mod small_difference;
mod swarm;
mod synced_latency;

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
            Self::P1 => cold_join::run(&[2_000, 20_000, 200_000, 1_000_000], args, report),
            Self::P2 => small_difference::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::P3 => resume::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::P4 => synced_latency::run(report),
            Self::P5 => order_index::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::P6 => idle::run(&args.sizes(&[1_000]), report),
            Self::P8 => silent_bucket::run(report),
            Self::P9 => block_on(many_topics::run(&args.sizes(&[1_100, 10_000]), report)),
            Self::B1 => block_on(relay::on_empty(&[100_000], args, report, relay::ingest)),
            Self::B2 => block_on(relay::on_filled(&[100_000], args, report, relay::pages)),
            Self::B3 => block_on(relay::on_empty(&[100, 5_000], args, report, relay::fan_out)),
            Self::B10 => block_on(relay::on_filled(&[100_000], args, report, relay::sustained)),
            Self::B4 => block_on(relay::on_empty(&[5_000], args, report, relay::idle)),
            Self::B5 => block_on(relay::on_filled(&[100_000], args, report, relay::counts)),
            Self::B6 => block_on(relay::on_filled(&[100_000], args, report, relay::reconcile)),
            Self::B7 => block_on(relay::on_empty(&[1_000], args, report, relay::churn)),
            Self::B8 => block_on(relay::growth(
                &[100_000, 1_000_000, 10_000_000],
                args,
                report,
            )),
            Self::B9 => block_on(relay::kills(&[1_000], args, report)),
            Self::S1 => swarm::run(&args.sizes(&[1_000]), report),
            Self::P7 => cold_open::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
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
