// Waiting for a condition, with a limit.

import { setTimeout as sleep } from "node:timers/promises";

/** Only a test that fails waits this long. */
export const PATIENCE_MS = 60_000;

/** Only a test that hangs reaches this. */
export const LIMIT = { timeout: 600_000 };

/**
 * @param {string} what
 * @param {() => unknown} holds
 */
export async function until(what, holds, patienceMs = PATIENCE_MS) {
  const deadline = Date.now() + patienceMs;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`waited in vain until ${what}`);
    await sleep(50);
  }
}
