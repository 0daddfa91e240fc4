import { type Files, IF_BUNDLED, startWorker } from "./assets.js";
import { BUILD } from "./build.js";
import { SCRIPT } from "./copy.js";
import { describe, FailureError } from "./failure.js";
import type { Report } from "./protocol.js";

/** A restart gives the web server this long to deliver the script, and then uses the copy. */
const SERVER_WAIT_MS = 3000;

const FIRST_ADVICE =
  "check the network, and that the page's own origin serves the file, of the same version as " +
  `the page, and that its Content-Security-Policy allows workers; ${IF_BUNDLED}`;

const RESTART_ADVICE =
  "the node must restart, but the web server is out of reach or a deployment has replaced the " +
  "file, and the Content-Security-Policy forbids the page's own copy; reload the page, " +
  "and add blob: to worker-src";

/**
 * Starts workers. A browser fetches a worker's script anew each time, so the page carries a copy
 * for restarts. The file comes first, because a security policy may forbid the copy and report it.
 */
export class WorkerScript {
  readonly #files: Files | undefined;
  #isFirst = true;
  #copy: "untried" | "works" | "refused" = "untried";

  constructor(files: Files | undefined) {
    this.#files = files;
  }

  /** Resolves once the script runs, or rejects with a `FailureError`. `signal` ends the worker. */
  async start(signal: AbortSignal): Promise<Worker> {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    const worker = isFirst ? undefined : await this.#restart(signal);
    if (worker) return worker;
    try {
      return await load(() => startWorker(this.#files), signal);
    } catch (cause) {
      const what = `cannot load the node's worker (${describe(cause)})`;
      const advice = isFirst ? FIRST_ADVICE : RESTART_ADVICE;
      throw new FailureError({ code: "no_module", what, advice });
    }
  }

  /** Undefined if there is nothing left but to wait for the web server. */
  async #restart(signal: AbortSignal): Promise<Worker | undefined> {
    if (this.#copy === "refused") return undefined;
    if (this.#copy === "untried") {
      try {
        return await load(() => startWorker(this.#files), signal, SERVER_WAIT_MS);
      } catch {
        // The copy does not depend on why the file is unavailable.
      }
    }
    const url = URL.createObjectURL(new Blob([SCRIPT], { type: "text/javascript" }));
    try {
      const worker = await load(() => new Worker(url), signal);
      this.#copy = "works";
      return worker;
    } catch {
      if (!signal.aborted && this.#copy === "untried") this.#copy = "refused";
      return undefined;
    } finally {
      URL.revokeObjectURL(url);
    }
  }
}

function load(create: () => Worker, signal: AbortSignal, waitMs?: number): Promise<Worker> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const worker = create();
    const timer = waitMs === undefined ? undefined : setTimeout(() => fail("no answer"), waitMs);
    const fail = (why: string): void => {
      clearTimeout(timer);
      worker.terminate();
      reject(new Error(why));
    };
    signal.addEventListener("abort", () => fail("it is not needed any more"));
    worker.onerror = (event: ErrorEvent): void => {
      // The app gets it as an OsierError, and not also as an uncaught one.
      event.preventDefault();
      fail(event.message || "the browser did not get its script, or refused it");
    };
    worker.onmessage = ({ data }: MessageEvent<Report>): void => {
      clearTimeout(timer);
      // The script contains the module's bindings, which fit only the module of the same build.
      if (data.type === "loaded" && data.build === BUILD) resolve(worker);
      else fail("its script is of another version of Osier than the page");
    };
  });
}
