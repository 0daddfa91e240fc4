// Sends one write, and repeats it after a lost reply if that is safe.

import type { Item } from "./api.js";
import { hasCode, hasStatus, OsierError, unknownOutcome } from "./error.js";
import { isTemporary } from "./follow.js";
import { sleep } from "./sleep.js";
import { type Method, type Transport, topicPath, withQuery } from "./transport.js";

/** After a lost reply, the node has this long to come back. That is enough for a restart. */
const RETRY_FOR_MS = 30_000;

/** A write loses at most this many replies, because it may be what makes the node crash. */
const LOSSES_MAX = 8;

const PAUSE_MIN_MS = 25;
const PAUSE_MAX_MS = 500;

/** With a status of 500 or more, the node may have failed after it has stored the write. */
const DOUBTFUL_CODES = ["stopped", "storage", "damaged", "other"];

export interface Change {
  method: Method;
  path: string;
  body?: object;
  /** Whether sending it twice has the effect of sending it once. */
  isRepeatable?: boolean;
}

export interface Publication {
  entries: Item[];
  force: boolean;
  /** The app's own key. */
  key: string | undefined;
  replyTo: string | undefined;
}

/** Appends entries once, and returns their hashes. `newKey` serves if the app has given none. */
export async function sendEntries(
  transport: Transport,
  topic: string,
  { entries, force, key, replyTo }: Publication,
  newKey: string,
): Promise<string[]> {
  type Written = { hashes: string[] };
  const path = withQuery(`${topicPath(topic)}/entries`, { force, reply_to: replyTo });
  const plain: Change = { method: "POST", path, body: { entries } };
  const keyed: Change = { ...plain, body: { entries, key: key ?? newKey }, isRepeatable: true };
  try {
    return (await send<Written>(transport, keyed)).hashes;
  } catch (error) {
    const lacksKeys = hasCode(error, "unsupported") && hasStatus(error, 422);
    if (!lacksKeys || key !== undefined) throw error;
  }
  // The refusal is not remembered, because the node may be upgraded while this program runs.
  return (await send<Written>(transport, plain)).hashes;
}

/** Any error other than `unknown_outcome` and `unanswered` means that nothing has changed. */
export async function send<T>(transport: Transport, change: Change): Promise<T> {
  try {
    return await transport.request<T>(change.method, change.path, change.body);
  } catch (error) {
    if (!(error instanceof OsierError) || !leavesDoubt(error)) throw error;
    if (!change.isRepeatable) throw inDoubt(error);
    return repeat(transport, change);
  }
}

/** Only success ends the doubt: a node that refuses the change now may have made it before. */
async function repeat<T>(transport: Transport, change: Change): Promise<T> {
  const deadline = Date.now() + RETRY_FOR_MS;
  let losses = 1;
  for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS)) {
    await sleep(pauseMs);
    try {
      return await transport.request<T>(change.method, change.path, change.body);
    } catch (error) {
      if (!(error instanceof OsierError)) throw error;
      if (leavesDoubt(error)) {
        losses += 1;
        if (losses === LOSSES_MAX || Date.now() > deadline) throw inDoubt(error);
      } else if (hasCode(error, "evicted")) {
        // The browser has deleted the store, with whatever was in it.
        throw error;
      } else if (!mayRecover(error) || Date.now() > deadline) {
        throw unknownOutcome(`its reply was lost, and repeating it failed (${error.message})`);
      }
    }
  }
}

function leavesDoubt(error: OsierError): boolean {
  if (error.code === "unknown_outcome") return true;
  return (error.status ?? 0) >= 500 && DOUBTFUL_CODES.includes(error.code);
}

function mayRecover(error: OsierError): boolean {
  return error.code !== "closed" && isTemporary(error);
}

function inDoubt(error: OsierError): OsierError {
  return error.code === "unknown_outcome" ? error : unknownOutcome(error.message);
}
