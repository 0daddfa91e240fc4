//! The set that a NIP-77 session reconciles (`NOS-80`).

use std::ops::Range;

use osier_store::{Bound, Item, Storage, Summary, VectorStorage, ViewError};

use crate::query::overlay::Overlay;

/// A set of (time, id) from one snapshot.
///
/// `{}` and the filters in [`crate::Settings::compared`] are served from an order index, at a cost
/// independent of their size. Other sets are collected in memory, at 40 bytes per event.
#[derive(Debug)]
pub struct Records(Kind);

#[derive(Debug)]
enum Kind {
    Gathered(VectorStorage),
    Indexed(Box<Overlay>),
    /// At least this many, which exceeds the cap.
    TooMany(u64),
}

impl Records {
    pub(crate) fn of_items(items: Vec<Item>) -> Self {
        Self(Kind::Gathered(VectorStorage::new(items)))
    }

    pub(crate) fn indexed(items: Overlay) -> Self {
        Self(Kind::Indexed(Box::new(items)))
    }

    pub(crate) fn too_many(items: u64) -> Self {
        Self(Kind::TooMany(items))
    }

    /// The number of items in memory, or `None` if the set exceeded the cap.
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
