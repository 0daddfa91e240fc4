import type { TimelineStatus, TimelineUpdate } from "./api.js";
import { type TimelineMessage, timelineMessage } from "./content.js";
import { closed, hasCode, hasStatus, OsierError } from "./error.js";
import { type Broken, RETRY_MS } from "./follow.js";
import { Handle } from "./handle.js";
import { sleep } from "./sleep.js";
import { type Transport, topicPath, withQuery } from "./transport.js";
import { applyUpdate, disconnected, OPENING, reopening } from "./window.js";

/** The newest messages, or `size` messages on each side of a hash or mark. The default is 50. */
export type TimelineOptions =
  | { newest?: number; around?: undefined; size?: undefined }
  | { around: string; size?: number; newest?: undefined };

export interface TimelineView {
  /** The window, oldest first. The array is replaced when it changes, and never modified. */
  messages: readonly TimelineMessage[];
  status: TimelineStatus;
  /** The new messages to notify of. Each is in one view only, and may be outside the window. */
  live: readonly TimelineMessage[];
}

type Listener = (view: TimelineView) => void;

/** A call that waits for the window to load, at `revision` or later. */
interface Waiter {
  revision: number;
  resolve: (view: TimelineView) => void;
  reject: (error: OsierError) => void;
}

/** A live, ordered window on a topic. It keeps the program running until you close it. */
export class Timeline extends Handle {
  readonly #transport: Transport;
  readonly #topic: string;
  readonly #options: TimelineOptions;
  readonly #listeners = new Set<Listener>();
  readonly #abort = new AbortController();
  #waiters: Waiter[] = [];
  #view: TimelineView = { messages: [], status: OPENING, live: [] };
  /** The last update's place in the present connection. */
  #stream: { id: string; revision: number } | undefined;
  /** Why there is no connection. Undefined while the first one is being made. */
  #failure: OsierError | undefined;
  /** Settles when the first connection has delivered an update, or has failed. */
  readonly #opened: Promise<void>;
  #onOpened: () => void = () => {};

  constructor(transport: Transport, topic: string, options: TimelineOptions) {
    super();
    this.#transport = transport;
    this.#topic = topic;
    this.#options = options;
    this.#opened = new Promise((resolve) => {
      this.#onOpened = resolve;
    });
    void this.#run();
  }

  get messages(): readonly TimelineMessage[] {
    return this.#view.messages;
  }

  get status(): TimelineStatus {
    return this.#view.status;
  }

  /** Calls `listener` at once and after every change. Returns a function that unsubscribes. */
  subscribe(listener: Listener): () => void {
    // A wrapper of its own, so that one function can be subscribed twice.
    const subscription: Listener = (view) => listener(view);
    listener(this.#view);
    this.#listeners.add(subscription);
    return () => {
      this.#listeners.delete(subscription);
    };
  }

  /** Resolves once the node has stopped loading. `status.proven` says whether it succeeded. */
  async loaded(): Promise<TimelineView> {
    return this.#loaded(await this.#streamId(), 0);
  }

  /** Extends the window by up to `count` older messages, and resolves like `loaded`. */
  older(count = 50): Promise<TimelineView> {
    return this.#extend("older", count);
  }

  /** Extends the window by up to `count` newer messages, and resolves like `loaded`. */
  newer(count = 50): Promise<TimelineView> {
    return this.#extend("newer", count);
  }

  /** Ends the updates. Calls that are still waiting fail with the code `"closed"`. */
  close(): void {
    this.#listeners.clear();
    this.#abort.abort();
    this.#lose(closed("the timeline"), false);
  }

  async #extend(direction: "older" | "newer", count: number): Promise<TimelineView> {
    const id = await this.#streamId();
    const path = `/v1/timelines/${encodeURIComponent(id)}/${direction}`;
    const reply = await this.#transport.request<{ revision: number }>("POST", path, { count });
    return this.#loaded(id, reply.revision);
  }

  async #streamId(): Promise<string> {
    await this.#opened;
    if (!this.#stream) throw this.#failure;
    return this.#stream.id;
  }

  #loaded(id: string, revision: number): Promise<TimelineView> {
    // Revisions of different connections cannot be compared.
    if (this.#stream?.id !== id) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ revision, resolve, reject });
      // The update may have overtaken the reply.
      this.#wake();
    });
  }

  #wake(): void {
    if (!this.#stream || this.status.loading) return;
    const reached = this.#stream.revision;
    for (const waiter of this.#waiters) {
      if (waiter.revision <= reached) waiter.resolve(this.#view);
    }
    this.#waiters = this.#waiters.filter((waiter) => waiter.revision > reached);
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
    const query = reopening(this.#options, this.messages, this.status);
    const path = withQuery(`${topicPath(this.#topic)}/timeline`, query);
    try {
      for await (const update of this.#transport.stream<TimelineUpdate | Broken>(path, signal)) {
        if (signal.aborted) break;
        if (update.type === "broken")
          return new OsierError(update.error, undefined, 500, "storage");
        if (update.type === "timeline") this.#apply(update);
      }
      return new OsierError("the node closed the stream", undefined, undefined, "unreachable");
    } catch (error) {
      return error instanceof OsierError ? error : new OsierError(String(error));
    }
  }

  #apply(update: TimelineUpdate): void {
    // A new connection starts from an empty window, so what has left it meanwhile goes too.
    const before = this.#stream ? this.messages : [];
    this.#stream = { id: update.id, revision: update.revision };
    this.#show(applyUpdate(before, update), update.status, update.live.map(timelineMessage));
    this.#onOpened();
    this.#wake();
  }

  #lose(error: OsierError, willRetry: boolean): void {
    this.#stream = undefined;
    this.#failure = error;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
    this.#onOpened();
    const status = disconnected(this.status, error.message, willRetry);
    if (status.text !== this.status.text) this.#show(this.messages, status, []);
  }

  #show(
    messages: readonly TimelineMessage[],
    status: TimelineStatus,
    live: TimelineMessage[],
  ): void {
    this.#view = { messages, status, live: [] };
    for (const listener of [...this.#listeners]) {
      // An earlier listener may have unsubscribed this one.
      if (!this.#listeners.has(listener)) continue;
      try {
        listener({ messages, status, live });
      } catch (error) {
        // The app's bug must be seen, and must not pass for a broken connection.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
