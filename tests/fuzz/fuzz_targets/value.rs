//! Fuzzes [`osier_fuzz::vocabulary::value`].

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| osier_fuzz::vocabulary::value(bytes));
