// Values: what each member has set for a subject and a key.

import type { ValueStatus, ValueTotals, ValueUpdate } from "./api.js";
import { type Content, encode, type Value, value } from "./content.js";
import { Feed, unconnected } from "./feed.js";
import { Handle } from "./handle.js";
import { wellFormed, withoutLineEnd } from "./text.js";
import { type Transport, topicPath, withQuery } from "./transport.js";
import type { Change } from "./write.js";

export interface ValuesOptions {
  /** Only the values of these people, up to 256. A device stands for its member. */
  members?: readonly string[];
  /** Only the newest so many. By default, the members share 10,000 places. */
  limit?: number;
  /** The page that begins at `totals.older` of the page before. */
  upto?: string;
}

export interface SetOptions {
  /** Writes even if the node is recovering lost entries, which may fork its chain. */
  force?: boolean;
}

export interface ValuesView {
  /** Oldest first. The array is replaced when it changes, and never modified. */
  values: readonly Value[];
  totals: ValueTotals;
  status: ValueStatus;
}

const OPENING_TEXT = "Waiting for this node to look up the values.";

const OPENING: ValuesView = {
  values: [],
  totals: { count: 0, has_more: false, withheld: 0, older: null },
  status: { ...unconnected("loading", OPENING_TEXT), away: [], withheld_labels: 0 },
};

/** A live view on the values of one subject. It keeps the program running until you close it. */
export class Values extends Handle {
  readonly #feed: Feed<ValueUpdate, ValuesView>;

  constructor(transport: Transport, topic: string, subject: string, options: ValuesOptions) {
    super();
    const { members, limit, upto } = options;
    const ids = typeof members === "string" ? members : members?.join(",");
    const query = { subject, members: ids, limit, upto: upto ?? undefined };
    this.#feed = new Feed<ValueUpdate, ValuesView>(transport, {
      name: "the view",
      type: "values",
      opening: OPENING,
      path: () => withQuery(`${topicPath(topic)}/values/live`, query),
      apply: (view, update, isFirst) => ({
        values: applyUpdate(isFirst ? [] : view.values, update),
        totals: update.totals,
        status: update.status,
      }),
      disconnect: (view, state) => {
        const { reason_code: _outdated, ...last } = view.status;
        return { ...view, status: { ...last, ...state } };
      },
    });
  }

  get values(): readonly Value[] {
    return this.#feed.view.values;
  }

  get totals(): ValueTotals {
    return this.#feed.view.totals;
  }

  get status(): ValueStatus {
    return this.#feed.view.status;
  }

  /** Calls `listener` at once and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (view: ValuesView) => void): () => void {
    return this.#feed.subscribe(listener);
  }

  /** Resolves once the node has stopped loading. `status.proven` says whether it succeeded. */
  async loaded(): Promise<ValuesView> {
    return this.#feed.loaded(await this.#feed.connection());
  }

  /** Ends the updates. Calls that are still waiting fail with the code `"closed"`. */
  close(): void {
    this.#feed.close();
  }
}

/** A repeat sets the same value again, before any later write of this client. */
export function setValue(
  topic: string,
  [subject, key]: [string, string],
  content: Content | null,
  { force = false }: SetOptions,
): Change {
  const body = {
    // The same as in the URL that reads it. Another type is left for the node to refuse.
    subject: typeof subject === "string" ? wellFormed(withoutLineEnd(subject)) : subject,
    key: wellFormed(key),
    value: content === null ? null : encode(content),
  };
  const path = withQuery(`${topicPath(topic)}/values`, { force });
  return { method: "POST", path, body, isRepeatable: true };
}

function applyUpdate(values: readonly Value[], { put, drop }: ValueUpdate): readonly Value[] {
  if (put.length === 0 && drop.length === 0) return values;
  const byHash = new Map(values.map((held) => [held.hash, held]));
  for (const hash of drop) byHash.delete(hash);
  for (const raw of put) byHash.set(raw.hash, value(raw));
  return [...byHash.values()].sort((one, other) => (one.mark < other.mark ? -1 : 1));
}
