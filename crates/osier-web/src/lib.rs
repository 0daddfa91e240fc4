//! The node as a WebAssembly module, for a dedicated worker in a browser.
//!
//! This crate adds no behaviour. It gives the library a file in the origin private file system (OPFS),
//! and passes the worker's requests to the routes of the local API. The TypeScript SDK has the worker
//! itself, and shares it among tabs. For any other target, the crate is empty.
//!
//! | module | purpose |
//! | --- | --- |
//! | `node` | opens the node and takes requests: **start here** |
//! | `reply` | a response, whose body JavaScript pulls |
//! | `file` | the store's file |
//! | `error`, `log` | what JavaScript and the console are told |

#![cfg(target_family = "wasm")]

mod error;
mod file;
mod log;
mod node;
mod reply;

pub use self::{node::WebNode, reply::Reply};
