// Makes the calls of the behaviours on the TypeScript SDK. A browser loads this file as it is, so it
// imports only types.

import type * as Sdk from "osier-client";
import type { Command, Reply } from "./subject.js";

type Methods = Record<string, (...args: unknown[]) => unknown>;

/** Returns the function that takes a JSON array of commands. */
export function drive(
  sdk: typeof Sdk,
  open: (...args: string[]) => Promise<Sdk.Osier>,
  answer: (replies: string) => void,
): (commands: string) => void {
  const record = (topic: Sdk.TopicHandle, failAt?: string) => new Recorder(topic, failAt);
  const objects: unknown[] = [{ open, record, contents: sdk.contents }];
  const unsent: Reply[] = [];

  function revive(_: string, value: { $ref?: number; $bytes?: number[] } | null): unknown {
    if (value?.$ref) return objects[value.$ref];
    return value?.$bytes ? Uint8Array.from(value.$bytes) : value;
  }

  function replace(_: string, value: unknown): unknown {
    if (value instanceof Uint8Array) return [...value];
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    if (Object.getPrototypeOf(value) === Object.prototype) return value;
    const { id, name } = value as { id?: string; name?: string };
    return { $object: objects.push(value) - 1, id, name };
  }

  async function perform({ id, on, method, args }: Command): Promise<void> {
    const reply: Reply = { id };
    try {
      const object = objects[on] as Methods;
      reply.value = await (object[method] as Methods[string]).apply(object, args);
    } catch (error) {
      const { code, status } = error instanceof sdk.OsierError ? error : { code: "app", status: 0 };
      reply.error = { message: String(error), code, status: status || null };
    }
    if (unsent.length === 0) setTimeout(() => answer(JSON.stringify(unsent.splice(0), replace)));
    unsent.push(reply);
  }

  return (commands) => {
    for (const command of JSON.parse(commands, revive)) void perform(command);
  };
}

/** A replay, and what it has passed on. Its callback throws at the text `failAt`. */
class Recorder {
  readonly #replay: Sdk.Replay;
  readonly #seen: string[] = [];
  readonly #statuses: Omit<Sdk.ReplayStatus, "error">[] = [];

  constructor(topic: Sdk.TopicHandle, failAt: string | undefined) {
    const receive = async ({ bytes }: Sdk.ReplayMessage): Promise<void> => {
      const text = new TextDecoder().decode(bytes);
      if (text === failAt) throw new Error(`the app fails at ${text}`);
      // `complete` must wait for a callback that takes its time.
      if (text === "slow") await new Promise((resolve) => setTimeout(resolve, 100));
      this.#seen.push(text);
    };
    this.#replay = topic.replay(receive, {
      onStatus: ({ error: _, ...status }) => this.#statuses.push(status),
    });
    // The case asks for the outcome later.
    this.#replay.complete.catch(() => {});
  }

  /** What the callback had at the moment of completion, if this is called before that. */
  async complete(): Promise<string[]> {
    await this.#replay.complete;
    return this.seen();
  }

  seen(): string[] {
    return [...this.#seen];
  }

  statuses(): object[] {
    return [...this.#statuses];
  }

  status(): object {
    const { complete, code, text, details } = this.#replay.status;
    return { complete, code, text, details };
  }

  errorCode(): string | undefined {
    return (this.#replay.status.error as Sdk.OsierError | null)?.code;
  }

  close(): void {
    this.#replay.close();
  }
}
