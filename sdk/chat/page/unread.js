// Shows how many messages are unread in the channels that are not open.

import { showProblem } from "./dom.js";

/** @import { SpaceHandle, Timeline, TopicHandle } from "osier-client" */

/** The badge shows "99+" beyond it, so the archive need not count further. */
const COUNT_MAX = 99;

/**
 * Keeps the badges current. Returns a function that draws them again, for new buttons.
 * @param {SpaceHandle} space
 * @param {Map<string, HTMLButtonElement>} buttons By topic id.
 */
export function showBadges(space, buttons) {
  const counts = space.unreadCounts({ limit: COUNT_MAX });
  function draw() {
    for (const { topic, count, has_more } of counts.topics) {
      const button = buttons.get(topic);
      if (!button) continue;
      const isShown = count > 0 && button.ariaCurrent !== "true";
      button.classList.toggle("unread", isShown);
      button.dataset.unread = isShown ? `${count}${has_more ? "+" : ""}` : "";
    }
  }
  counts.subscribe(draw);
  return draw;
}

/**
 * Takes what a timeline shows as read, while a person can see it.
 * @param {TopicHandle} topic
 * @param {Timeline} timeline
 * @param {AbortSignal} signal
 */
export function markRead(topic, timeline, signal) {
  /** @type {string | undefined} */
  let shown;
  /** @type {string | undefined} */
  let saved;
  function save() {
    if (!shown || shown === saved || document.hidden) return;
    saved = shown;
    topic.markRead(shown).catch(showProblem);
  }
  timeline.subscribe(({ read_mark, status }) => {
    if (!status.loading) shown = read_mark;
    save();
  });
  document.addEventListener("visibilitychange", save, { signal });
}
