// The unread counts of a space, kept current.

import type { Unread, UnreadStatus, UnreadUpdate } from "./api.js";
import { Feed, unconnected } from "./feed.js";
import { Handle } from "./handle.js";
import type { UnreadOptions } from "./topic.js";
import { spacePath, type Transport, withQuery } from "./transport.js";

export interface UnreadCountsView {
  /** The topics that have been counted, by id. The array is replaced, and never modified. */
  topics: readonly Unread[];
  status: UnreadStatus;
}

const OPENING: UnreadCountsView = {
  topics: [],
  status: unconnected("loading", "Waiting for this node to count."),
};

/** A live view on a space's unread counts. It keeps the program running until you close it. */
export class UnreadCounts extends Handle {
  readonly #feed: Feed<UnreadUpdate, UnreadCountsView>;

  constructor(transport: Transport, space: string, { limit }: UnreadOptions) {
    super();
    this.#feed = new Feed<UnreadUpdate, UnreadCountsView>(transport, {
      name: "the view",
      type: "unread",
      opening: OPENING,
      path: () => withQuery(`${spacePath(space)}/unread/live`, { limit }),
      apply: (view, update, isFirst) => ({
        topics: applyUpdate(isFirst ? [] : view.topics, update),
        status: update.status,
      }),
      disconnect: ({ topics }, status) => {
        const { code, proven, reason } = status;
        return { topics: topics.map((topic) => ({ ...topic, code, proven, reason })), status };
      },
    });
  }

  get topics(): readonly Unread[] {
    return this.#feed.view.topics;
  }

  get status(): UnreadStatus {
    return this.#feed.view.status;
  }

  /** Calls `listener` at once and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (view: UnreadCountsView) => void): () => void {
    return this.#feed.subscribe(listener);
  }

  /** Resolves once the node has stopped loading. `status.proven` says whether it succeeded. */
  async loaded(): Promise<UnreadCountsView> {
    return this.#feed.loaded(await this.#feed.connection());
  }

  /** Ends the updates. Calls that are still waiting fail with the code `"closed"`. */
  close(): void {
    this.#feed.close();
  }
}

function applyUpdate(topics: readonly Unread[], { put, drop }: UnreadUpdate): readonly Unread[] {
  const byId = new Map(topics.map((held) => [held.topic, held]));
  for (const id of drop) byId.delete(id);
  for (const count of put) byId.set(count.topic, count);
  return [...byId.values()].sort((one, other) => (one.topic < other.topic ? -1 : 1));
}
