// Streams that outlast a restart of the node.

import type { Message, SpaceMessage } from "./api.js";
import { hasCode, OsierError, UPGRADE_HINT } from "./error.js";
import { sleep } from "./sleep.js";
import { spacePath, type Transport, topicPath, withQuery } from "./transport.js";

/** The stream lost the node. Completeness is unknown until the next `state` message. */
export type Disconnected = { type: "disconnected"; text: string };

export interface StreamOptions {
  /** Ends the stream. */
  signal?: AbortSignal;
}

export interface FollowOptions extends StreamOptions {
  /** `"start"`, `"now"` or the `cursor` of an earlier message. */
  after?: string;
}

export type Broken = { type: "broken"; error: string };

/** The pause before a lost stream is opened again. */
export const RETRY_MS = 1000;

export async function* followTopic(
  transport: Transport,
  topic: string,
  { after = "start", signal }: FollowOptions,
): AsyncGenerator<Message | Disconnected, void> {
  const path = (): string => withQuery(`${topicPath(topic)}/events`, { from: after });
  for await (const message of reconnecting<Message>(transport, path, signal)) {
    if (message.type !== "disconnected") {
      // Resume by id: the name may refer to another topic by then.
      topic = message.topic;
      after = message.cursor || message.position;
    }
    yield message;
  }
}

export async function* followSpace(
  transport: Transport,
  space: string,
  { after, signal }: FollowOptions,
): AsyncGenerator<SpaceMessage | Disconnected, void> {
  const isResumed = after !== undefined && after !== "now";
  let from = isResumed ? after : undefined;
  let hasLostPlace = false;
  const path = (): string => withQuery(`${spacePath(space)}/events`, { messages: true, from });
  for (;;) {
    try {
      for await (const message of reconnecting<SpaceMessage>(transport, path, signal)) {
        // A node of an earlier release sends no cursor and ignores `from`, so it skips messages.
        if (message.type === "state" && !message.cursor && isResumed) throw cannotResume();
        if ("cursor" in message) from = message.cursor;
        yield message;
        if (message.type === "state" && hasLostPlace) {
          hasLostPlace = false;
          const { topics, cursor } = message;
          for (const { id, name } of topics) yield { type: "gap", topic: id, name, cursor };
        }
      }
      return;
    } catch (error) {
      // An app that has named no start only wants the news, also from a node that was restored.
      if (after !== undefined || from === undefined || !hasCode(error, "start_over")) throw error;
      from = undefined;
      hasLostPlace = true;
    }
  }
}

function cannotResume(): OsierError {
  return new OsierError("cannot resume a space's stream", UPGRADE_HINT, undefined, "unsupported");
}

/** Opens `path()` again whenever the node is lost. A failure of the first connection is thrown. */
export async function* reconnecting<T extends { type?: string }>(
  transport: Transport,
  path: () => string,
  signal?: AbortSignal,
): AsyncGenerator<T | Disconnected, void> {
  let started = false;
  while (!signal?.aborted) {
    let connected = false;
    let reason = "the node closed the stream";
    try {
      for await (const message of transport.stream<T | Broken>(path(), signal)) {
        if (isBroken(message))
          throw new OsierError(message.error, "run `osier check`", 500, "storage");
        connected = true;
        started = true;
        yield message;
      }
    } catch (error) {
      if (signal?.aborted || hasCode(error, "closed")) return;
      if (!started || !isTemporary(error)) throw error;
      reason = error.message;
    }
    if (connected) yield { type: "disconnected", text: `reconnecting: ${reason}` };
    await sleep(RETRY_MS, signal);
  }
}

/** The node is away, has restarted with another token, or is busy. */
export function isTemporary(error: unknown): error is OsierError {
  if (hasCode(error, "evicted")) return false;
  return error instanceof OsierError && [undefined, 401, 503].includes(error.status);
}

function isBroken(message: { type?: string }): message is Broken {
  return message.type === "broken";
}
