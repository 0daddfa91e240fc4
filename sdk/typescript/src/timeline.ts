import type { TimelineStatus, TimelineUpdate } from "./api.js";
import { type TimelineMessage, timelineMessage } from "./content.js";
import { Feed } from "./feed.js";
import { Handle } from "./handle.js";
import { type Transport, topicPath, withQuery } from "./transport.js";
import { applyUpdate, disconnected, OPENING, reopening } from "./window.js";

/** The newest messages, or `size` messages on each side of a hash or mark. The default is 50. */
export type TimelineOptions = (
  | { newest?: number; around?: undefined; size?: undefined }
  | { around: string; size?: number; newest?: undefined }
) & {
  /** Brings each message's values too, and counts its reactions and replies, under the same proof. */
  values?: boolean;
  /** Takes only the replies to the message with this hash or mark, with their values. */
  thread?: string;
};

export interface TimelineView {
  /** The window, oldest first. The array is replaced when it changes, and never modified. */
  messages: readonly TimelineMessage[];
  status: TimelineStatus;
  /** The new messages to notify of. Each is in one view only, and may be outside the window. */
  live: readonly TimelineMessage[];
  /** For `markRead`, once the person has seen this window. Absent before the first update. */
  read_mark?: string;
}

/** A live, ordered window on a topic. It keeps the program running until you close it. */
export class Timeline extends Handle {
  readonly #transport: Transport;
  readonly #feed: Feed<TimelineUpdate, TimelineView>;

  constructor(transport: Transport, topic: string, options: TimelineOptions) {
    super();
    this.#transport = transport;
    this.#feed = new Feed<TimelineUpdate, TimelineView>(transport, {
      name: "the timeline",
      type: "timeline",
      opening: { messages: [], status: OPENING, live: [] },
      path: ({ messages, status }) => {
        const { values, thread } = options;
        const query = { ...reopening(options, messages, status), values, thread };
        return withQuery(`${topicPath(topic)}/timeline`, query);
      },
      apply: (view, update, isFirst) => ({
        messages: applyUpdate(isFirst ? [] : view.messages, update),
        status: update.status,
        live: update.live.map(timelineMessage),
        read_mark: update.read_mark,
      }),
      disconnect: (view, state) => ({ ...view, status: disconnected(view.status, state) }),
      keep: (view) => ({ ...view, live: [] }),
    });
  }

  get messages(): readonly TimelineMessage[] {
    return this.#feed.view.messages;
  }

  get status(): TimelineStatus {
    return this.#feed.view.status;
  }

  /** Calls `listener` at once and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (view: TimelineView) => void): () => void {
    return this.#feed.subscribe(listener);
  }

  /** Resolves once the node has stopped loading. `status.proven` says whether it succeeded. */
  async loaded(): Promise<TimelineView> {
    return this.#feed.loaded(await this.#feed.connection());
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
    this.#feed.close();
  }

  async #extend(direction: "older" | "newer", count: number): Promise<TimelineView> {
    const connection = await this.#feed.connection();
    const path = `/v1/timelines/${encodeURIComponent(connection.last.id)}/${direction}`;
    const reply = await this.#transport.request<{ revision: number }>("POST", path, { count });
    return this.#feed.loaded(connection, (last) => last.revision >= reply.revision);
  }
}
