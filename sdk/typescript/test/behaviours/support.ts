// What the cases have in common.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { TimelineMessage } from "osier-client";
import type { Remote, Subject } from "./subject.js";

export type Cases<S = Subject> = Record<string, (t: TestContext, subject: S) => Promise<void>>;

let lastName = 0;

/** The cases of one SDK share a node, so each needs names of its own. */
export function newName(): string {
  lastName += 1;
  return `topic-${lastName}`;
}

/** A client that is closed with its test. */
export async function client(t: TestContext, subject: Subject): Promise<Remote> {
  const node = await subject.open();
  t.after(async () => {
    await subject.plan([]);
    await node.close();
  });
  return node;
}

export async function ownTopic(
  t: TestContext,
  subject: Subject,
): Promise<{ node: Remote; topic: Remote }> {
  const node = await client(t, subject);
  return { node, topic: await node.createTopic(newName()) };
}

/** The texts of a topic with one author, in the order of that author's chain. */
export async function stored(topic: Remote): Promise<(string | null)[]> {
  const page: { messages: TimelineMessage[] } = await topic.messages({ limit: 10_000 });
  page.messages.sort((one, other) => one.seq - other.seq);
  return page.messages.map((message) => message.removed ?? message.text);
}

/** "ok" for each call that has succeeded, and the error's code for each other. */
export async function outcomes(calls: Promise<unknown>[]): Promise<string[]> {
  const results = await Promise.allSettled(calls);
  return results.map((result) => (result.status === "fulfilled" ? "ok" : result.reason.code));
}

/** The next event of a stream that has one of these types. */
export async function nextOf(stream: Remote, ...types: string[]): Promise<Remote> {
  for (;;) {
    const { value } = await stream.next();
    assert(value, "the stream ended");
    if (types.includes(value.type)) return value;
  }
}

/** Passes a remote object as an argument. */
export function ref(object: Remote): object {
  return { $ref: object.$object };
}
