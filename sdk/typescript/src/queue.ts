// Keeps one client's writes in the order of the calls.
//
// Each topic has a lane, which has one request under way at a time. So a topic that makes its
// writes wait does not stop the others. Messages that have waited go out together in one request.

import type { Topic } from "./api.js";
import { closed, isInDoubt, OsierError, unknownOutcome } from "./error.js";
import { sleep } from "./sleep.js";
import { type Transport, topicPath } from "./transport.js";
import { type Change, type Publication, send, sendEntries } from "./write.js";

/** These bound the memory of an app that writes faster than its node. Beyond them: `queue_full`. */
const WRITES_MAX = 65_536;
const LENGTH_MAX = 256 * 1024 * 1024;

/** A request of several writes stays far below the node's default limits. A larger write goes alone. */
const BATCH_ENTRIES_MAX = 256;
const BATCH_LENGTH_MAX = 128 * 1024;

/** `close` gives the writes this long, so that a node that hangs cannot keep an app from ending. */
const CLOSE_WAIT_MS = 10_000;

/** The lane of the changes that belong to no topic or space. */
export const NODE_LANE = "node";

const FULL_ID = /^[0-9a-f]{64}$/;

interface Write {
  /** The id of the topic or space. While `isNamed`, it is the name that the app has given. */
  lane: string;
  isNamed: boolean;
  content: Publication | Change;
  /** The characters of its entries. */
  length: number;
  /** Whether it may share a request with its neighbours. */
  isMergeable: boolean;
  isSent: boolean;
  resolve: (reply: unknown) => void;
  reject: (error: unknown) => void;
}

export class WriteQueue {
  readonly #transport: Transport;
  /** Every write whose caller still waits. */
  readonly #open = new Set<Write>();
  /** A write by name, and all later ones. Any of them may be for the same topic. */
  #unsorted: Write[] = [];
  /** The writes that wait in each lane. A lane exists while it has a request under way. */
  readonly #lanes = new Map<string, Write[]>();
  readonly #drained = new AbortController();
  #length = 0;
  #isSorting = false;
  #isClosed = false;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** `topic` is a name, an id or a prefix of an id. Returns the hashes of the entries. */
  publish(topic: string, content: Publication): Promise<string[]> {
    return this.#add(topic, !FULL_ID.test(topic), content);
  }

  /** `lane` is the id of a topic or a space, or `NODE_LANE`. Returns the node's reply. */
  change<T>(lane: string, content: Change): Promise<T> {
    return this.#add(lane, false, content);
  }

  /** Refuses further writes at once, and resolves when every earlier one has its outcome. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.isEmpty) return;
    await sleep(CLOSE_WAIT_MS, this.#drained.signal);
    for (const write of this.#open) {
      const why = "this Osier object was closed before the node answered";
      this.#fail([write], write.isSent ? unknownOutcome(why) : closed());
    }
    this.#unsorted = [];
    for (const waiting of this.#lanes.values()) waiting.length = 0;
  }

  async #add<T>(lane: string, isNamed: boolean, content: Publication | Change): Promise<T> {
    if (this.#isClosed) throw closed();
    const length = lengthOf(content);
    const isFull = this.#open.size === WRITES_MAX || this.#length + length > LENGTH_MAX;
    if (isFull && !this.isEmpty) {
      const error = `${this.#open.size} writes of ${this.#length} characters wait for the node`;
      throw new OsierError(error, "await some before you write more", undefined, "queue_full");
    }
    const isMergeable = "entries" in content && isPlain(content);
    const reply = new Promise<unknown>((resolve, reject) => {
      const write = { lane, isNamed, content, length, isMergeable, isSent: false, resolve, reject };
      this.#open.add(write);
      this.#length += length;
      this.#unsorted.push(write);
    });
    if (!this.#isSorting) void this.#sort();
    return reply as Promise<T>;
  }

  /** Moves the writes to their lanes, in the order of the calls. */
  async #sort(): Promise<void> {
    this.#isSorting = true;
    while (this.#unsorted.length > 0) {
      const firstNamed = this.#unsorted.findIndex((write) => write.isNamed);
      const known = this.#unsorted.splice(0, firstNamed < 0 ? Infinity : firstNamed);
      for (const write of known) this.#enter(write);
      const [named] = this.#unsorted;
      if (named) await this.#lookUp(named.lane);
    }
    this.#isSorting = false;
  }

  /** The answer serves only the writes that wait now, because a name can change its meaning. */
  async #lookUp(name: string): Promise<void> {
    const writes = this.#unsorted.filter((write) => write.isNamed && write.lane === name);
    try {
      const { id } = await this.#transport.request<Topic>("GET", topicPath(name));
      for (const write of writes) {
        write.lane = id;
        write.isNamed = false;
      }
    } catch (error) {
      this.#fail(writes, error);
      this.#unsorted = this.#unsorted.filter((write) => this.#open.has(write));
    }
  }

  #enter(write: Write): void {
    const waiting = this.#lanes.get(write.lane);
    if (waiting) waiting.push(write);
    else void this.#runLane(write.lane, [write]);
  }

  async #runLane(lane: string, waiting: Write[]): Promise<void> {
    this.#lanes.set(lane, waiting);
    while (waiting.length > 0) {
      const batch = waiting.splice(0, batchSize(waiting));
      for (const write of batch) write.isSent = true;
      try {
        await this.#send(lane, batch);
      } catch (error) {
        for (const write of batch) write.isSent = false;
        if (batch.length > 1 && mayConcernOneWrite(error) && !this.isEmpty) {
          for (const write of batch) write.isMergeable = false;
          waiting.unshift(...batch);
          continue;
        }
        this.#fail(batch, error);
        if (isInDoubt(error)) this.#dropFollowers(lane, waiting);
      }
    }
    this.#lanes.delete(lane);
  }

  async #send(lane: string, batch: Write[]): Promise<void> {
    const first = batch[0] as Write;
    if (!("entries" in first.content)) {
      const reply = await send(this.#transport, first.content);
      this.#forget(first);
      first.resolve(reply);
      return;
    }
    const merged = { ...first.content, entries: batch.flatMap(entriesOf) };
    const hashes = await sendEntries(this.#transport, lane, merged, crypto.randomUUID());
    for (const write of batch) {
      this.#forget(write);
      write.resolve(hashes.splice(0, entriesOf(write).length));
    }
  }

  /** A write in doubt may yet be stored. Those that were called before the app knew must not pass it. */
  #dropFollowers(lane: string, waiting: Write[]): void {
    const text = "this was not sent, because the outcome of an earlier write is unknown";
    const error = new OsierError(text, "settle that one, and write again", undefined, "not_sent");
    const unsorted = this.#unsorted.filter((write) => write.isNamed || write.lane === lane);
    this.#fail([...waiting.splice(0), ...unsorted], error);
    this.#unsorted = this.#unsorted.filter((write) => this.#open.has(write));
  }

  #fail(writes: Write[], error: unknown): void {
    for (const write of writes) {
      this.#forget(write);
      write.reject(error);
    }
  }

  #forget(write: Write): void {
    if (this.#open.delete(write)) this.#length -= write.length;
    if (this.#isClosed && this.isEmpty) this.#drained.abort();
  }
}

function isPlain({ key, force, replyTo }: Publication): boolean {
  return key === undefined && !force && replyTo === undefined;
}

/** How many of the first writes go into one request. */
function batchSize(waiting: Write[]): number {
  let size = 0;
  let entries = 0;
  let length = 0;
  for (const write of waiting) {
    entries += entriesOf(write).length;
    length += write.length;
    if (!write.isMergeable || entries > BATCH_ENTRIES_MAX || length > BATCH_LENGTH_MAX) break;
    size += 1;
  }
  return Math.max(size, 1);
}

/** The node takes all of a request or nothing, but it may have room for some of its writes. */
function mayConcernOneWrite(error: unknown): boolean {
  if (!(error instanceof OsierError) || error.status === undefined) return false;
  // A recovering node takes ten seconds for each refusal.
  return error.code !== "recovering" && error.code !== "unknown_outcome";
}

function entriesOf({ content }: Write): Publication["entries"] {
  return "entries" in content ? content.entries : [];
}

function lengthOf(content: Publication | Change): number {
  if (!("entries" in content)) return 0;
  let length = 0;
  for (const item of content.entries) {
    if ("text" in item) length += item.text.length;
    if ("base64" in item) length += item.base64.length;
  }
  return length;
}
