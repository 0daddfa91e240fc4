// Adapts Node.js to client libraries that were written for browsers.

import { webcrypto } from 'node:crypto'

// Node.js 18 has no global `crypto`.
globalThis.crypto ??= webcrypto

// NDK's timers renew themselves even after a disconnect, and Node.js 18 has no `--test-force-exit`.
// So no timer keeps the process alive. While a test runs, its `osier` process does.
for (const name of ['setTimeout', 'setInterval']) {
  const schedule = globalThis[name]
  globalThis[name] = (...args) => schedule(...args).unref()
}
