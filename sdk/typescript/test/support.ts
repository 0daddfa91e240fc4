// Private nodes on loopback, which end with their test.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { Osier, type StartOptions, type Timeline, type TimelineView } from "osier-client";

export { LIMIT, numbers, until } from "./wait.js";

export const binary = process.env.OSIER_BIN ?? assert.fail("set OSIER_BIN");

export const LOOPBACK = "127.0.0.1:0";

const root = mkdtempSync(join(tmpdir(), "osier-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));

export function emptyDir(): string {
  return mkdtempSync(join(root, "dir-"));
}

export async function start(t: TestContext, options: Partial<StartOptions> = {}): Promise<Osier> {
  const dataDir = join(emptyDir(), "data");
  const node = await Osier.start({ dataDir, listenP2p: LOOPBACK, ...options });
  t.after(() => node.close());
  return node;
}

export function runFile(dataDir: string): { pid: number; api: string; relay: string | null } {
  return JSON.parse(readFileSync(join(dataDir, "run.json"), "utf8"));
}

/** The first item that passes `isWanted`. The stream stays open. */
export async function next<T>(
  stream: AsyncGenerator<T, void>,
  isWanted: (item: T) => boolean,
): Promise<T> {
  for (;;) {
    const { value } = await stream.next();
    assert(value, "the stream ended");
    if (isWanted(value)) return value;
  }
}

/** The texts of the messages that `timeline` reports as live from now on. */
export function collectLive(timeline: Timeline): (string | null)[] {
  const seen: (string | null)[] = [];
  timeline.subscribe(({ live }) => seen.push(...live.map((message) => message.text)));
  return seen;
}

export function shown({ messages }: Pick<TimelineView, "messages">): (string | null)[] {
  return messages.map((message) => message.text);
}
