//! The examples and types of 0.3.0, commit 62471039. Its example `watch` is that of 0.2.0.

mod chat;
mod hello;
mod types;
