//! What a NIP-77 session compares (`NOS-80`).

use std::ops::Range;

use osier_store::{Bound, Item, Storage, Summary, VectorStorage, ViewError};

use crate::overlay::Overlay;

/// A set of (time, id) as of one snapshot; it owns what it needs, and can be sent between threads.
///
/// Of everything, and of the filters in [`crate::Settings::compared`], it is read from an order
/// index at a cost that does not grow with the set. Of other filters it is gathered from index
/// rows: 40 bytes an event.
#[derive(Debug)]
pub struct Records(Kind);

#[derive(Debug)]
enum Kind {
    Gathered(VectorStorage),
    Indexed(Box<Overlay>),
    /// More than may be gathered.
    TooMany(u64),
}

impl Records {
    /// What was gathered, in whatever order.
    pub(crate) fn of_items(items: Vec<Item>) -> Self {
        Self(Kind::Gathered(VectorStorage::new(items)))
    }

    /// What an order index holds.
    pub(crate) fn indexed(items: Overlay) -> Self {
        Self(Kind::Indexed(Box::new(items)))
    }

    /// At least so many, which is more than may be gathered.
    pub(crate) fn too_many(items: u64) -> Self {
        Self(Kind::TooMany(items))
    }

    /// How many items are held in memory: those that were gathered, and what an order index is
    /// without and with. None if there are more than may be gathered, and nothing is held.
    pub fn gathered(&self) -> Option<u64> {
        match &self.0 {
            Kind::Gathered(items) => Some(infallible(items.len())),
            Kind::Indexed(items) => Some(items.held()),
            Kind::TooMany(_) => None,
        }
    }
}

impl Storage for Records {
    type Error = ViewError;

    fn len(&self) -> Result<u64, ViewError> {
        match &self.0 {
            Kind::Gathered(items) => Ok(infallible(items.len())),
            Kind::Indexed(items) => items.len(),
            Kind::TooMany(items) => Ok(*items),
        }
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, ViewError> {
        match &self.0 {
            Kind::Gathered(items) => Ok(infallible(items.summary(ranks))),
            Kind::Indexed(items) => items.summary(ranks),
            Kind::TooMany(_) => Err(too_many()),
        }
    }

    fn at(&self, rank: u64) -> Result<Item, ViewError> {
        match &self.0 {
            Kind::Gathered(items) => Ok(infallible(items.at(rank))),
            Kind::Indexed(items) => items.at(rank),
            Kind::TooMany(_) => Err(too_many()),
        }
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), ViewError> {
        match &self.0 {
            Kind::Gathered(items) => {
                let Ok(()) = items.items(ranks, each);
                Ok(())
            }
            Kind::Indexed(items) => items.items(ranks, each),
            Kind::TooMany(_) => Err(too_many()),
        }
    }

    fn rank(&self, bound: &Bound) -> Result<u64, ViewError> {
        match &self.0 {
            Kind::Gathered(items) => Ok(infallible(items.rank(bound))),
            Kind::Indexed(items) => items.rank(bound),
            Kind::TooMany(_) => Err(too_many()),
        }
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, ViewError> {
        match &self.0 {
            Kind::Indexed(items) => items.seam(rank),
            Kind::Gathered(_) | Kind::TooMany(_) => Ok(None),
        }
    }
}

fn infallible<T>(outcome: Result<T, std::convert::Infallible>) -> T {
    let Ok(done) = outcome;
    done
}

fn too_many() -> ViewError {
    ViewError {
        doing: "reconciling",
        cause: "the set has more records than a session may have".to_owned(),
    }
}
