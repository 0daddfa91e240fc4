import type { Message } from "./api.js";
import { isMessage, type TopicMessage, topicMessage } from "./content.js";
import { closed, hasCode, OsierError } from "./error.js";
import { type Disconnected, reconnecting } from "./follow.js";
import { Handle } from "./handle.js";
import { type Transport, topicPath, withQuery } from "./transport.js";

/** A message that has its content. */
export interface ReplayMessage extends TopicMessage {
  bytes: Uint8Array;
}

export interface ReplayStatus {
  /** Whether the callback has had the whole history, and the node is up to date right now. */
  complete: boolean;
  /** One line to show. Unless `complete`, it says what the replay waits for, or why it has ended. */
  text: string;
  /** Why the replay has ended, or null while it runs. */
  error: Error | null;
}

export interface ReplayOptions {
  /** Called at once, and whenever the status changes. */
  onStatus?: (status: ReplayStatus) => void;
}

export type ReplayCallback = (message: ReplayMessage) => unknown;

const OPENING_TEXT = "Waiting for this node to open the topic.";
const READING_TEXT = "Reading the stored messages.";
const LOSS_TEXT = "All that is left is here. Messages may have been lost with a server.";

/** It does not say "whole", because no event tells of a loss that is declared later. */
const COMPLETE_TEXT = "The history is up to date.";

/** After these events, the history is not known to be complete. */
const SETBACKS = ["disconnected", "behind", "diverged", "history_sync_failed"];

/** These events say what a replay is waiting for. */
const STEPS = ["sync_started", "progress", "history_sync_degraded", "history_truncated"];

/** Passes a topic's whole history to a callback, and then its new messages, until you close it. */
export class Replay extends Handle {
  /** Resolves once the callback has had the whole history. Rejects if the replay ends before that. */
  readonly complete: Promise<void>;
  readonly #transport: Transport;
  readonly #path: string;
  readonly #callback: ReplayCallback;
  readonly #onStatus: ReplayOptions["onStatus"];
  readonly #abort = new AbortController();
  #resolve: () => void = () => {};
  #reject: (error: Error) => void = () => {};
  #status: ReplayStatus = { complete: false, text: OPENING_TEXT, error: null };
  #cursor = "start";
  #completeText = COMPLETE_TEXT;
  #hasDelivered = false;
  #wasComplete = false;

  constructor(
    transport: Transport,
    topic: string,
    callback: ReplayCallback,
    { onStatus }: ReplayOptions,
  ) {
    super();
    this.#transport = transport;
    this.#path = `${topicPath(topic)}/events`;
    this.#callback = callback;
    this.#onStatus = onStatus;
    this.complete = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#notify();
    void this.#run();
  }

  get status(): ReplayStatus {
    return this.#status;
  }

  /** Ends the calls. If `complete` is still pending, it fails with the code `"closed"`. */
  close(): void {
    this.#end(closed("the replay"));
  }

  async #run(): Promise<void> {
    try {
      await this.#read();
      this.#end(closed());
    } catch (error) {
      this.#end(error instanceof Error ? error : new Error(String(error)));
    }
  }

  async #read(): Promise<void> {
    const { signal } = this.#abort;
    const path = (): string => withQuery(this.#path, { whole: true, from: this.#cursor });
    for await (const event of reconnecting<Message>(this.#transport, path, signal)) {
      if (signal.aborted) break;
      await this.#receive(event);
      if (event.type !== "disconnected") this.#cursor = event.cursor;
    }
  }

  async #receive(event: Message | Disconnected): Promise<void> {
    if (event.type === "entry") {
      const message = topicMessage(event.entry);
      if (!isMessage(message) || !message.bytes) return;
      this.#hasDelivered = true;
      await this.#callback(message as ReplayMessage);
    } else if (event.type === "state") {
      this.#completeText = event.status.lost_before ? LOSS_TEXT : COMPLETE_TEXT;
      // A state comes before the entries that it counts.
      this.#show(false, event.status.complete ? READING_TEXT : event.status.text);
    } else if (event.type === "history_synced") {
      const isComplete = event.coverage === "complete" && !event.as_of;
      this.#show(isComplete, isComplete ? this.#completeText : event.text);
    } else if (event.type === "gap" || event.type === "withdrawn") {
      if (!this.#hasDelivered) return;
      const hint = "discard what the replay has built, and call replay again";
      throw new OsierError(event.text, hint, undefined, "start_over");
    } else if (SETBACKS.includes(event.type)) {
      this.#show(false, event.text);
    } else if (STEPS.includes(event.type) && !this.#status.complete) {
      this.#show(false, event.text);
    }
  }

  #show(complete: boolean, text: string): void {
    if (this.#status.error || text === this.#status.text) return;
    this.#status = { complete, text, error: null };
    this.#notify();
    if (!complete) return;
    this.#wasComplete = true;
    this.#resolve();
  }

  #end(error: Error): void {
    if (this.#status.error) return;
    this.#abort.abort();
    this.#status = { complete: false, text: `Not updated any more: ${error.message}`, error };
    this.#notify();
    // An app that closes the replay need not be waiting for it.
    if (hasCode(error, "closed")) this.complete.catch(() => {});
    this.#reject(error);
    if (this.#wasComplete && !(error instanceof OsierError)) {
      // The callback's bug must be seen, and `complete` cannot report it any more.
      queueMicrotask(() => {
        throw error;
      });
    }
  }

  /** The app's code runs later, so that it can neither interrupt nor fail a change of status. */
  #notify(): void {
    const status = this.#status;
    queueMicrotask(() => this.#onStatus?.(status));
  }
}
