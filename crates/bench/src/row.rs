//! The benchmark rows.

pub(crate) mod cold_join;
mod cold_open;
mod order_index;
mod relay;
mod resume;
mod small_difference;
mod swarm;
mod synced_latency;

use std::path::Path;

use anyhow::Result;
use osier_core::{Entry, Verified};
use osier_proto::StoreId;
use osier_store::{Batch, Store};

use crate::{
    args::{Args, Row},
    report::Report,
};

impl Row {
    pub(crate) fn run(self, args: &Args, report: &mut Report) -> Result<()> {
        match self {
            Self::P1 => cold_join::run(&args.sizes(&[20_000, 200_000, 1_000_000]), report),
            Self::P2 => small_difference::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::P3 => resume::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::P4 => synced_latency::run(report),
            Self::P5 => order_index::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
            Self::B1 => relay::ingest(&args.sizes(&[20_000]), &args.peers()?, report),
            Self::B2 => relay::request(&args.sizes(&[20_000, 100_000]), &args.peers()?, report),
            Self::B3 => relay::fan_out(&args.sizes(&[100, 1_000, 10_000]), &args.peers()?, report),
            Self::B4 => relay::idle(&args.sizes(&[1_000, 5_000, 10_000]), &args.peers()?, report),
            Self::B5 => relay::count(&args.sizes(&[20_000, 100_000]), &args.peers()?, report),
            Self::B6 => relay::compare(&args.sizes(&[100_000, 1_000_000]), &args.peers()?, report),
            Self::B7 => relay::churn(&args.sizes(&[100, 1_000]), &args.peers()?, report),
            Self::S1 => swarm::run(&args.sizes(&[1_000]), report),
            Self::P7 => cold_open::run(&args.sizes(&[10_000, 100_000, 1_000_000]), report),
        }
    }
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

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
