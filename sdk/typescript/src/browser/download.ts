import { type Files, IF_BUNDLED, moduleUrl } from "./assets.js";
import { describe, FailureError } from "./failure.js";

/** The first four bytes of every WebAssembly module. */
const MAGIC = "\0asm";

/** One attempt to get the module. It is compiled while it is being downloaded. */
export class Download {
  /** Rejects with a `FailureError`. */
  readonly module: Promise<WebAssembly.Module>;
  stage: "download" | "compile" | "done" | "failed" = "download";
  /** How much has arrived, without compression. */
  bytes = 0;
  readonly #abort = new AbortController();

  constructor(files: Files | undefined) {
    this.module = this.#load(files).then(
      (module) => {
        this.stage = "done";
        return module;
      },
      (error) => {
        this.abort();
        throw error;
      },
    );
  }

  abort(): void {
    this.stage = "failed";
    this.#abort.abort();
  }

  async #load(files: Files | undefined): Promise<WebAssembly.Module> {
    let url: string | URL = "its file";
    let response: Response;
    try {
      url = moduleUrl(files);
      response = await fetch(url, { signal: this.#abort.signal });
    } catch (cause) {
      throw unreachable(url, cause);
    }
    if (!response.ok) throw missing(`${url} has the HTTP status ${response.status}`);
    const received = this.#receive(url, response.clone());
    const compiled = compile(response);
    // A download that is cut off or is no module also fails the compiler, and is the better reason.
    compiled.catch(() => {});
    await received;
    this.stage = "compile";
    try {
      return await compiled;
    } catch (cause) {
      throw new FailureError({
        code: "no_module",
        what: `cannot compile the node's module (${describe(cause)})`,
        advice:
          "the page's Content-Security-Policy must allow 'wasm-unsafe-eval', " +
          "and the browser must be current",
      });
    }
  }

  /** Counts the bytes, so that a slow download can be told from one that has stalled. */
  async #receive(url: string | URL, response: Response): Promise<void> {
    const reader = response.body?.getReader();
    let start = "";
    while (reader) {
      const { done, value } = await reader.read().catch((cause) => {
        throw unreachable(url, cause);
      });
      if (done) break;
      start += String.fromCharCode(...value.subarray(0, MAGIC.length - start.length));
      this.bytes += value.length;
    }
    // Many servers answer an unknown path with the app's page.
    if (start !== MAGIC) throw missing(`${url} is not WebAssembly`);
  }
}

async function compile(response: Response): Promise<WebAssembly.Module> {
  // Streaming refuses any other type, and many simple servers do not know this one.
  if (response.headers.get("content-type") === "application/wasm") {
    return WebAssembly.compileStreaming(response);
  }
  return WebAssembly.compile(await response.arrayBuffer());
}

function unreachable(url: string | URL, cause: unknown): FailureError {
  return new FailureError({
    code: "no_module",
    what: `cannot load the node's module: the download of ${url} has failed (${describe(cause)})`,
    advice: "check the network, and that the page's Content-Security-Policy allows that URL",
  });
}

function missing(why: string): FailureError {
  return new FailureError({
    code: "no_module",
    what: `cannot load the node's module: ${why}`,
    advice: `reload the page if a deployment has removed the file; ${IF_BUNDLED}`,
  });
}
