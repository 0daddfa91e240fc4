// Finds the worker's script and the module. Bundlers recognise `new URL(LITERAL, import.meta.url)`,
// and copy the files.

/**
 * Up to version 7, Vite's development server moves a package's code into `node_modules/.vite/deps`,
 * but leaves its other files behind. They are then found from there.
 */
const MOVED_FROM = /^(.*\/node_modules\/)\.vite\/deps\//.exec(import.meta.url)?.[1];

export function startWorker(): Worker {
  if (MOVED_FROM) {
    return new Worker(`${MOVED_FROM}osier-client/dist/browser/worker.js`, { type: "module" });
  }
  return new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
}

/** Compiles the module while it is being downloaded. */
export async function compileModule(): Promise<WebAssembly.Module> {
  const url = MOVED_FROM
    ? `${MOVED_FROM}osier-client/wasm/osier_web_bg.wasm`
    : new URL("../../wasm/osier_web_bg.wasm", import.meta.url);
  const response = await fetch(url);
  if (!response.ok) throw new Error(`${url} has the HTTP status ${response.status}`);
  // Streaming refuses any other type, and many simple servers do not know this one.
  if (response.headers.get("content-type") === "application/wasm") {
    return WebAssembly.compileStreaming(response);
  }
  return WebAssembly.compile(await response.arrayBuffer());
}
