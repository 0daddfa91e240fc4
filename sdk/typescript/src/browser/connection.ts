import { type Failure, HANDED_OVER, storageFailure } from "./failure.js";
import { hold, onReleased } from "./locks.js";
import { type Answer, type Call, type Delivery, type Question, randomId } from "./protocol.js";

/** `lost`: the connection has ended after the call was sent, so the node may have acted on it. */
export type Outcome = Answer | { type: "lost" };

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
  readonly #waiting = new Map<number, (outcome: Outcome) => void>();
  readonly #locked: Promise<void>;
  readonly #onEnd: (failure: Failure) => void;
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
    onReleased(worker, signal, () => this.end(HANDED_OVER));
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
      this.#waiting.set(call.call, resolve);
      this.#calls.postMessage(call);
    });
  }

  ping(): void {
    this.unanswered += 1;
    void this.ask({ type: "ping" });
  }

  end(failure: Failure): void {
    if (this.failure) return;
    this.failure = failure;
    this.#abort.abort();
    this.#calls.close();
    this.#deliveries.close();
    for (const resolve of this.#waiting.values()) resolve({ type: "lost" });
    this.#waiting.clear();
    this.#onEnd(failure);
  }

  #receive(delivery: Delivery): void {
    this.unanswered = 0;
    if (delivery.type === "ended") {
      this.end(delivery.failure);
      return;
    }
    this.#waiting.get(delivery.call)?.(delivery);
    this.#waiting.delete(delivery.call);
  }
}
