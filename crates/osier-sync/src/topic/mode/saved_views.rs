//! Which views of values a light node should be able to show offline (`LGT-19`).

use osier_session::{ValueQuery, limit::SCREEN_VIEWS_MAX};

#[derive(Debug, Default)]
pub(crate) struct SavedViews {
    /// Those that the application has had open since the node started: the open ones, and then the last closed.
    shown: Vec<ValueQuery>,
    /// Those that the last refresh has saved.
    saved: Vec<ValueQuery>,
    /// Whether one has become unsaved since a refresh was last planned.
    is_new: bool,
}

impl SavedViews {
    /// If more are open than can be saved, the first count. An application opens its views of names before the rest.
    pub(crate) fn note_open<'a>(&mut self, open: impl Iterator<Item = &'a ValueQuery>) {
        let had_unsaved = self.has_unsaved();
        let earlier = std::mem::take(&mut self.shown);
        for query in open {
            self.add(query);
        }
        for query in &earlier {
            self.add(query);
        }
        self.is_new |= self.has_unsaved() && !had_unsaved;
    }

    pub(super) fn take_is_new(&mut self) -> bool {
        std::mem::take(&mut self.is_new)
    }

    fn add(&mut self, query: &ValueQuery) {
        let is_first_page = query.upto.is_none() && query.limit > 0;
        if is_first_page && self.shown.len() < SCREEN_VIEWS_MAX && !self.shown.contains(query) {
            self.shown.push(query.clone());
        }
    }

    pub(crate) fn note_saved(&mut self, saved: Vec<ValueQuery>) {
        self.saved = saved;
    }

    pub(super) fn shown(&self) -> &[ValueQuery] {
        &self.shown
    }

    pub(super) fn has_unsaved(&self) -> bool {
        self.shown.iter().any(|query| !self.saved.contains(query))
    }
}

#[cfg(test)]
mod tests {
    use osier_core::SubjectId;

    use super::*;

    fn query(number: usize) -> ValueQuery {
        ValueQuery {
            subject: SubjectId::of_name(&number.to_string()),
            members: None,
            upto: None,
            limit: 100,
        }
    }

    #[test]
    fn a_view_that_stays_open_outlasts_any_number_of_closed_ones() {
        let names = query(0);
        let mut views = SavedViews::default();
        for number in 1..100 {
            views.note_open([&names, &query(number)].into_iter());
            views.note_open([&names].into_iter());
        }
        assert_eq!(views.shown().len(), SCREEN_VIEWS_MAX);
        assert_eq!(views.shown()[..2], [names, query(99)]);
        assert!(views.has_unsaved());
        views.note_saved(views.shown().to_vec());
        assert!(!views.has_unsaved());
    }
}
