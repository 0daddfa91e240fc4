//! Stands in for the index in a build without the feature `search`.
//!
//! Starting an indexer fails, so no value of these types exists and their methods cannot be called.
//! The relay needs no conditional code.
//! An empty enum would say the same, but the compiler would then warn of unreachable callers.

use std::{convert::Infallible, io, path::PathBuf};

use osier_nostr::{CountAnswer, Event, EventId, Filter, Page, Seconds, nip::nip17::Viewer};

use crate::{EventIndex, EventView, fulltext::error::Result};

#[derive(Debug)]
pub struct Indexer(Infallible);

#[derive(Debug, Clone)]
pub struct SearchIndex(Infallible);

#[derive(Debug)]
pub struct Search(Infallible);

#[derive(Debug)]
pub struct SearchCount(Infallible);

impl Indexer {
    pub fn start(_: PathBuf, _: EventIndex) -> Result<Self> {
        let why = "this program was built without the cargo feature `search`";
        Err(io::Error::new(io::ErrorKind::Unsupported, why).into())
    }

    pub fn index(&self) -> SearchIndex {
        match self.0 {}
    }

    pub fn stop(self) {
        match self.0 {}
    }
}

impl SearchIndex {
    pub fn fault(&self) -> Option<String> {
        match self.0 {}
    }
}

impl Search {
    pub fn new(index: &SearchIndex, _: &EventView, _: Vec<Page>, _: &Viewer, _: Seconds) -> Self {
        match index.0 {}
    }

    pub fn step(&mut self) -> Result<Option<Vec<Event>>> {
        match self.0 {}
    }

    pub fn has_returned(&self, _: &EventId) -> bool {
        match self.0 {}
    }

    pub fn is_drained(&self) -> bool {
        match self.0 {}
    }
}

impl SearchCount {
    pub fn new(index: &SearchIndex, _: &EventView, _: Vec<Filter>, _: &Viewer, _: Seconds) -> Self {
        match index.0 {}
    }

    pub fn next(&mut self, _: usize) -> Result<Option<CountAnswer>> {
        match self.0 {}
    }
}
