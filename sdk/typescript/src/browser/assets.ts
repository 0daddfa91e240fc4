// Finds the worker's script and the module. Most bundlers recognise
// `new URL(LITERAL, import.meta.url)`, and copy the files. With others, the app names them.

import type { Failure } from "./failure.js";

/** The absolute URLs of the two files, where the app has given them. */
export interface Files {
  worker: string;
  module: string;
}

/** The way out if a file is not where the package expects it. */
export const IF_BUNDLED =
  "if a bundler has left the package's files behind, serve osier-client/worker and " +
  "osier-client/module.wasm yourself, and pass their URLs to Osier.open as the option `files`";

/**
 * Up to version 7, Vite's development server moves a package's code into `node_modules/.vite/deps`,
 * but leaves its other files behind. They are then found from there.
 */
const MOVED_FROM = /^(.*\/node_modules\/)\.vite\/deps\//.exec(import.meta.url)?.[1];

/** A bundle that is not an ES module has no `import.meta.url`. */
export function checkLocation(): Failure | undefined {
  if (import.meta.url) return undefined;
  const what = "the package cannot find its files, because bundling has removed import.meta.url";
  return { code: "no_module", what, advice: IF_BUNDLED };
}

export function startWorker(files: Files | undefined): Worker {
  if (files) return new Worker(files.worker, { type: "module" });
  if (MOVED_FROM) {
    return new Worker(`${MOVED_FROM}osier-client/dist/browser/worker.js`, { type: "module" });
  }
  return new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
}

export function moduleUrl(files: Files | undefined): string | URL {
  if (files) return files.module;
  if (MOVED_FROM) return `${MOVED_FROM}osier-client/wasm/osier_web_bg.wasm`;
  return new URL("../../wasm/osier_web_bg.wasm", import.meta.url);
}
