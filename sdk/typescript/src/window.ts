// What a timeline shows after an update or a lost connection, as pure functions.

import type { TimelineStatus, TimelineUpdate } from "./api.js";
import { type TimelineMessage, timelineMessage } from "./content.js";
import { type Unconnected, unconnected } from "./feed.js";
import type { TimelineOptions } from "./timeline.js";

/** The node's default and limit for the size of a window. */
const SIZE_DEFAULT = 50;
const SIZE_MAX = 10_000;

/** The message that `around` names counts as one of the newer side. */
const SIDE_MAX = SIZE_MAX - 1;

const OPENING_TEXT = "Waiting for this node to open the timeline.";

/** The status before the node's first update. */
export const OPENING: TimelineStatus = {
  ...unconnected("loading", OPENING_TEXT),
  has_older: false,
  has_newer: false,
  complete: false,
  incomplete_reason: OPENING_TEXT,
  away: [],
};

/** Returns the same array if only the status has changed. */
export function applyUpdate(
  messages: readonly TimelineMessage[],
  { put, drop }: TimelineUpdate,
): readonly TimelineMessage[] {
  if (put.length === 0 && drop.length === 0) return messages;
  const byHash = new Map(messages.map((message) => [message.hash, message]));
  for (const hash of drop) byHash.delete(hash);
  for (const raw of put) byHash.set(raw.hash, timelineMessage(raw));
  return [...byHash.values()].sort((one, other) => (one.mark < other.mark ? -1 : 1));
}

/** Without the node nothing is proven, because messages may arrive or be retracted unseen. */
export function disconnected(status: TimelineStatus, state: Unconnected): TimelineStatus {
  const { reason_code: _outdated, ...last } = status;
  return { ...last, ...state, complete: false, incomplete_reason: state.reason };
}

/** The window to ask for, so that a reader who has paged keeps their place after a reconnect. */
export function reopening(
  options: TimelineOptions,
  messages: readonly TimelineMessage[],
  status: TimelineStatus,
): TimelineOptions {
  const dated = messages.filter((message) => !message.future);
  const half = Math.floor(dated.length / 2);
  const middle = dated[half];
  if (!middle) return options;
  if (options.around === undefined && !status.has_newer) {
    return { newest: Math.min(Math.max(options.newest ?? SIZE_DEFAULT, dated.length), SIZE_MAX) };
  }
  const size = Math.min(Math.max(options.size ?? SIZE_DEFAULT, half + 1), SIDE_MAX);
  return { around: middle.mark, size };
}
