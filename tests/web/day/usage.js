// What the native nodes use of the machine. It reads Linux's `/proc`.

import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { pidOf } from "./server.js";

const BLOCK_BYTES = 512;

/**
 * @param {string} dataDir
 * @returns {{ memoryMib: number, threads: number, files: number, diskMib: number }}
 */
export function usageOf(dataDir) {
  const pid = pidOf(dataDir);
  // The program's own pages are left out.
  const [, kib] = /^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  let blocks = 0;
  for (const name of readdirSync(dataDir, { recursive: true })) {
    blocks += statSync(join(dataDir, name), { throwIfNoEntry: false })?.blocks ?? 0;
  }
  return {
    memoryMib: Math.round(kib / 1024),
    threads: readdirSync(`/proc/${pid}/task`).length,
    files: readdirSync(`/proc/${pid}/fd`).length,
    diskMib: Math.round((blocks * BLOCK_BYTES) / 2 ** 20),
  };
}
