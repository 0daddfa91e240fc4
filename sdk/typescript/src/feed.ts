// Keeps a view current from an event stream, over any number of connections.

import { closed, hasCode, hasStatus, OsierError } from "./error.js";
import { type Broken, RETRY_MS } from "./follow.js";
import { sleep } from "./sleep.js";
import { TEXTS } from "./status.js";
import type { Transport } from "./transport.js";

/** An idle stream sends a line every 15 s. A node that misses one proves nothing any more. */
const SILENCE_MS = 20_000;

interface Shown {
  status: { loading: boolean; details?: string };
}

/** The fields of a status that the SDK sets while it has no stream. */
export interface Unconnected {
  code: "loading" | "disconnected" | "ended";
  proven: false;
  loading: boolean;
  reason: string;
  text: string;
  details: string;
}

export function unconnected(code: Unconnected["code"], reason: string): Unconnected {
  const loading = code === "loading";
  return { code, proven: false, loading, reason, text: TEXTS[code], details: reason };
}

/** What a kind of view does with its stream. */
export interface Source<Update, View> {
  /** For errors, such as "the timeline". */
  name: string;
  /** The `type` of its updates. */
  type: string;
  opening: View;
  /** The path of the next connection. */
  path(view: View): string;
  /** A new connection starts from an empty view, so what has left it meanwhile goes too. */
  apply(view: View, update: Update, isFirst: boolean): View;
  /** Without the node nothing is proven. */
  disconnect(view: View, state: Unconnected): View;
  /** The view without what only its first listeners should see. */
  keep?(view: View): View;
}

export interface Connection<Update> {
  last: Update;
}

/** A call that waits for the view to load. */
interface Waiter<Update, View> {
  isReached: (last: Update) => boolean;
  resolve: (view: View) => void;
  reject: (error: OsierError) => void;
}

export class Feed<Update extends { type: string }, View extends Shown> {
  view: View;
  readonly #transport: Transport;
  readonly #source: Source<Update, View>;
  readonly #listeners = new Set<(view: View) => void>();
  readonly #abort = new AbortController();
  #waiters: Waiter<Update, View>[] = [];
  #connection: Connection<Update> | undefined;
  /** Why there is no connection. Undefined while the first one is being made. */
  #failure: OsierError | undefined;
  /** Settles when the first connection has delivered an update, or has failed. */
  readonly #opened: Promise<void>;
  #onOpened: () => void = () => {};

  constructor(transport: Transport, source: Source<Update, View>) {
    this.view = source.opening;
    this.#transport = transport;
    this.#source = source;
    this.#opened = new Promise((resolve) => {
      this.#onOpened = resolve;
    });
    void this.#run();
  }

  subscribe(listener: (view: View) => void): () => void {
    // A wrapper of its own, so that one function can be subscribed twice.
    const subscription = (view: View): void => listener(view);
    listener(this.view);
    this.#listeners.add(subscription);
    return () => {
      this.#listeners.delete(subscription);
    };
  }

  async connection(): Promise<Connection<Update>> {
    await this.#opened;
    if (!this.#connection) throw this.#failure;
    return this.#connection;
  }

  /** Resolves with the first view of this connection that is not loading, and `isReached`. */
  loaded(
    connection: Connection<Update>,
    isReached: (last: Update) => boolean = () => true,
  ): Promise<View> {
    if (this.#connection !== connection) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ isReached, resolve, reject });
      // The update may have come already.
      this.#wake();
    });
  }

  close(): void {
    this.#listeners.clear();
    this.#abort.abort();
    this.#lose(closed(this.#source.name), false);
  }

  #wake(): void {
    if (!this.#connection || this.view.status.loading) return;
    const { last } = this.#connection;
    for (const waiter of this.#waiters) {
      if (waiter.isReached(last)) waiter.resolve(this.view);
    }
    this.#waiters = this.#waiters.filter((waiter) => !waiter.isReached(last));
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted) {
      const error = await this.#read(signal);
      if (signal.aborted) return;
      // Asking again does not help if the node is gone, the request is wrong, or the topic was left.
      const isGone = hasCode(error, "closed") || hasCode(error, "evicted");
      const isFinal = isGone || hasStatus(error, 400) || hasStatus(error, 404);
      this.#lose(error, !isFinal);
      if (isFinal) return;
      await sleep(RETRY_MS, signal);
    }
  }

  /** Applies the updates of one connection, and returns why it ended. */
  async #read(signal: AbortSignal): Promise<OsierError> {
    try {
      const path = this.#source.path(this.view);
      const updates = this.#transport.stream<Update | Broken>(path, signal, SILENCE_MS);
      for await (const update of updates) {
        if (signal.aborted) break;
        if (update.type === "broken") {
          return new OsierError((update as Broken).error, undefined, 500, "storage");
        }
        if (update.type === this.#source.type) this.#apply(update as Update);
      }
      return new OsierError("the node closed the stream", undefined, undefined, "unreachable");
    } catch (error) {
      return error instanceof OsierError ? error : new OsierError(String(error));
    }
  }

  #apply(update: Update): void {
    const isFirst = !this.#connection;
    this.#connection ??= { last: update };
    this.#connection.last = update;
    this.#show(this.#source.apply(this.view, update, isFirst));
    this.#onOpened();
    this.#wake();
  }

  #lose(error: OsierError, willRetry: boolean): void {
    this.#connection = undefined;
    this.#failure = error;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
    this.#onOpened();
    const state = willRetry ? "Reconnecting to the node" : "Not updated any more";
    const status = unconnected(willRetry ? "disconnected" : "ended", `${state}: ${error.message}`);
    if (status.details === this.view.status.details) return;
    this.#show(this.#source.disconnect(this.view, status));
  }

  #show(view: View): void {
    this.view = this.#source.keep?.(view) ?? view;
    for (const listener of [...this.#listeners]) {
      // An earlier listener may have unsubscribed this one.
      if (!this.#listeners.has(listener)) continue;
      try {
        listener(view);
      } catch (error) {
        // The app's bug must be seen, and must not pass for a broken connection.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
