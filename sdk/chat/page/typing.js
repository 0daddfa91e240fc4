// Typing indicators. They are ephemeral items: never stored, and any member can forge one.

import { find } from "./dom.js";
import { nameOf } from "./names.js";

/** @import { Timeline, TopicHandle } from "osier-client" */

/** A member that types says so this often. The others show it for twice as long. */
const REPEAT_MS = 2000;

const NAMES_MAX = 3;

/**
 * @param {TopicHandle} topic
 * @param {Timeline} timeline
 * @param {string} me
 * @param {AbortSignal} signal
 */
export async function showTyping(topic, timeline, me, signal) {
  /** @type {Map<string, number>} The time at which each member was last heard of. */
  const typists = new Map();
  let sentAt = Number.NEGATIVE_INFINITY;

  const timer = setInterval(show, REPEAT_MS / 4);
  signal.addEventListener("abort", () => clearInterval(timer));
  find("#text", HTMLElement).addEventListener("input", send, { signal });
  timeline.subscribe(({ live }) => {
    for (const message of live) typists.delete(message.person);
    show();
  });
  for await (const item of topic.ephemeral({ signal })) {
    if (item.type !== "ephemeral" || !item.text?.match(/^[0-9a-f]{64}$/)) continue;
    // This member may be typing on another device.
    if (item.text !== me) typists.set(item.text, performance.now());
    show();
  }

  function send() {
    if (performance.now() - sentAt < REPEAT_MS) return;
    sentAt = performance.now();
    // An indicator that is lost does no harm.
    topic.sendEphemeral(me).catch(() => {});
  }

  function show() {
    for (const [member, heardAt] of typists) {
      if (performance.now() - heardAt > 2 * REPEAT_MS) typists.delete(member);
    }
    const names = [...typists.keys()].map(nameOf);
    const who = names.length > NAMES_MAX ? "Several members" : names.join(", ");
    const verb = typists.size === 1 ? "is" : "are";
    find("#typing", HTMLElement).textContent = who && `${who} ${verb} typing…`;
  }
}
