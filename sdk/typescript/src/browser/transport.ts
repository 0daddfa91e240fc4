import { refusal, unknownOutcome } from "../error.js";
import { parseEvents } from "../sse.js";
import type { Method, Transport } from "../transport.js";
import type { Connection } from "./connection.js";
import { type Failure, HANDED_OVER, toError } from "./failure.js";
import type { Question } from "./protocol.js";
import type { Tab } from "./tab.js";

/** A call goes to at most this many leaders, because it may be what makes them crash. */
const ATTEMPTS_MAX = 3;

const ABORTED: Failure = { code: "closed", what: "the stream is closed" };

/** Reaches the node in the leading tab's worker. */
export class WorkerTransport implements Transport {
  readonly #tab: Tab;
  #lastStream = 0;

  constructor(tab: Tab) {
    this.#tab = tab;
  }

  async request<T>(method: Method, path: string, body?: object): Promise<T> {
    const question: Question = { type: "request", method, path, body: JSON.stringify(body) };
    for (let attempt = 1; ; attempt += 1) {
      const connection = await this.#tab.connected();
      const outcome = await connection.ask(question);
      if (outcome.type === "reply") {
        if (outcome.status >= 300) throw refusal(outcome.status, outcome.text);
        return JSON.parse(outcome.text || "null");
      }
      const failure = await ending(connection);
      // A timeline's id means nothing to the next leader.
      if (path.startsWith("/v1/timelines/")) throw toError(failure);
      // What was written to a deleted store is gone with it.
      const mayBeStored = outcome.type === "lost" && failure.code !== "evicted";
      if (mayBeStored && !isRepeatable(method, body)) throw unknownOutcome(failure.what);
      if (isFinal(failure) || attempt === ATTEMPTS_MAX) throw toError(failure);
    }
  }

  async *stream<T>(path: string, signal?: AbortSignal): AsyncGenerator<T, void> {
    this.#lastStream += 1;
    const stream = this.#lastStream;
    const connection = await this.#open(stream, path, signal);
    const cancel = (): void => void connection.ask({ type: "cancel", stream });
    signal?.addEventListener("abort", cancel);
    try {
      if (signal?.aborted) throw toError(ABORTED);
      for await (const message of parseEvents<T>(pull(connection, stream))) {
        if (signal?.aborted) break;
        // A slow reader must not be told "complete" by a node that has stopped since.
        if (connection.failure) throw toError(connection.failure);
        yield message;
      }
      if (signal?.aborted) throw toError(ABORTED);
    } finally {
      signal?.removeEventListener("abort", cancel);
      cancel();
    }
  }

  close(): void {
    void this.#tab.close();
  }

  async #open(stream: number, path: string, signal?: AbortSignal): Promise<Connection> {
    for (let attempt = 1; ; attempt += 1) {
      const connection = await unlessAborted(this.#tab.connected(), signal);
      const outcome = await connection.ask({ type: "open", stream, path });
      if (outcome.type === "done") return connection;
      if (outcome.type === "reply") throw refusal(outcome.status, outcome.text);
      const failure = await ending(connection);
      if (attempt === ATTEMPTS_MAX) throw toError(failure);
    }
  }
}

/** Asks for each chunk only when the last one is used up, so a slow reader costs no memory. */
async function* pull(connection: Connection, stream: number): AsyncGenerator<string, void> {
  for (;;) {
    const outcome = await connection.ask({ type: "pull", stream });
    if (outcome.type === "done") return;
    if (outcome.type !== "chunk") throw toError(await ending(connection));
    yield outcome.text;
  }
}

/** A leader that declines a call is stopping, and says why once its writes are done. */
async function ending(connection: Connection): Promise<Failure> {
  await connection.ended;
  return connection.failure ?? HANDED_OVER;
}

function isFinal({ code }: Failure): boolean {
  return code === "closed" || code === "evicted";
}

/** Reading and joining do no harm if they happen twice. */
function isRepeatable(method: Method, body: object | undefined): boolean {
  return method === "GET" || (body !== undefined && "ticket" in body);
}

function unlessAborted<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(toError(ABORTED));
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}
