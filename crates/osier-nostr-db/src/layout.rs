//! How an event is laid out in the tables of `schema`: keys, rows, facets, sets and sketches.

pub(crate) mod facet;
pub(crate) mod key;
pub(crate) mod meta;
pub(crate) mod row;
pub(crate) mod sets;
pub(crate) mod sketch;
