//! Parts of the relay that follow new events, whether published here or synced.

use std::fmt;

use osier_nostr::Event;
use parking_lot::RwLock;

type Observer = Box<dyn Fn(&Event) + Send + Sync>;

#[derive(Default)]
pub(crate) struct Observers(RwLock<Vec<Observer>>);

impl Observers {
    pub(crate) fn add(&self, observer: impl Fn(&Event) + Send + Sync + 'static) {
        self.0.write().push(Box::new(observer));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.read().is_empty()
    }

    pub(crate) fn notify(&self, event: &Event) {
        for observer in self.0.read().iter() {
            observer(event);
        }
    }
}

impl fmt::Debug for Observers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observers(..)")
    }
}
