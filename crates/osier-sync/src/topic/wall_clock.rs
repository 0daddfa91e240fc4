//! Forgets the times that a wrong clock has left behind, once it is corrected (`POL-42`).

use osier_core::{Timestamp, limit::CLOCK_SET_MS_MIN};

use super::Topic;
use crate::context::Context;

impl Topic {
    /// Call it before every event. The first call checks what the store has kept.
    pub(super) fn follow_wall_clock(&mut self, cx: &mut Context<'_>) {
        // A clock that has not been set yet would make every time look wrong.
        if cx.wall.as_millis() < CLOCK_SET_MS_MIN {
            return;
        }
        let before = self.last_wall.replace(cx.wall);
        if before.is_none_or(|before| before.is_far_ahead_of(cx.wall)) {
            self.forget_future(cx);
        }
    }

    fn forget_future(&mut self, cx: &mut Context<'_>) {
        let now = cx.wall;
        let is_future = |time: Timestamp| time.is_far_ahead_of(now);
        self.ledger.forget_future(now);
        self.run.started = self.run.started.min(now);
        self.bucket_times.retain(|_, time| !is_future(*time));
        for peer in self
            .peers
            .values_mut()
            .filter(|peer| is_future(peer.reached))
        {
            peer.reached = now;
        }
        let before = self.completeness;
        if is_future(self.completeness.complete_until) {
            self.completeness.complete_until = Timestamp::default();
            self.completeness_saved_ms = 0;
        }
        if self.completeness.declared.is_some_and(is_future) {
            self.completeness.declared = Some(now);
        }
        if self.completeness != before {
            self.save_notes(cx);
        }
    }
}
