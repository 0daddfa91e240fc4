//! X

pub(crate) mod server;
pub(crate) mod openapi;
pub(crate) mod metric;
pub(crate) mod login_link;
pub mod limit;
pub(crate) mod in_process;
pub(crate) mod error;
pub(crate) mod auth;
pub(crate) mod api;

