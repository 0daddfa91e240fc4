import { sleep } from "../sleep.js";
import { compileModule, startWorker } from "./assets.js";
import { crash, describe, type Failure, storageFailure } from "./failure.js";
import { hold, onReleased } from "./locks.js";
import { type Failed, type Order, type Report, randomId } from "./protocol.js";

/** The pause before a new worker doubles with each failure, from the first value to the second. */
const RESTART_MS_MIN = 100;
const RESTART_MS_MAX = 5000;

/** A worker that has lived for this long resets the pause. */
const STABLE_MS = 10_000;

/** A worker that has not stopped after this time is terminated. What it has acknowledged is safe. */
const STOP_WAIT_MS = 5000;

export type Phase = "loading" | "standby" | "opening" | "running";

interface Child {
  id: string;
  worker: Worker | undefined;
  phase: Phase;
  startedAt: number;
  ended: AbortController;
}

/** Keeps this tab's worker alive. A tab that does not lead has one too, to take over offline. */
export class Supervisor {
  readonly #store: string;
  readonly #settings: string;
  /** `wasLeading` says whether the failure concerns the other tabs. */
  readonly #onFailed: (failed: Failed, wasLeading: boolean) => void;
  #module: Promise<WebAssembly.Module> | undefined;
  #child: Child | undefined;
  #isWanted = false;
  #restart: ReturnType<typeof setTimeout> | undefined;
  #restartMs = RESTART_MS_MIN;

  constructor(
    store: string,
    settings: string,
    onFailed: (failed: Failed, wasLeading: boolean) => void,
  ) {
    this.#store = store;
    this.#settings = settings;
    this.#onFailed = onFailed;
  }

  /** Undefined while there is no worker. */
  get phase(): Phase | undefined {
    return this.#child?.phase;
  }

  start(): void {
    this.#isWanted = true;
    const child: Child = {
      id: randomId(),
      worker: undefined,
      phase: "loading",
      startedAt: performance.now(),
      ended: new AbortController(),
    };
    this.#child = child;
    this.#load(child).catch((cause) => {
      this.#fail(child, { code: "no_module", what: `cannot load the node (${describe(cause)})` });
    });
  }

  /** Lets the worker finish its writes and close the store. */
  async stop(): Promise<void> {
    this.#isWanted = false;
    const child = this.#child;
    if (child?.phase === "running") {
      child.worker?.postMessage({ type: "stop" } satisfies Order);
      await sleep(STOP_WAIT_MS, child.ended.signal);
    }
    this.terminate();
  }

  /** Ends the worker at once, which releases its locks and the store. */
  terminate(): void {
    this.#isWanted = false;
    clearTimeout(this.#restart);
    this.#child?.ended.abort();
    this.#child?.worker?.terminate();
    this.#child = undefined;
  }

  /** Replaces the worker if it is the one with this id. */
  replaceStuck(worker: string): void {
    if (this.#child?.id === worker) this.#fail(this.#child, crash("it stopped responding"));
  }

  async #load(child: Child): Promise<void> {
    this.#module ??= compileModule();
    const compiled = this.#module;
    compiled.catch(() => {
      this.#module = undefined;
    });
    const worker = startWorker();
    child.worker = worker;
    worker.onmessage = ({ data }: MessageEvent<Report>): void => this.#receive(child, data);
    worker.onerror = (event: ErrorEvent): void => {
      // The app gets it as an OsierError, and not also as an uncaught one.
      event.preventDefault();
      const unloaded: Failure = { code: "no_module", what: "cannot load the node's worker" };
      this.#fail(child, child.phase === "loading" ? unloaded : crash(event.message));
    };
    const tab = randomId();
    await hold(tab, child.ended.signal).catch((cause) => this.#fail(child, storageFailure(cause)));
    const order: Order = {
      type: "start",
      worker: child.id,
      tab,
      store: this.#store,
      settings: this.#settings,
      module: await compiled,
    };
    worker.postMessage(order);
  }

  #receive(child: Child, report: Report): void {
    if (report.type === "ended") {
      this.#fail(child, report.failure);
      return;
    }
    child.phase = report.phase;
    if (report.phase === "standby") {
      // No event tells of a worker that the browser has killed.
      onReleased(child.id, child.ended.signal, () => this.#fail(child, crash("its worker ended")));
    }
  }

  #fail(child: Child, failure: Failure): void {
    if (child !== this.#child) return;
    if (!this.#isWanted) {
      this.terminate();
      return;
    }
    this.terminate();
    if (performance.now() - child.startedAt > STABLE_MS) this.#restartMs = RESTART_MS_MIN;
    this.#restart = setTimeout(() => this.start(), this.#restartMs);
    this.#restartMs = Math.min(this.#restartMs * 2, RESTART_MS_MAX);
    const wasRunning = child.phase === "running";
    const wasLeading = wasRunning || child.phase === "opening";
    this.#onFailed({ type: "failed", worker: child.id, failure, wasRunning }, wasLeading);
  }
}
