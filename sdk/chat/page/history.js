// Shows the timeline of a channel or a thread, and extends it when the reader scrolls back.

import { find, showProblem, showStatus } from "./dom.js";
import { createRow } from "./message.js";

/** @import { Timeline, TimelineMessage, TimelineStatus } from "osier-client" */
/** @import { Conversation } from "./app.js" */

const scroller = find("#history", HTMLElement);
const list = find("#messages", HTMLOListElement);
const fold = find("#future", HTMLButtonElement);

/** The next page is fetched when the reader is this close to the window's edge. */
const PREFETCH_PX = 400;

/** A reader this close to the last message follows new ones. */
const END_PX = 4;

/** A member's messages share one heading while they follow each other within this time. */
const GROUP_MS = 5 * 60_000;

/** The heading is repeated within this many, so that a flood of messages never hides its author. */
const GROUP_MESSAGES = 10;

const MOMENT = new Intl.DateTimeFormat(undefined, { dateStyle: "long", timeStyle: "short" });

// The last message stays in view when a keyboard or a growing text box takes room from the list, and when a row grows, as by a long name.
let knownOverflow = overflowPx();
const resizes = new ResizeObserver(() => {
  if (wasAtEnd()) scroller.scrollTop = scroller.scrollHeight;
  knownOverflow = overflowPx();
});
resizes.observe(scroller);
resizes.observe(list);

/**
 * @param {Conversation} conversation
 * @param {Timeline} timeline
 */
export function showHistory(conversation, timeline) {
  const { topic, thread, signal } = conversation;
  /** @type {WeakMap<TimelineMessage, HTMLElement>} */
  const rows = new WeakMap();
  let isPaging = false;
  let showsFuture = false;
  signal.addEventListener("abort", () => {
    list.replaceChildren();
    find("#start", HTMLElement).textContent = "";
    fold.hidden = true;
  });
  scroller.addEventListener("scroll", page, { signal });
  fold.onclick = () => {
    showsFuture = !showsFuture;
    show();
  };
  timeline.subscribe(show);

  function show() {
    const { messages, status } = timeline;
    // Messages from a wrong clock sort last, and would push the conversation out of sight.
    const present = messages.filter((message) => !message.future);
    const shown = showsFuture ? messages : present;
    keepingPlace(() => {
      showKnowledge(status, thread ? "this thread" : `#${topic.name}`);
      showRows(shown.map((message, index) => rowOf(message, shown[index - 1])));
      showFold(messages.length - present.length, status.has_newer, showsFuture);
    });
    void page();
  }

  /**
   * A message that changes is a new object, and so gets a new row.
   * @param {TimelineMessage} message
   * @param {TimelineMessage | undefined} before
   */
  function rowOf(message, before) {
    const row = rows.get(message) ?? createRow(conversation, message);
    rows.set(message, row);
    const isNewDay = !before || dayOf(before) !== dayOf(message);
    const isSameMember = before !== undefined && before.person === message.person;
    const isClose = isSameMember && message.time_ms - before.time_ms < GROUP_MS;
    const isRepeated = isClose && groupOf(before) !== groupOf(message);
    row.classList.toggle("new-day", isNewDay);
    row.classList.toggle("continued", isClose && !isRepeated && !isNewDay);
    return row;
  }

  async function page() {
    const { proven, has_older, has_newer } = timeline.status;
    const wantsOlder = has_older && scroller.scrollTop < PREFETCH_PX;
    // Messages that are dated in the future also set `has_newer`, and no page would ever end that.
    const wantsNewer = has_newer && pxToEnd() < PREFETCH_PX && !timeline.messages.at(-1)?.future;
    // While the window is not proven, the node is busy with it or cannot reach an archive.
    if (isPaging || !proven || !(wantsOlder || wantsNewer)) return;
    isPaging = true;
    const count = timeline.messages.length;
    try {
      await (wantsOlder ? timeline.older(50) : timeline.newer(50));
    } catch (error) {
      // If the node was lost, the status line says so.
      if (!signal.aborted && timeline.status.proven) showProblem(error);
    }
    isPaging = false;
    // One page may not fill a tall window.
    if (timeline.messages.length > count) void page();
  }
}

/**
 * @param {TimelineStatus} status
 * @param {string} name
 */
function showKnowledge({ proven, loading, has_older, lost_before, text }, name) {
  if (proven) showStatus("proven", text);
  else showStatus(loading ? "loading" : "unproven", text);
  // Only a proven window shows where the channel begins.
  let start = "There may be earlier messages.";
  if (loading) start = "Loading messages…";
  else if (proven && has_older) start = "Earlier messages…";
  else if (proven && lost_before) start = `Nothing earlier is left of ${name}.`;
  else if (proven) start = `This is the beginning of ${name}.`;
  find("#start", HTMLElement).textContent = start;
  find("#loss", HTMLElement).textContent = lost_before ? describeLoss(lost_before) : "";
}

/** @param {number} before */
function describeLoss(before) {
  // The server states the time, and may state one that no calendar has.
  const date = new Date(before);
  const when = Number.isNaN(date.getTime()) ? "" : ` from before ${MOMENT.format(date)}`;
  return `Messages${when} may have been lost with a server.`;
}

/**
 * @param {number} count How many messages are dated in the future.
 * @param {boolean} hasMore
 * @param {boolean} isOpen
 */
function showFold(count, hasMore, isOpen) {
  const verb = isOpen ? "Hide" : "Show";
  const noun = count === 1 ? "message" : "messages";
  const rest = hasMore ? " (there are more)" : "";
  fold.hidden = count === 0;
  fold.textContent = `${verb} ${count} ${noun} dated in the future${rest}`;
}

/**
 * Leaves the rows that stay untouched, so that focus and selection stay too.
 * @param {HTMLElement[]} rows
 */
function showRows(rows) {
  const focused = document.activeElement;
  const focusedRow = focused?.closest("#messages li")?.id;
  /** @type {Set<Element>} */
  const wanted = new Set(rows);
  for (const row of [...list.children]) {
    if (!wanted.has(row)) row.remove();
  }
  let next = list.firstElementChild;
  for (const row of rows) {
    if (row === next) next = row.nextElementSibling;
    else list.insertBefore(row, next);
  }
  // Each reaction replaces the row, which must not take the focus from a person at the keyboard.
  if (focusedRow && focused instanceof HTMLButtonElement && !focused.isConnected) {
    const buttons = document.getElementById(focusedRow)?.querySelectorAll("button") ?? [];
    [...buttons].find(({ name }) => name === focused.name)?.focus({ preventScroll: true });
  }
}

/**
 * A reader at the end follows new messages. Any other keeps the same message at the same height.
 * @param {() => void} change
 */
function keepingPlace(change) {
  const follows = wasAtEnd();
  const { top } = scroller.getBoundingClientRect();
  // A row's lower edge stays put when the row loses its heading to an older message.
  const anchor = [...list.children].find((row) => row.getBoundingClientRect().bottom > top);
  const before = anchor?.getBoundingClientRect().bottom ?? 0;
  change();
  const after = anchor && document.getElementById(anchor.id)?.getBoundingClientRect().bottom;
  if (follows) scroller.scrollTop = scroller.scrollHeight;
  else if (after !== undefined && after !== before) scroller.scrollTop += after - before;
  knownOverflow = overflowPx();
}

/** Whether the reader was at the end before the latest change of sizes. */
function wasAtEnd() {
  return pxToEnd() < Math.max(0, overflowPx() - knownOverflow) + END_PX;
}

function overflowPx() {
  return scroller.scrollHeight - scroller.clientHeight;
}

function pxToEnd() {
  return overflowPx() - scroller.scrollTop;
}

/**
 * Unlike a count of rows, this stays the same when older messages arrive.
 * @param {TimelineMessage} message
 */
function groupOf({ seq }) {
  return Math.floor(seq / GROUP_MESSAGES);
}

/** @param {TimelineMessage} message */
function dayOf({ time_ms }) {
  return new Date(time_ms).toDateString();
}
