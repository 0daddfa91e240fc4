//! Forgets the times that a wrong clock has left behind, once it is corrected (`POL-42`).

use osier_core::{Timestamp, limit::CLOCK_SET_MS_MIN};

use crate::{
    context::Context,
    topic::{base::Base, history::History},
};

impl History {
    /// Call it before every event. The first call checks what the store has kept.
    pub(crate) fn follow_wall_clock(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        // A clock that has not been set yet would make every time look wrong.
        if cx.wall.as_millis() < CLOCK_SET_MS_MIN {
            return;
        }
        let before = self.last_wall.replace(cx.wall);
        if before.is_none_or(|before| before.is_far_ahead_of(cx.wall)) {
            self.forget_future(base, cx);
        }
    }

    fn forget_future(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let now = cx.wall;
        let is_future = |time: Timestamp| time.is_far_ahead_of(now);
        self.ledger.forget_future(now);
        self.run.started = self.run.started.min(now);
        base.peers.forget_times_after(now);
        let before = self.completeness;
        if is_future(self.completeness.complete_until) {
            self.completeness.complete_until = Timestamp::default();
            self.completeness_saved_ms = 0;
        }
        if self.completeness.declared.is_some_and(is_future) {
            self.completeness.declared = Some(now);
        }
        if self.completeness != before {
            self.save_notes(base, cx);
        }
    }
}
