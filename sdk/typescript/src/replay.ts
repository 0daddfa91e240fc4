import type { Message, Role } from "./api.js";
import { isMessage, type TopicMessage, topicMessage } from "./content.js";
import { closed, hasCode, OsierError } from "./error.js";
import { type Disconnected, reconnecting } from "./follow.js";
import { Handle } from "./handle.js";
import { detailsOf, TEXTS } from "./status.js";
import { type Transport, topicPath, withQuery } from "./transport.js";

/** A message that has its content. */
export interface ReplayMessage extends TopicMessage {
  bytes: Uint8Array;
}

export interface ReplayStatus {
  /** Whether the callback has had the whole history, and the node is up to date right now. */
  complete: boolean;
  /** The state, such as `"complete"`, `"loading"` or `"unreachable"`. */
  code?: string;
  /** One line for the app's users. */
  text: string;
  /** For an operator: what the replay waits for, or why it has ended. */
  details?: string;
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

/** The sentences of a topic's own status while an archive is away. */
const IN_REACH_TEXT = "All that can be reached is here.";
const LOSS_WARNING = "Some earlier messages may have been lost with a server.";
const AWAY_WARNING = "A server cannot be reached, and may have more.";

/** It does not say "whole", because no event tells of a loss that is declared later. */
const COMPLETE_TEXT = "The history is up to date.";

type Code = keyof typeof TEXTS;

/** The state after each event that leaves the history not known to be complete. */
const SETBACKS: Partial<Record<string, Code>> = {
  disconnected: "disconnected",
  behind: "loading",
  diverged: "diverged",
  history_sync_failed: "unconfirmed",
};

/** These events say what a replay is waiting for. */
const STEPS = ["sync_started", "progress", "history_sync_degraded", "history_truncated"];

function incomplete(code: Code, details: string): ReplayStatus {
  return { complete: false, code, text: TEXTS[code], details, error: null };
}

function completeText(hasLoss: boolean, isAway: boolean): string {
  if (!isAway) return hasLoss ? LOSS_TEXT : COMPLETE_TEXT;
  return [IN_REACH_TEXT, ...(hasLoss ? [LOSS_WARNING] : []), AWAY_WARNING].join(" ");
}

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
  #status: ReplayStatus = incomplete("loading", OPENING_TEXT);
  #cursor = "start";
  /** This node's role in the last `state`. */
  #role: Role | undefined;
  #hasLoss = false;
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
    // Asking for the whole topic again would undo a change of role, which also ends the stream.
    const path = (): string => withQuery(this.#path, { whole: !this.#role, from: this.#cursor });
    for await (const event of reconnecting<Message>(this.#transport, path, signal)) {
      if (signal.aborted) break;
      await this.#receive(event);
      if (event.type !== "disconnected") this.#cursor = event.cursor;
    }
  }

  async #receive(event: Message | Disconnected): Promise<void> {
    const setback = SETBACKS[event.type];
    if (event.type === "entry") {
      const message = topicMessage(event.entry);
      if (!isMessage(message) || !message.bytes) return;
      this.#hasDelivered = true;
      await this.#callback(message as ReplayMessage);
    } else if (event.type === "state") {
      this.#adoptRole(event.role);
      this.#hasLoss = Boolean(event.status.lost_before);
      // A state comes before the entries that it counts.
      const { complete, code = "loading", text } = event.status;
      const waiting = incomplete("loading", detailsOf(event.status));
      // Recent messages are all that the topic had, and the replay is about to get the rest.
      if (code !== "recent") Object.assign(waiting, { code, text });
      this.#show(complete ? incomplete("loading", READING_TEXT) : waiting);
    } else if (event.type === "history_synced") {
      const isComplete = event.coverage === "complete" && !event.as_of;
      const text = completeText(this.#hasLoss, Boolean(event.away?.length));
      const whole = { complete: true, code: "complete", text, details: text, error: null };
      this.#show(isComplete ? whole : incomplete("unconfirmed", event.text));
    } else if (event.type === "gap" || event.type === "withdrawn") {
      if (!this.#hasDelivered) return;
      const hint = "discard what the replay has built, and call replay again";
      throw new OsierError(event.text, hint, undefined, "start_over");
    } else if (setback) {
      this.#show(incomplete(setback, event.text));
    } else if (STEPS.includes(event.type) && !this.#status.complete) {
      this.#show(incomplete("loading", event.text));
    }
  }

  /** A light node reports the role `replay`. One that has it at first keeps the rest in a bucket. */
  #adoptRole(role: Role): void {
    if (role === "replay" && this.#role && this.#role !== role) {
      const error = "the topic's role was changed, and this node now keeps only recent messages";
      const hint = "a new replay would make it keep all of them again";
      // An app answers `start_over` with a new replay, which would undo the change.
      throw new OsierError(error, hint, undefined, "conflict");
    }
    this.#role = role;
  }

  #show(status: ReplayStatus): void {
    if (this.#status.error || status.details === this.#status.details) return;
    this.#status = status;
    this.#notify();
    if (!status.complete) return;
    this.#wasComplete = true;
    this.#resolve();
  }

  #end(error: Error): void {
    if (this.#status.error) return;
    this.#abort.abort();
    this.#status = { ...incomplete("ended", error.message), error };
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
