import type { Space, SpaceMessage, SpaceStatus, Topic, Unread } from "./api.js";
import { hasStatus, OsierError } from "./error.js";
import { type Disconnected, type FollowOptions, followSpace } from "./follow.js";
import { Handle } from "./handle.js";
import {
  type GrantOptions,
  grant,
  type LeaveOptions,
  leave,
  revoke,
  ticket,
} from "./membership.js";
import type { WriteQueue } from "./queue.js";
import { sleep } from "./sleep.js";
import { wellFormed, withoutLineEnd } from "./text.js";
import { type CreateTopicOptions, TopicHandle, type UnreadOptions } from "./topic.js";
import { spacePath, type Transport, topicPath } from "./transport.js";
import { type Change, send } from "./write.js";

/** The pause between two looks at a space that is being joined. */
const POLL_MS = 25;

/** A join gives up after failing for this long. A new ticket can still revive an old failure. */
const FAILURE_GRACE_MS = 3000;

/** The node joins the listed topics by itself. If it has not after this time, calls on them fail. */
const JOIN_WAIT_MS = 10_000;

/** A space that the node has joined: a list of topics with common grants. */
export class SpaceHandle extends Handle {
  readonly id: string;
  readonly name: string;
  readonly #transport: Transport;
  readonly #writes: WriteQueue;
  readonly #path: string;
  #topics = new Map<string, TopicHandle>();
  /** The version of the list in `#topics`. A reply that is late must not bring back an older one. */
  #version = 0;

  private constructor(transport: Transport, writes: WriteQueue, { id, name }: Space) {
    super();
    this.id = id;
    this.name = name;
    this.#transport = transport;
    this.#writes = writes;
    this.#path = spacePath(id);
  }

  /** @internal */
  static async open(transport: Transport, writes: WriteQueue, space: Space): Promise<SpaceHandle> {
    const handle = new SpaceHandle(transport, writes, space);
    await handle.#adopt(space);
    return handle;
  }

  /** The listed topics, by name. `status`, `follow` and `createTopic` bring the list up to date. */
  topics(): TopicHandle[] {
    return [...this.#topics.values()].sort((one, other) => one.name.localeCompare(other.name));
  }

  /** One of `topics()`, by its name or id. */
  topic(name: string): TopicHandle {
    const topics = this.topics();
    const wanted = wellFormed(withoutLineEnd(name));
    const [found, second] = topics.filter((topic) => topic.name === wanted || topic.id === wanted);
    if (found && !second) return found;
    const space = `the space ${JSON.stringify(this.name)}`;
    if (second) {
      const error = `${space} lists several topics named ${JSON.stringify(name)}`;
      throw new OsierError(error, "pass the id of one", 400);
    }
    const names = topics.map((topic) => JSON.stringify(topic.name)).join(", ") || "none";
    const hint = `it lists ${names}; if the topic is new, await status() first`;
    throw new OsierError(`${space} lists no topic ${JSON.stringify(name)}`, hint, 404);
  }

  /** As the owner, creates a topic and lists it. Every member then joins it. */
  async createTopic(name: string, { writing }: CreateTopicOptions = {}): Promise<TopicHandle> {
    const path = `${this.#path}/topics`;
    const body = { name: wellFormed(name), writing };
    const topic = await this.#writes.change<Topic>(this.id, { method: "POST", path, body });
    // The topic exists, so the call must not fail if the node is lost now. The list then lags.
    await this.status().catch(() => {});
    return new TopicHandle(this.#transport, this.#writes, topic);
  }

  /** Whether the list and all of its topics are `complete` right now. If not, `text` says why. */
  async status(): Promise<Space> {
    const space = await this.#transport.request<Space>("GET", this.#path);
    await this.#adopt(space);
    return space;
  }

  /**
   * Yields the `state`, then its changes, and each `entry`, `retracted` and `gap` in any of the
   * topics. It begins now, unless `after` says otherwise, and resumes if the node restarts.
   */
  async *follow(options: FollowOptions = {}): AsyncGenerator<SpaceMessage | Disconnected, void> {
    for await (const message of followSpace(this.#transport, this.id, options)) {
      // The stream sends a state only after it has joined the topics in it.
      if (message.type === "state") this.#setList(message);
      yield message;
    }
  }

  /**
   * Counts the unread messages of all topics, without downloading them. `marks` has a timeline's
   * `read_mark` by topic id. A topic without one is counted from its start.
   */
  async unread(marks: Record<string, string>, { limit }: UnreadOptions = {}): Promise<Unread[]> {
    const path = `${this.#path}/unread`;
    type Counted = { topics: Unread[] };
    // Unlike other requests of its method it changes nothing, so a lost reply leaves no doubt.
    const change: Change = { method: "POST", path, body: { marks, limit }, isRepeatable: true };
    return (await send<Counted>(this.#transport, change)).topics;
  }

  /** The ticket with which others join. Whoever has it can read all topics for good. */
  ticket(): Promise<string> {
    return ticket(this.#transport, this.#path);
  }

  /** As the owner, gives a node a role in all topics, including later ones. */
  async grant(node: string, options: GrantOptions): Promise<{ text: string }> {
    return this.#writes.change(this.id, grant(this.#path, node, options));
  }

  /** As the owner, ends a grant. `text` says what that does and does not prevent. */
  async revoke(node: string): Promise<{ text: string }> {
    return this.#writes.change(this.id, revoke(this.#path, node, {}));
  }

  /** Leaves the space and its topics, and deletes this node's copy of them. */
  async leave(options: LeaveOptions = {}): Promise<void> {
    await this.#writes.change(this.id, leave(this.#path, options));
  }

  /** Takes over the list, once the node has joined the topics that are new in it. */
  async #adopt(status: SpaceStatus): Promise<void> {
    const deadline = Date.now() + JOIN_WAIT_MS;
    for (const { id } of status.topics) {
      if (this.#topics.has(id)) continue;
      while (Date.now() < deadline && !(await isJoined(this.#transport, id))) await sleep(POLL_MS);
    }
    this.#setList(status);
  }

  #setList({ version, topics }: SpaceStatus): void {
    if (version === null || version < this.#version) return;
    const handles = new Map<string, TopicHandle>();
    for (const topic of topics) {
      handles.set(
        topic.id,
        this.#topics.get(topic.id) ?? new TopicHandle(this.#transport, this.#writes, topic),
      );
    }
    this.#topics = handles;
    this.#version = version;
  }
}

/** Waits until the list of a space's topics is up to date, or the node has failed to sync it. */
export async function awaitList(
  transport: Transport,
  joined: Space,
  signal?: AbortSignal,
): Promise<Space> {
  let space = joined;
  let failedAt: number | undefined;
  for (;;) {
    // The list is a history too, so the first version to arrive need not be the last.
    if (space.control === "pending") {
      failedAt = undefined;
    } else if (space.version !== null) {
      return space;
    } else {
      failedAt ??= Date.now();
      if (Date.now() - failedAt > FAILURE_GRACE_MS) {
        if (!(await isReceiving(transport, space))) throw await noList(transport, space);
        failedAt = undefined;
      }
    }
    await sleep(POLL_MS, signal);
    signal?.throwIfAborted();
    space = await transport.request<Space>("GET", spacePath(space.id));
  }
}

/** A topic stays failed until the sync that mends it has ended. */
async function isReceiving(transport: Transport, space: Space): Promise<boolean> {
  const { providers } = await transport.request<Topic>("GET", topicPath(space.id));
  return providers.some((it) => it.trusted && it.connected && it.outcome === "streaming");
}

async function noList(transport: Transport, space: Space): Promise<OsierError> {
  // The topic that holds the list knows which provider has failed, and why.
  const { status } = await transport.request<Topic>("GET", topicPath(space.id));
  const reason = status.complete ? space.text : status.text;
  const error = `cannot get the topics of the space ${JSON.stringify(space.name)}: ${reason}`;
  const advice = "The node keeps trying, so call joinSpace again later.";
  return new OsierError(`${error} ${advice}`, undefined, undefined, "no_list");
}

async function isJoined(transport: Transport, topic: string): Promise<boolean> {
  try {
    await transport.request("GET", topicPath(topic));
    return true;
  } catch (error) {
    if (hasStatus(error, 404)) return false;
    throw error;
  }
}
