//! A node's own bucket shows whether the node was rolled back (`STO-212`).
//!
//! A complete node looks at the manifest when it starts. It reads the entries only if it has lost
//! some, or if an upload finds that the bucket has more.

use osier_core::NodeId;

use crate::{
    context::Context,
    input::SessionKey,
    schedule::TopicTimer,
    topic::{base::Base, history::History},
};

#[derive(Debug, Default)]
pub(crate) struct OwnBucket {
    /// Where the node uploads to, even if the owner has not named that place.
    pub(super) url: Option<String>,
    /// The look at the manifest, until it has a result or times out.
    pub(super) check: Option<SessionKey>,
    /// Whether the bucket is known to have something that this node lacks.
    pub(super) is_ahead: bool,
    /// Whether a person has decided to go on without that.
    is_given_up: bool,
}

impl OwnBucket {
    pub(super) fn new(url: Option<String>) -> Self {
        Self {
            url,
            ..Self::default()
        }
    }

    pub(super) const fn is_in_doubt(&self) -> bool {
        self.check.is_some() || self.is_ahead
    }

    pub(super) const fn give_up(&mut self) {
        self.is_given_up |= self.is_ahead;
        self.is_ahead = false;
    }

    pub(crate) const fn check(&self) -> Option<SessionKey> {
        self.check
    }

    pub(crate) const fn is_ahead(&self) -> bool {
        self.is_ahead
    }

    pub(crate) const fn url(&self) -> Option<&String> {
        self.url.as_ref()
    }
}

impl History {
    /// A node's own bucket has nothing for it, unless it has lost history.
    pub(crate) fn needs_bucket(&self, base: &Base, writer: NodeId) -> bool {
        writer != base.me
            || !self.lists_everything(base)
            || self.is_recovering()
            || self.own_bucket.is_ahead
    }

    pub(crate) fn end_own_check(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let Some(key) = self.own_bucket.check.take() else {
            return;
        };
        cx.cancel(TopicTimer::OwnBucket);
        cx.abandon_session(key);
        base.facts_changed.set();
    }

    pub(crate) fn begin_own_check(&mut self, key: SessionKey) {
        self.own_bucket.check = Some(key);
    }

    /// Handles an upload that would have removed entries or text from the bucket at `url`. Returns whether that is news.
    pub(crate) fn note_bucket_ahead(&mut self, url: String) -> bool {
        if self.own_bucket.is_ahead || self.own_bucket.is_given_up || self.is_recovering() {
            return false;
        }
        self.own_bucket.url = Some(url);
        self.own_bucket.is_ahead = true;
        true
    }

    pub(crate) const fn note_own_bucket_read(&mut self) {
        self.own_bucket.is_ahead = false;
    }
}
