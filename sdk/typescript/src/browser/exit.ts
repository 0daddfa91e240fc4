// Firefox can crash, with every tab of the same process, if a worker is terminated during a call on
// a FileSystemSyncAccessHandle. It closes the handle under the call, which then follows a null
// pointer. Unloading a page terminates its workers too. So the worker must end itself first.

import type { Order } from "./protocol.js";

const IS_FIREFOX = /\bGecko\/\d/.test(globalThis.navigator?.userAgent ?? "");

/** An idle worker needs a few milliseconds. One that hangs blocks its page for this long. */
const EXIT_WAIT_MS = 3000;

/** Each look leaves a message in the worker's queue. */
const LOOK_MS = 2;

/**
 * In Firefox, blocks until the worker has finished its current work and ended. It cannot be
 * asynchronous, because no task runs after `pagehide`.
 */
export function exitBeforeTermination(worker: Worker): void {
  if (!IS_FIREFOX) return;
  const deadline = performance.now() + EXIT_WAIT_MS;
  while (orderExit(worker) && performance.now() < deadline) {
    const next = performance.now() + LOOK_MS;
    while (performance.now() < next);
  }
}

/**
 * False if the worker has ended. Firefox does not read a message to such a worker. Without shared
 * memory, a page has no other way to learn that synchronously.
 */
function orderExit(worker: Worker): boolean {
  let wasRead = false;
  worker.postMessage({
    get type(): "exit" {
      wasRead = true;
      return "exit";
    },
  } satisfies Order);
  return wasRead;
}
