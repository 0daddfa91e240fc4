import type { NodeState } from "../options.js";
import { RELEASE } from "./build.js";
import { Connection } from "./connection.js";
import { EVICTED, type Failure, toError } from "./failure.js";
import {
  type Failed,
  isOlder,
  type LobbyMessage,
  PROTOCOL_VERSION,
  type Running,
} from "./protocol.js";
import { type Setup, Supervisor } from "./supervisor.js";

// Waits are counted in ticks, and not by the clock. A tab that has slept or was busy itself then
// does not blame the leader.
const TICK_MS = 1000;

/** A leader that is silent for this long has also lost its peers, so nothing is proven any more. */
const UNRESPONSIVE_TICKS = 10;

/** After this much more silence, its tab is asked to replace it. */
const STUCK_TICKS = 20;

/** A call waits this long for a leader, and then fails with the reason why there is none. */
const WAIT_TICKS = 15;

const CLOSED: Failure = { code: "closed", what: "this Osier object is closed" };
const FROZEN: Failure = { code: "stopped", what: "this tab is frozen" };
const SILENT: Failure = {
  code: "unresponsive",
  what: "the tab that runs the node does not respond",
};
const LOCKED: Failure = {
  code: "unresponsive",
  what: "another tab holds the node's lock, and does not respond",
};
const OTHER_VERSION: Failure = {
  code: "in_use",
  what: "another tab runs the node with another version of Osier",
};

interface Waiter {
  ticks: number;
  resolve: (connection: Connection) => void;
  reject: (error: Error) => void;
}

/** This tab's part in a shared node: its worker, and its connection to the present leader. */
export class Tab {
  /** The node's id. It is empty until the first connection, and never changes after that. */
  node = "";
  /** The last URL to which the security policy has forbidden the node to connect. */
  blocked: string | undefined;
  readonly #store: string;
  readonly #supervisor: Supervisor;
  readonly #onState: ((state: NodeState) => void) | undefined;
  readonly #listening = new AbortController();
  readonly #waiters = new Set<Waiter>();
  /** Undefined while the tab is frozen, and after its end. */
  #lobby: BroadcastChannel | undefined;
  #ticker: ReturnType<typeof setInterval> | undefined;
  #connection: Connection | undefined;
  /** Why there is no connection. */
  #failure: Failure | undefined;
  /** The leader that has fallen silent, and for how long. */
  #silent: { worker: string; ticks: number } | undefined;
  /** Why there will never be a connection again. */
  #final: Failure | undefined;
  /** The slow step that the app was last told of. */
  #shownStep: string | undefined;
  #stopped: Promise<void> = Promise.resolve();

  constructor(setup: Setup, onState?: (state: NodeState) => void) {
    this.#store = setup.store;
    this.#onState = onState;
    this.#supervisor = new Supervisor(setup, (failed, wasLeading) => {
      // The others find that out by themselves. A tab that was loaded since is not affected.
      if (failed.failure.code === "evicted") return this.#end(failed.failure);
      if (wasLeading) this.#post({ ...failed, release: RELEASE });
      this.#onFailed(failed);
    });
    const options = { signal: this.#listening.signal };
    globalThis.document?.addEventListener("freeze", () => this.#freeze(), options);
    globalThis.document?.addEventListener("resume", () => this.#join(), options);
    globalThis.addEventListener("pagehide", () => this.#freeze(), options);
    globalThis.addEventListener("pageshow", () => this.#join(), options);
    this.#join();
    this.#show({ running: false, error: null, text: "Starting the node." });
  }

  /** The connection to the leader, once there is one. */
  connected(): Promise<Connection> {
    if (this.#final) return Promise.reject(toError(this.#final));
    if (this.#connection) return Promise.resolve(this.#connection);
    return new Promise((resolve, reject) => this.#waiters.add({ ticks: 0, resolve, reject }));
  }

  /** Ends all calls at once. Resolves when this tab's worker has ended. */
  close(): Promise<void> {
    this.#end(CLOSED);
    return this.#stopped;
  }

  #join(): void {
    if (this.#lobby) return;
    this.#supervisor.start();
    this.#lobby = new BroadcastChannel(this.#store);
    this.#lobby.onmessage = ({ data }: MessageEvent<LobbyMessage>): void => {
      if (data.type === "running") this.#onRunning(data);
      // An earlier release fails on a store that this one can open.
      if (data.type === "failed" && !isOlder(data.release)) this.#onFailed(data);
      if (data.type === "blocked") this.blocked = data.url;
      if (data.type === "stuck") this.#supervisor.replaceStuck(data.worker);
    };
    this.#ticker = setInterval(() => this.#tick(), TICK_MS);
    this.#post({ type: "who" });
  }

  /** No task runs after this event, so the worker cannot be asked to stop. */
  #freeze(): void {
    this.#supervisor.terminate();
    this.#leave(FROZEN);
  }

  #end(failure: Failure): void {
    if (this.#final) return;
    this.#final = failure;
    this.#listening.abort();
    this.#stopped = this.#supervisor.stop();
    this.#leave(failure);
    this.#rejectWaiters(failure);
  }

  #leave(failure: Failure): void {
    clearInterval(this.#ticker);
    this.#lobby?.close();
    this.#lobby = undefined;
    this.#connection?.end(failure);
    this.#setFailure(failure);
  }

  #onRunning({ version, release, worker, node }: Running): void {
    if (this.#connection?.worker === worker) return;
    if (version !== PROTOCOL_VERSION) {
      this.#onFailed({ type: "failed", worker, failure: OTHER_VERSION, wasRunning: false });
      return;
    }
    if (isOlder(release)) {
      this.#takeOver(worker);
      return;
    }
    if (this.node && this.node !== node) {
      // The app must not go on under another identity without knowing it.
      this.#end(EVICTED);
      return;
    }
    // A new leader can be quicker than the news of the old one's end. That follows at once, and
    // this tab then asks again.
    if (this.#connection) return;
    const connection = new Connection(worker, (failure) => this.#onLost(worker, failure));
    this.node = node;
    this.#connection = connection;
    this.#failure = undefined;
    this.#silent = undefined;
    this.#shownStep = undefined;
    for (const waiter of this.#waiters) waiter.resolve(connection);
    this.#waiters.clear();
    this.#show({ running: true, error: null, text: "The node is running." });
  }

  /** A node serves the tabs of earlier releases, but lacks calls of later ones. So the latest must lead. */
  #takeOver(worker: string): void {
    if (!this.#connection) this.#failure = OTHER_VERSION;
    // The lock goes to the workers in the order of their queue, and a replaced one joins its end.
    if (this.#supervisor.step === "standby") this.#post({ type: "stuck", worker });
  }

  #onFailed({ worker, failure, wasRunning }: Failed): void {
    if (this.#connection) {
      if (this.#connection.worker === worker) this.#connection.end(failure);
      return;
    }
    // A node that has run is likely to start again, so calls wait for it.
    if (!wasRunning) this.#rejectWaiters(failure);
    this.#setFailure(failure);
  }

  #onLost(worker: string, failure: Failure): void {
    this.#connection = undefined;
    if (failure === SILENT) this.#silent = { worker, ticks: 0 };
    if (failure.code === "evicted") this.#end(failure);
    this.#post({ type: "who" });
    this.#setFailure(failure);
  }

  #tick(): void {
    this.#supervisor.tick();
    if (this.#connection) {
      if (this.#connection.unanswered < UNRESPONSIVE_TICKS) this.#connection.ping();
      else this.#connection.end(SILENT);
      return;
    }
    this.#post({ type: "who" });
    this.#countSilence();
    this.#showSlowStep();
    // The first start takes as long as this tab's own download and the store's recovery need.
    const { step, doing } = this.#supervisor;
    const isStarting = step !== undefined && step !== "standby" && step !== "running";
    if (!this.node && isStarting) return;
    for (const waiter of this.#waiters) {
      waiter.ticks += 1;
      if (waiter.ticks < WAIT_TICKS) continue;
      this.#waiters.delete(waiter);
      if (isStarting && doing) {
        const what = `this tab is still ${doing}`;
        waiter.reject(toError({ code: "unresponsive", what, advice: "try again later" }));
        continue;
      }
      // If nobody has taken over by now, a plain stop is not the reason any more.
      if (!this.#failure || this.#failure.code === "stopped") {
        this.#setFailure(step === "standby" ? LOCKED : SILENT);
      }
      waiter.reject(toError(this.#failure ?? SILENT));
    }
  }

  #showSlowStep(): void {
    const { step, doing } = this.#supervisor;
    // A known failure of the leader says more than that this tab waits for it.
    if (step === "standby" && this.#failure && this.#failure.code !== "stopped") return;
    if (!doing || doing === this.#shownStep) return;
    const text = `Still ${doing}.`;
    // An app that only awaits `open` has no other way to learn why it waits.
    if (!this.#onState && (step !== "download" || !this.#shownStep)) console.warn(`Osier: ${text}`);
    this.#shownStep = doing;
    this.#show({ running: false, error: this.#failure ? toError(this.#failure) : null, text });
  }

  #countSilence(): void {
    if (!this.#silent) return;
    this.#silent.ticks += 1;
    if (this.#silent.ticks < STUCK_TICKS) return;
    const { worker } = this.#silent;
    this.#silent = undefined;
    this.#post({ type: "stuck", worker });
    this.#supervisor.replaceStuck(worker);
  }

  #rejectWaiters(failure: Failure): void {
    for (const waiter of this.#waiters) waiter.reject(toError(failure));
    this.#waiters.clear();
  }

  #setFailure(failure: Failure): void {
    if (this.#failure?.what === failure.what) return;
    this.#failure = failure;
    this.#shownStep = undefined;
    const error = toError(failure);
    this.#show({ running: false, error, text: `The node is not running: ${error.message}.` });
  }

  /** The app's code runs later, so that it can neither interrupt nor fail a change of state. */
  #show(state: NodeState): void {
    queueMicrotask(() => this.#onState?.(state));
  }

  #post(message: LobbyMessage): void {
    this.#lobby?.postMessage(message);
  }
}
