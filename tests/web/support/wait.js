// Waiting for a condition, with a limit.

import { setTimeout as sleep } from "node:timers/promises";

/** Only a test that fails waits this long. */
export const PATIENCE_MS = 60_000;

/** Only a test that hangs reaches this. */
export const LIMIT = { timeout: 600_000 };

/**
 * @param {string} what
 * @param {() => unknown} holds
 * @param {() => string[]} reasons What stands in the way, for the error.
 */
export async function until(what, holds, patienceMs = PATIENCE_MS, reasons = () => []) {
  const deadline = Date.now() + patienceMs;
  while (!(await holds())) {
    if (Date.now() > deadline)
      throw new Error([`waited in vain until ${what}`, ...reasons()].join("\n"));
    await sleep(50);
  }
}
