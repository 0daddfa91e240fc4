// Counts the unread messages of the channels that are not open.

/** @import { SpaceHandle, Timeline, TopicHandle } from "osier-client" */

/** The badge shows "99+" beyond it, so the archive need not count further. */
const COUNT_MAX = 99;

/** New messages cause at most one count in this time. */
const COUNT_EVERY_MS = 1000;

export class UnreadCounts {
  /** @type {SpaceHandle} */
  #space;
  /** @type {Map<string, HTMLButtonElement>} */
  #buttons;
  #key;
  #isDue = false;

  /**
   * @param {SpaceHandle} space
   * @param {Map<string, HTMLButtonElement>} buttons By topic id.
   * @param {string} node This device, which has its own read marks.
   */
  constructor(space, buttons, node) {
    this.#space = space;
    this.#buttons = buttons;
    this.#key = `read ${node} ${space.id}`;
  }

  /**
   * Takes all that a timeline shows as read.
   * @param {TopicHandle} topic
   * @param {Timeline} timeline
   */
  markRead(topic, timeline) {
    this.#show(topic.id, "");
    timeline.subscribe(({ messages, read_mark, status }) => {
      // A screen that is empty for lack of a server must not replace a mark.
      if (!read_mark || status.loading || (!status.proven && messages.length === 0)) return;
      localStorage.setItem(this.#key, JSON.stringify({ ...this.#marks(), [topic.id]: read_mark }));
    });
  }

  /** Counts again soon. */
  refresh() {
    if (this.#isDue) return;
    this.#isDue = true;
    setTimeout(() => {
      this.#isDue = false;
      // The status line says so if the node is lost, and the badges can wait for it.
      this.#count().catch(() => {});
    }, COUNT_EVERY_MS);
  }

  async #count() {
    const counts = await this.#space.unread(this.#marks(), { limit: COUNT_MAX });
    for (const { topic, count, has_more } of counts) {
      const isOpen = this.#buttons.get(topic)?.ariaCurrent === "true";
      this.#show(topic, isOpen || count === 0 ? "" : `${count}${has_more ? "+" : ""}`);
    }
  }

  /** @returns {Record<string, string>} */
  #marks() {
    return JSON.parse(localStorage.getItem(this.#key) ?? "{}");
  }

  /**
   * @param {string} topic
   * @param {string} badge
   */
  #show(topic, badge) {
    const button = this.#buttons.get(topic);
    if (!button) return;
    button.classList.toggle("unread", badge !== "");
    button.dataset.unread = badge;
  }
}
