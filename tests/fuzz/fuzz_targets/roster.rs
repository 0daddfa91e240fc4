//! Fuzzes [`osier_fuzz::roster::roster`].

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| osier_fuzz::roster::roster(bytes));
