import type {
  Entry,
  Item,
  Message,
  RawTimelineMessage,
  Status,
  TimelineStatus,
  Topic,
  Unread,
  Writing,
} from "./api.js";
import {
  type Content,
  decode,
  encode,
  isMessage,
  type Payload,
  type TimelineMessage,
  type TopicMessage,
  timelineMessage,
  topicMessage,
} from "./content.js";
import { hasStatus } from "./error.js";
import {
  type Disconnected,
  type FollowOptions,
  followTopic,
  reconnecting,
  type StreamOptions,
} from "./follow.js";
import { Handle } from "./handle.js";
import { type Known, refuseMistyped } from "./known.js";
import {
  type GrantOptions,
  grant,
  type LeaveOptions,
  leave,
  type RevokeOptions,
  revoke,
  ticket,
} from "./membership.js";
import type { WriteQueue } from "./queue.js";
import { Replay, type ReplayCallback, type ReplayOptions } from "./replay.js";
import { wellFormed } from "./text.js";
import { Timeline, type TimelineOptions } from "./timeline.js";
import { escapeValue, type Transport, topicPath, withQuery } from "./transport.js";
import { type SetOptions, setValue, Values, type ValuesOptions } from "./values.js";
import { type Change, send } from "./write.js";

export interface CreateTopicOptions {
  /** With `"granted"`, only the owner and the nodes that it grants may write. */
  writing?: Writing;
}

export interface PublishOptions {
  /** Writes even if the node is recovering lost entries, which may fork its chain. */
  force?: boolean;
  /**
   * Makes the call safe to repeat, also after your app has restarted: with the same key, it returns
   * the first call's result and writes nothing. It has 1 to 128 bytes.
   */
  key?: string;
  /** Makes it a reply to the message with this hash or mark. */
  replyTo?: string;
}

export const PUBLISH_OPTIONS: Known<PublishOptions> = { force: true, key: true, replyTo: true };

/** `before` and `after` take a hash or a mark. Without either, the page is the newest one. */
export interface PageOptions {
  limit?: number;
  before?: string;
  after?: string;
  /** Answers at once with what this node has, proven or not. */
  local?: boolean;
  /** Brings each message's values too, under the same proof. */
  values?: boolean;
  /** Takes only the replies to the message with this hash or mark, with their values. */
  thread?: string;
}

export interface UnreadOptions {
  /** Where to stop counting in a topic: 1,000 by default, and at most 10,000. */
  limit?: number;
}

export interface Page {
  /** Oldest first. */
  messages: TimelineMessage[];
  status: TimelineStatus;
  /** Pass it to `markRead` once the person has seen this page. */
  read_mark?: string;
}

/** `listening` comes first, and again after each reconnect. */
export type EphemeralMessage = { type: "listening" } | ({ type: "ephemeral" } & Payload);

type RawEphemeral = { type: "listening" } | { type: "ephemeral"; item: Item };

type Undelivered = { entries: Entry[] };

/** A topic that the node has joined. */
export class TopicHandle extends Handle {
  readonly id: string;
  readonly name: string;
  readonly #transport: Transport;
  readonly #writes: WriteQueue;
  readonly #path: string;

  constructor(
    transport: Transport,
    writes: WriteQueue,
    { id, name }: { id: string; name: string },
  ) {
    super();
    this.id = id;
    this.name = name;
    this.#transport = transport;
    this.#writes = writes;
    this.#path = topicPath(id);
  }

  /** Opens a live window, which the node syncs before the rest of the history. */
  timeline(options: TimelineOptions = {}): Timeline {
    return new Timeline(this.#transport, this.id, options);
  }

  /**
   * Passes each message that has content to `callback`, in order of arrival, and waits for a
   * promise that it returns. A light or replay node keeps all of this topic from now on.
   */
  replay(callback: ReplayCallback, options: ReplayOptions = {}): Replay {
    return new Replay(this.#transport, this.id, callback, options);
  }

  /** Appends a message after those of earlier calls, and resolves once it is on this node's disk. */
  async publish(content: Content, options: PublishOptions = {}): Promise<{ hash: string }> {
    refuseMistyped(options, PUBLISH_OPTIONS);
    const [hash] = await publish(this.#writes, this.id, [content], options);
    return { hash: hash as string };
  }

  /**
   * Sets this person's own value for a subject and a key, or clears it with null. The subject is a
   * message's hash or mark, or a name such as "profile". It resolves like `publish`.
   */
  async set(
    subject: string,
    key: string,
    content: Content | null,
    options: SetOptions = {},
  ): Promise<{ hash: string }> {
    const change = setValue(this.id, [subject, key], content, options);
    const { hashes } = await this.#writes.change<{ hashes: string[] }>(this.id, change);
    return { hash: hashes[0] as string };
  }

  /** Opens a live view on the values of a subject, which the node proves without the history. */
  values(subject: string, options: ValuesOptions = {}): Values {
    return new Values(this.#transport, this.id, subject, options);
  }

  /**
   * Saves that the person has seen a window of this topic, given its `read_mark`. Returns how far
   * they have read in all, which never moves back.
   */
  async markRead(mark: string): Promise<string> {
    const [path, body] = [`${this.#path}/read`, { read_mark: mark }];
    const change: Change = { method: "POST", path, body, isRepeatable: true };
    return (await send<{ read_mark: string }>(this.#transport, change)).read_mark;
  }

  /** Counts the messages that have arrived since a `read_mark`, or else since the saved one. */
  unread(since?: string | null, { limit }: UnreadOptions = {}): Promise<Unread> {
    const path = withQuery(`${this.#path}/unread`, { since: since ?? undefined, limit });
    return this.#transport.request("GET", path);
  }

  /**
   * Removes the content of a message and its values on every node, or that of one value by its
   * mark. Only its author and the topic's owner may.
   */
  async retract(hash: string): Promise<void> {
    const path = `${this.#entryPath(hash)}/retract`;
    await this.#writes.change(this.id, { method: "POST", path, isRepeatable: true });
  }

  /**
   * Retracts all messages and values that a node has written. Only that node and the owner may.
   * With `"me"`, it retracts those of all devices of this member.
   */
  async retractAll(author: string): Promise<void> {
    const path = `${this.#path}/authors/${escapeValue(author)}/retract`;
    await this.#writes.change(this.id, { method: "POST", path, isRepeatable: true });
  }

  /** The message with this hash, or null if this node does not hold one. */
  async message(hash: string): Promise<TopicMessage | null> {
    try {
      const entry = await this.#transport.request<Entry>("GET", this.#entryPath(hash));
      return isMessage(entry) ? topicMessage(entry) : null;
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      // This throws if the 404 was about the topic.
      await this.info();
      return null;
    }
  }

  /** Reads one page, once the node has proven it or has failed to. `status` says which. */
  async messages(options: PageOptions = {}): Promise<Page> {
    type RawPage = Omit<Page, "messages"> & { messages: RawTimelineMessage[] };
    const { limit, before, after, local, values, thread } = options;
    const query = { limit, before, after, local, values, thread };
    const path = withQuery(`${this.#path}/messages`, query);
    const page = await this.#transport.request<RawPage>("GET", path);
    return { ...page, messages: page.messages.map(timelineMessage) };
  }

  /** This node's messages and values that no archive had when it lost write access, oldest first. */
  async undelivered(): Promise<Entry[]> {
    return (await this.#transport.request<Undelivered>("GET", `${this.#path}/undelivered`)).entries;
  }

  /** Erases the content of `undelivered` on this node, and resolves with their number. */
  async discardUndelivered(): Promise<number> {
    const path = `${this.#path}/undelivered`;
    const { entries } = await this.#writes.change<Undelivered>(this.id, { method: "DELETE", path });
    return entries.length;
  }

  /** Sends to the members that are online, and stores nothing. Returns whether it was sent. */
  async sendEphemeral(content: Content): Promise<boolean> {
    const path = `${this.#path}/ephemeral`;
    return (await this.#transport.request<{ sent: boolean }>("POST", path, encode(content))).sent;
  }

  /** Yields the ephemeral items that arrive from now on. Some may be lost. */
  async *ephemeral(
    options: StreamOptions = {},
  ): AsyncGenerator<EphemeralMessage | Disconnected, void> {
    const path = (): string => `${this.#path}/ephemeral`;
    for await (const message of reconnecting<RawEphemeral>(this.#transport, path, options.signal)) {
      if (message.type === "ephemeral") {
        yield { type: "ephemeral", ...decode([message.item]) };
      } else {
        yield message;
      }
    }
  }

  /** Yields the state, then every entry and sync event, in order of arrival. */
  follow(options: FollowOptions = {}): AsyncGenerator<Message | Disconnected, void> {
    return followTopic(this.#transport, this.id, options);
  }

  /** Whether the history is `complete` right now. If not, `text` says why. */
  async status(): Promise<Status> {
    return (await this.info()).status;
  }

  /** Everything that the node knows about the topic, such as its `owner` and `may_write`. */
  info(): Promise<Topic> {
    return this.#transport.request("GET", this.#path);
  }

  /** The ticket with which others join. Whoever has it can read the topic for good. */
  ticket(): Promise<string> {
    return ticket(this.#transport, this.#path);
  }

  /** As the owner, gives a node a role in this topic. `text` says what has happened. */
  async grant(node: string, options: GrantOptions): Promise<{ text: string }> {
    return this.#writes.change(this.id, grant(this.#path, node, options));
  }

  /** As the owner, ends a grant. `text` says what that does and does not prevent. */
  async revoke(node: string, options: RevokeOptions = {}): Promise<{ text: string }> {
    return this.#writes.change(this.id, revoke(this.#path, node, options));
  }

  /** Leaves the topic, and deletes this node's copy of it, except `leftovers`. */
  async leave(options: LeaveOptions = {}): Promise<void> {
    await this.#writes.change(this.id, leave(this.#path, options));
  }

  #entryPath(hash: string): string {
    return `${this.#path}/entries/${escapeValue(hash)}`;
  }
}

export async function publish(
  writes: WriteQueue,
  topic: string,
  contents: Content[],
  { force = false, key, replyTo }: PublishOptions,
): Promise<string[]> {
  const entries = contents.map(encode);
  // A null from JavaScript would reach the node as no key, and a retry would then write twice.
  const ownKey = key === undefined || key === null ? undefined : wellFormed(key);
  return writes.publish(topic, { entries, force, key: ownKey, replyTo: replyTo ?? undefined });
}
