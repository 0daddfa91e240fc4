// The helpers that need no node. The browser's run of the behaviours uses them too.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** Only a test that hangs reaches this. */
export const LIMIT = { timeout: 600_000 };

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = Date.now() + 90_000;
  while (!(await holds())) {
    assert(Date.now() < deadline, `waited in vain until ${what}`);
    await sleep(20);
  }
}

/** `"first"` to `"last"`, as strings. */
export function numbers(first: number, last: number): string[] {
  return Array.from({ length: last - first + 1 }, (_, index) => `${first + index}`);
}
