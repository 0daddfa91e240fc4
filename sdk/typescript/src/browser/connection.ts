import { sleep } from "../sleep.js";
import { type Failure, HANDED_OVER, storageFailure } from "./failure.js";
import { hold, onReleased } from "./locks.js";
import {
  type Answer,
  type Call,
  type Delivery,
  isWrite,
  type Question,
  randomId,
} from "./protocol.js";

/** `lost`: the connection has ended after the call was sent, so the node may have acted on it. */
export type Outcome = Answer | { type: "lost" };

/**
 * The news that a leader is gone can overtake its last answers, as in a tab that was busy. A write
 * waits this long for them, and then counts as lost.
 */
const LAST_ANSWERS_WAIT_MS = 500;

interface Waiting {
  call: Call;
  isSent: boolean;
  resolve: (outcome: Outcome) => void;
}

/** A tab's side of its connection to one leader. */
export class Connection {
  /** Why the connection has ended, if it has. */
  failure: Failure | undefined;
  /** The pings in a row that have no answer. */
  unanswered = 0;
  /** Resolves when the connection has ended. */
  readonly ended: Promise<void>;
  readonly #id = randomId();
  readonly #abort = new AbortController();
  readonly #calls: BroadcastChannel;
  readonly #deliveries = new BroadcastChannel(this.#id);
  readonly #waiting = new Map<number, Waiting>();
  readonly #locked: Promise<void>;
  readonly #onEnd: (failure: Failure) => void;
  /**
   * Calls are held back until the leader has answered a ping, because a leader that stops reports
   * only to the connections that it knows.
   */
  #leader: "unheard" | "listening" | "gone" = "unheard";
  #lastCall = 0;

  constructor(
    readonly worker: string,
    onEnd: (failure: Failure) => void,
  ) {
    const { signal } = this.#abort;
    this.#onEnd = onEnd;
    this.ended = new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    this.#calls = new BroadcastChannel(worker);
    this.#deliveries.onmessage = ({ data }: MessageEvent<Delivery>): void => this.#receive(data);
    this.#locked = hold(this.#id, signal).catch((cause) => this.end(storageFailure(cause)));
    onReleased(worker, signal, () => void this.#onLeaderGone());
    // The leader learns of a connection from its first call.
    this.ping();
  }

  /** Never rejects. */
  async ask(question: Question): Promise<Outcome> {
    // Without the lock, the leader would take this tab for gone.
    await this.#locked;
    if (this.failure) return { type: "declined" };
    this.#lastCall += 1;
    const call: Call = { ...question, connection: this.#id, call: this.#lastCall };
    return new Promise((resolve) => {
      const waiting: Waiting = { call, isSent: false, resolve };
      this.#waiting.set(call.call, waiting);
      if (this.#leader === "listening" || call.type === "ping") this.#send(waiting);
    });
  }

  ping(): void {
    this.unanswered += 1;
    void this.ask({ type: "ping" });
  }

  /** Calls after `lastBegun` are known not to have reached the node. */
  end(failure: Failure, lastBegun = Number.POSITIVE_INFINITY): void {
    if (this.failure) return;
    this.failure = failure;
    this.#abort.abort();
    this.#calls.close();
    this.#deliveries.close();
    for (const { call, isSent, resolve } of this.#waiting.values()) {
      resolve({ type: isSent && call.call <= lastBegun ? "lost" : "declined" });
    }
    this.#waiting.clear();
    this.#onEnd(failure);
  }

  #send(waiting: Waiting): void {
    waiting.isSent = true;
    this.#calls.postMessage(waiting.call);
  }

  async #onLeaderGone(): Promise<void> {
    this.#leader = "gone";
    const waiting = [...this.#waiting.values()];
    if (waiting.some(({ call, isSent }) => isSent && isWrite(call))) {
      await sleep(LAST_ANSWERS_WAIT_MS, this.#abort.signal);
    }
    this.end(HANDED_OVER);
  }

  #receive(delivery: Delivery): void {
    this.unanswered = 0;
    if (delivery.type === "ended") {
      this.end(delivery.failure, delivery.lastBegun);
      return;
    }
    this.#waiting.get(delivery.call)?.resolve(delivery);
    this.#waiting.delete(delivery.call);
    // A leader that declines may have made its report already.
    if (this.#leader !== "unheard" || delivery.type === "declined") return;
    this.#leader = "listening";
    for (const waiting of this.#waiting.values()) {
      if (!waiting.isSent) this.#send(waiting);
    }
  }
}
