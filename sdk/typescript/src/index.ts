import { readFile } from "node:fs/promises";
import { type IncomingMessage, request } from "node:http";
import { homedir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { createParser } from "eventsource-parser";
import type { components } from "./schema.js";

export type Entry = components["schemas"]["Entry"];
export type Message = components["schemas"]["Message"];
export type Status = components["schemas"]["Status"];
export type Topic = components["schemas"]["Topic"];

/** The stream lost the node. Completeness is unknown until the next `state` message. */
export type Disconnected = { type: "disconnected"; text: string };

export interface FollowOptions {
  /** `"start"`, `"now"` or the `cursor` of an earlier message. */
  after?: string;
  /** Ends the stream. */
  signal?: AbortSignal;
}

export interface PublishOptions {
  /** Writes even if the node is recovering lost entries, which may fork its chain. */
  force?: boolean;
}

type Content = string | Uint8Array;
type Refusal = { error?: string; hint?: string; code?: string };

// An idle stream carries a keep-alive every 15 s.
const TIMEOUT_MS = 60_000;
const RETRY_MS = 1000;
const CONTROL_KIND = 2;

/** A failed request. `status` is the HTTP status, or undefined if the node was not reached. */
export class OsierError extends Error {
  override name = "OsierError";

  constructor(
    error: string,
    hint?: string,
    readonly status?: number,
    /** `"recovering"` for a write that was held back; `"start_over"` after a restore. */
    readonly code?: string,
  ) {
    super(hint ? `${error}; ${hint}` : error);
  }
}

/** The node that runs on a data directory. Topics are given by name, id or id prefix. */
export class Osier {
  readonly dataDir: string;

  constructor(dataDir = defaultDataDir()) {
    this.dataDir = dataDir.replace(/^~(?=$|[/\\])/, homedir);
  }

  async topics(): Promise<Topic[]> {
    return (await this.#json<{ topics: Topic[] }>("/v1/topics")).topics;
  }

  /** Whether the history is `complete` right now. If not, `text` says why. */
  async status(topic: string): Promise<Status> {
    return (await this.#json<Topic>(topicPath(topic))).status;
  }

  /** Appends all entries or none, and returns their hashes once they are durable. */
  publish(topic: string, ...args: [...Content[], PublishOptions]): Promise<string[]>;
  publish(topic: string, ...entries: Content[]): Promise<string[]>;
  async publish(topic: string, ...args: (Content | PublishOptions)[]): Promise<string[]> {
    const last = args.at(-1);
    const options = isOptions(last) ? last : undefined;
    const entries = (options ? args.slice(0, -1) : args) as Content[];
    const drafts = entries.map((entry) =>
      typeof entry === "string" ? entry : { base64: Buffer.from(entry).toString("base64") },
    );
    const path = `${topicPath(topic)}/entries${options?.force ? "?force=true" : ""}`;
    return (await this.#json<{ hashes: string[] }>(path, { entries: drafts })).hashes;
  }

  /**
   * Yields the state, then entries and sync events, and resumes if the node restarts. If it has
   * been restored, this throws an error with the code `"start_over"`.
   */
  async *follow(
    topic: string,
    { after = "start", signal }: FollowOptions = {},
  ): AsyncGenerator<Message | Disconnected, void> {
    let started = false;
    while (!signal?.aborted) {
      let connected = false;
      let reason = "the node closed the stream";
      try {
        for await (const message of this.#stream(topic, after, signal)) {
          if (message.type === "broken")
            throw new OsierError(message.error, "run `osier check`", 500);
          // Resume by id: the name may refer to another topic by then.
          topic = message.topic;
          after = message.cursor || message.position;
          connected = started = true;
          yield message;
        }
      } catch (cause) {
        if (signal?.aborted) return;
        const error = this.#error(cause);
        if (!started || ![undefined, 401, 503].includes(error.status)) throw error;
        reason = error.message;
      }
      if (connected) yield { type: "disconnected", text: `reconnecting: ${reason}` };
      await sleep(RETRY_MS);
    }
  }

  async *#stream(topic: string, after: string, signal?: AbortSignal): AsyncGenerator<Message> {
    const path = `${topicPath(topic)}/events?from=${encodeURIComponent(after)}`;
    const response = await this.#request(path, undefined, signal);
    const messages: Message[] = [];
    const parser = createParser({ onEvent: ({ data }) => messages.push(JSON.parse(data)) });
    for await (const chunk of response.setEncoding("utf8")) {
      parser.feed(chunk);
      yield* messages.splice(0);
    }
  }

  async #json<T>(path: string, body?: object): Promise<T> {
    try {
      return (await json(await this.#request(path, body))) as T;
    } catch (cause) {
      throw this.#error(cause);
    }
  }

  async #request(path: string, body?: object, signal?: AbortSignal): Promise<IncomingMessage> {
    // Read for each request, because both change when the node restarts.
    const { api } = JSON.parse(await readFile(join(this.dataDir, "run.json"), "utf8"));
    if (!api) throw new Error("its API is off");
    const token = (await readFile(join(this.dataDir, "api.token"), "utf8")).trim();
    // Unlike `fetch`, `node:http` has an idle timeout, which suits streams.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = request(`http://${api}`, {
        path,
        method: body ? "POST" : "GET",
        headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
        timeout: TIMEOUT_MS,
        signal,
      });
      outgoing.on("timeout", () => outgoing.destroy(new Error("timed out")));
      outgoing.on("response", resolve).on("error", reject).end(JSON.stringify(body));
    });
    const status = response.statusCode ?? 500;
    if (status < 300) return response;
    const { error, hint, code } = (await json(response).catch(() => ({}))) as Refusal;
    throw new OsierError(error ?? `unexpected HTTP ${status}`, hint, status, code);
  }

  #error(cause: unknown): OsierError {
    if (cause instanceof OsierError) return cause;
    const error = `cannot reach a node on ${this.dataDir} (${cause})`;
    return new OsierError(error, "start one with `osier run`");
  }
}

/** An entry's text items, without binary items and control records. */
export function texts(entry: Entry): string[] {
  if (entry.kind === CONTROL_KIND) return [];
  return entry.items.flatMap((item) => ("text" in item ? [item.text] : []));
}

/** Any other object stays an entry, so that a mistaken one fails instead of being left out. */
function isOptions(value: unknown): value is PublishOptions {
  if (Object.prototype.toString.call(value) !== "[object Object]") return false;
  return Object.keys(value as object).every((key) => key === "force");
}

function topicPath(topic: string): string {
  return `/v1/topics/${encodeURIComponent(topic)}`;
}

function defaultDataDir(): string {
  const { OSIER_DATA_DIR, XDG_DATA_HOME } = process.env;
  return OSIER_DATA_DIR || join(XDG_DATA_HOME || join(homedir(), ".local/share"), "osier");
}
