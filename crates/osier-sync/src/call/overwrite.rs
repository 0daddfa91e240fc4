//! Which values of a member's other devices a write does away with (`CLO-9`).
//!
//! In a closed space a value is its member's. A device cannot clear the slot of another, so it retracts that one's
//! value. A view shows only the latest of a member's values, and an earlier one appears once that is gone. The
//! caller therefore reads and retracts in turn.

use osier_core::NodeId;
use osier_session::{Mark, limit::QUERY_MEMBERS_MAX};

use crate::{authors::Authors, timeline::Values};

#[derive(Debug)]
pub struct Overwrite {
    key: String,
    write: Attempt,
    /// Those whose values have yet to be dealt with.
    devices: Vec<NodeId>,
    retracted: Vec<Mark>,
}

#[derive(Debug, Clone, Copy)]
enum Attempt {
    /// Only a later value would hide the new one, as from a clock that was ahead.
    Set(Option<Mark>),
    Unset,
}

impl Overwrite {
    /// For a device that has unset a key. `None` if its member has had no other device.
    pub fn new(authors: &Authors, me: NodeId, key: &str) -> Option<Self> {
        let devices = authors.other_devices(me);
        (!devices.is_empty()).then(|| Self {
            key: key.to_owned(),
            write: Attempt::Unset,
            devices,
            retracted: Vec::new(),
        })
    }

    /// The device has set the key instead. `mark` is that of its entry, unless the store has dropped that already.
    #[must_use]
    pub const fn with_value(mut self, mark: Option<Mark>) -> Self {
        self.write = Attempt::Set(mark);
        self
    }

    /// The devices whose values to read next. `None` once the write is finished.
    pub fn devices(&self) -> Option<&[NodeId]> {
        self.devices.chunks(QUERY_MEMBERS_MAX).next()
    }

    /// Whether that read waits for the archives. Otherwise it takes what this node has.
    pub const fn awaits_archives(&self) -> bool {
        matches!(self.write, Attempt::Unset)
    }

    /// Takes the result of the read, and returns a value to retract before the next.
    pub fn on_read(&mut self, values: &Values) -> Option<Mark> {
        let own = match self.write {
            Attempt::Set(mark) => mark,
            Attempt::Unset => None,
        };
        for value in values.list.iter() {
            if value.key == self.key
                && Some(value.mark) > own
                && !self.retracted.contains(&value.mark)
            {
                self.retracted.push(value.mark);
                return Some(value.mark);
            }
        }
        self.devices
            .drain(..self.devices.len().min(QUERY_MEMBERS_MAX));
        None
    }
}
