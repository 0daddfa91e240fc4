import { wellFormed, withoutLineEnd } from "./text.js";

export type Method = "GET" | "POST" | "PUT" | "DELETE";

/**
 * A way to reach a node's API. It fails only with `OsierError`, whose code is `"closed"` after
 * `close`. If a change was sent and its reply is lost, the code is `"unknown_outcome"`.
 */
export interface Transport {
  request<T>(method: Method, path: string, body?: object): Promise<T>;
  /**
   * Yields the messages of one connection to an event stream. A reader that never pauses can pass
   * `silenceMs`, after which an open connection without traffic has failed.
   */
  stream<T>(path: string, signal?: AbortSignal, silenceMs?: number): AsyncGenerator<T, void>;
  /** Ends all requests and streams. */
  close(): void;
}

type Query = Record<string, string | number | boolean | undefined>;

export function topicPath(topic: string): string {
  return `/v1/topics/${escapeValue(topic)}`;
}

export function spacePath(space: string): string {
  return `/v1/spaces/${escapeValue(space)}`;
}

/** A name, an id, a hash or a cursor as a part of a URL. */
export function escapeValue(value: string): string {
  return encodeURIComponent(wellFormed(withoutLineEnd(value)));
}

/** Leaves out the parameters that are undefined or false. */
export function withQuery(path: string, query: Query): string {
  const pairs: string[] = [];
  for (const [name, value] of Object.entries(query)) {
    if (value === undefined || value === false) continue;
    pairs.push(`${name}=${escapeValue(String(value))}`);
  }
  return pairs.length > 0 ? `${path}?${pairs.join("&")}` : path;
}
