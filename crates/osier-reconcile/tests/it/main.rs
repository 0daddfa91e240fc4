//! Tests against the `negentropy` crate, faulty peers, the golden vectors and known bugs.

mod case;
mod differential;
mod hostile;
mod quick;
mod support;
mod vector;
mod work;
