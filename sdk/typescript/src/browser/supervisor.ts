import { sleep } from "../sleep.js";
import type { Files } from "./assets.js";
import { Download } from "./download.js";
import { exitBeforeTermination } from "./exit.js";
import { crash, type Failure, FailureError, storageFailure } from "./failure.js";
import { hold, onReleased } from "./locks.js";
import { Progress, type Step } from "./progress.js";
import { type Failed, type Order, type Phase, type Report, randomId } from "./protocol.js";
import { WorkerScript } from "./script.js";

/** The pause before a new worker doubles with each failure, from the first value to the second. */
const RESTART_MS_MIN = 100;
const RESTART_MS_MAX = 5000;

/** A worker that has lived for this long resets the pause. */
const STABLE_MS = 10_000;

/** A worker that has not stopped after this time is terminated. What it has acknowledged is safe. */
const STOP_WAIT_MS = 5000;

/** What `Osier.open` was asked for. */
export interface Setup {
  store: string;
  /** The node's settings, as JSON. */
  settings: string;
  files: Files | undefined;
}

interface Child {
  id: string;
  /** Undefined until its script runs and the module is compiled. */
  worker: Worker | undefined;
  /** Undefined until the worker has reported one. */
  phase: Phase | undefined;
  progress: Progress;
  startedAt: number;
  /** Terminates the worker. */
  ended: AbortController;
}

/** Keeps this tab's worker alive. A tab that does not lead has one too, to take over offline. */
export class Supervisor {
  readonly #store: string;
  readonly #settings: string;
  readonly #files: Files | undefined;
  readonly #script: WorkerScript;
  /** `wasLeading` says whether the failure concerns the other tabs. */
  readonly #onFailed: (failed: Failed, wasLeading: boolean) => void;
  /** It outlives the workers, so that a restart needs no network. */
  #download: Download | undefined;
  #child: Child | undefined;
  #isWanted = false;
  #restart: ReturnType<typeof setTimeout> | undefined;
  #restartMs = RESTART_MS_MIN;

  constructor(
    { store, settings, files }: Setup,
    onFailed: (failed: Failed, wasLeading: boolean) => void,
  ) {
    this.#store = store;
    this.#settings = settings;
    this.#files = files;
    this.#script = new WorkerScript(files);
    this.#onFailed = onFailed;
  }

  /** Undefined while there is no worker. */
  get step(): Step | undefined {
    return this.#child && this.#step(this.#child);
  }

  /** What the worker is doing, if its start is slow. */
  get doing(): string | undefined {
    return this.#child?.progress.doing;
  }

  start(): void {
    this.#isWanted = true;
    const child: Child = {
      id: randomId(),
      worker: undefined,
      phase: undefined,
      progress: new Progress(),
      startedAt: performance.now(),
      ended: new AbortController(),
    };
    this.#child = child;
    this.#load(child).catch((cause) => {
      // The files fail with a `FailureError`, so anything else comes from the lock manager.
      this.#fail(child, cause instanceof FailureError ? cause.failure : storageFailure(cause));
    });
  }

  /** Gives up a start that has stalled. */
  tick(): void {
    const child = this.#child;
    if (!child) return;
    const step = this.#step(child);
    const stalled = child.progress.tick(step, this.#download?.bytes ?? 0);
    if (!stalled) return;
    if (step === "download") this.#download?.abort();
    this.#fail(child, stalled);
  }

  /** Lets the worker finish its writes and close the store. */
  async stop(): Promise<void> {
    this.#isWanted = false;
    const child = this.#child;
    // Whatever phase the worker has last reported, it may be serving other tabs by now.
    if (child?.worker) {
      child.worker.postMessage({ type: "stop" } satisfies Order);
      const { signal } = child.ended;
      // The tab no longer listens, and the worker still writes.
      globalThis.addEventListener("pagehide", () => this.terminate(), { signal });
      await sleep(STOP_WAIT_MS, signal);
    }
    this.terminate();
  }

  /** Ends the worker at once, which releases its locks and the store. */
  terminate(): void {
    this.#isWanted = false;
    clearTimeout(this.#restart);
    if (this.#child?.worker) exitBeforeTermination(this.#child.worker);
    this.#child?.ended.abort();
    this.#child = undefined;
  }

  /** Replaces the worker if it is the one with this id. */
  replaceStuck(worker: string): void {
    if (this.#child?.id === worker) this.#fail(this.#child, crash("it stopped responding"));
  }

  #step({ worker, phase }: Child): Step {
    if (phase) return phase;
    const stage = this.#download?.stage;
    if (stage === "download" || stage === "compile") return stage;
    return worker ? "locks" : "script";
  }

  async #load(child: Child): Promise<void> {
    if (!this.#download || this.#download.stage === "failed") {
      this.#download = new Download(this.#files);
    }
    const { signal } = child.ended;
    const [worker, module] = await Promise.all([this.#script.start(signal), this.#download.module]);
    child.worker = worker;
    worker.onmessage = ({ data }: MessageEvent<Report>): void => this.#receive(child, data);
    worker.onerror = (event: ErrorEvent): void => {
      // The app gets it as an OsierError, and not also as an uncaught one.
      event.preventDefault();
      this.#fail(child, crash(event.message));
    };
    const tab = randomId();
    await hold(tab, signal);
    if (!this.#isWanted) return;
    const order: Order = {
      type: "start",
      worker: child.id,
      tab,
      store: this.#store,
      settings: this.#settings,
      module,
    };
    worker.postMessage(order);
  }

  #receive(child: Child, report: Report): void {
    if (report.type === "ended") this.#fail(child, report.failure);
    if (report.type !== "phase") return;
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
    const wasLeading = wasRunning || child.phase === "opening" || child.phase === "starting";
    this.#onFailed({ type: "failed", worker: child.id, failure, wasRunning }, wasLeading);
  }
}
