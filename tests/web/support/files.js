// Temporary directories, which go when the process ends.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = mkdtempSync(join(tmpdir(), "osier-web-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));

/** @returns {string} */
export function emptyDir() {
  return mkdtempSync(join(root, "dir-"));
}
