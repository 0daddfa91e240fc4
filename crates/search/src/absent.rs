//! Stands in for the index in a build without the feature `search`.
//!
//! Starting an indexer fails, so no value of these types exists and their methods cannot be called.
//! The relay needs no conditional code.

use std::{io, path::PathBuf};

use osier_eventdb::{EventIndex, EventView};
use osier_nostr::{CountAnswer, Event, EventId, Filter, Page, Seconds, nip::nip17::Viewer};

use crate::error::Result;

#[derive(Debug)]
pub enum Indexer {}

#[derive(Debug, Clone)]
pub enum SearchIndex {}

#[derive(Debug)]
pub enum Search {}

#[derive(Debug)]
pub enum SearchCount {}

impl Indexer {
    pub fn start(_: PathBuf, _: EventIndex) -> Result<Self> {
        let why = "this program was built without the cargo feature `search`";
        Err(io::Error::new(io::ErrorKind::Unsupported, why).into())
    }

    pub fn index(&self) -> SearchIndex {
        match *self {}
    }

    pub fn stop(self) {
        match self {}
    }
}

impl Search {
    pub fn new(index: &SearchIndex, _: &EventView, _: Vec<Page>, _: &Viewer, _: Seconds) -> Self {
        match *index {}
    }

    pub fn step(&mut self) -> Result<Option<Vec<Event>>> {
        match *self {}
    }

    pub fn has_returned(&self, _: &EventId) -> bool {
        match *self {}
    }

    pub fn is_drained(&self) -> bool {
        match *self {}
    }
}

impl SearchCount {
    pub fn new(index: &SearchIndex, _: &EventView, _: Vec<Filter>, _: &Viewer, _: Seconds) -> Self {
        match *index {}
    }

    pub fn next(&mut self, _: usize) -> Result<Option<CountAnswer>> {
        match *self {}
    }
}
