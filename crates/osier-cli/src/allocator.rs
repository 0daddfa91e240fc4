//! The memory allocator. The benchmarks include this file, so that they measure what users run.
//!
//! Batches and cached pages are allocated on one thread and freed on another. glibc keeps each
//! thread's peak, which takes a joining node from 150 to 400 MiB.

use std::ffi::c_long;

use mimalloc::{MiMalloc, sys::mi_option_purge_delay};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// How long freed memory is kept for reuse. A sync frees hundreds of megabytes in the default second.
const PURGE_DELAY_MS: c_long = 25;

pub(crate) fn configure() {
    mimalloc::option_set(mi_option_purge_delay, PURGE_DELAY_MS);
}
