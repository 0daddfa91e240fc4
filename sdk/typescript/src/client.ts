import type {
  IssuedToken,
  JoinRole,
  Leftover,
  LinkPreview,
  Message,
  Space,
  Status,
  Topic,
} from "./api.js";
import type { Content } from "./content.js";
import { type Disconnected, type FollowOptions, followTopic } from "./follow.js";
import { Handle } from "./handle.js";
import { type Known, refuseMistyped } from "./known.js";
import { NODE_LANE, WriteQueue } from "./queue.js";
import { post, type ServerTokenOptions } from "./roster.js";
import { awaitList, SpaceHandle } from "./space.js";
import { wellFormed } from "./text.js";
import {
  type CreateTopicOptions,
  PUBLISH_OPTIONS,
  type PublishOptions,
  publish,
  TopicHandle,
} from "./topic.js";
import { escapeValue, spacePath, type Transport, topicPath } from "./transport.js";
import { send } from "./write.js";

export interface CreateSpaceOptions {
  /** Only invited members get its topics. Its archives can read them all. */
  closed?: boolean;
  /** With `closed`: a token of the node that is to be its server. By default, this node is. */
  server?: string;
}

export interface JoinOptions {
  /**
   * What this node keeps. By default it keeps its role. In what is new to it, it is a `peer`, or in
   * a browser `light`.
   */
  role?: JoinRole;
  /** Uses the iroh relays that the ticket names, also after a restart. A browser always does. */
  useRelay?: boolean;
}

export interface JoinSpaceOptions extends JoinOptions {
  /** Ends the wait for the list of topics. The space stays joined. */
  signal?: AbortSignal;
  /** With a link to a closed space that has moved: the space's present ticket. */
  addressesOf?: string;
  /** On a removed device that no thief has had: its return may erase what it has retracted of its member's other devices. */
  keepRetractions?: boolean;
}

const JOIN_OPTIONS: Known<JoinOptions> = { role: true, useRelay: true };

/** The calls on a node, however it is reached. Topics and spaces go by name, id or id prefix. */
export class Client extends Handle {
  readonly #transport: Transport;
  readonly #writes: WriteQueue;

  constructor(transport: Transport) {
    super();
    this.#transport = transport;
    this.#writes = new WriteQueue(transport);
  }

  /** Creates a topic that this node owns. */
  async createTopic(name: string, options: CreateTopicOptions = {}): Promise<TopicHandle> {
    refuseMistyped(options, { writing: true });
    const { writing } = options;
    const topic = await this.#create<Topic>("/v1/topics", { name: wellFormed(name), writing });
    return new TopicHandle(this.#transport, this.#writes, topic);
  }

  /** Joins a topic, and resolves without waiting for its history. Joining again does no harm. */
  async joinTopic(ticket: string, options: JoinOptions = {}): Promise<TopicHandle> {
    refuseMistyped(options, JOIN_OPTIONS);
    const body = joining(ticket, options);
    const topic = await this.#transport.request<Topic>("POST", "/v1/topics", body);
    return new TopicHandle(this.#transport, this.#writes, topic);
  }

  /** A topic that the node already has. */
  async topic(name: string): Promise<TopicHandle> {
    const topic = await this.#transport.request<Topic>("GET", topicPath(name));
    return new TopicHandle(this.#transport, this.#writes, topic);
  }

  /** All of the node's topics, each with its sync state. */
  async topics(): Promise<Topic[]> {
    return (await this.#transport.request<{ topics: Topic[] }>("GET", "/v1/topics")).topics;
  }

  /** Creates an empty space that this node owns. */
  async createSpace(name: string, options: CreateSpaceOptions = {}): Promise<SpaceHandle> {
    refuseMistyped(options, { closed: true, server: true });
    const { closed, server } = options;
    // Left out unless it is set, because a node of an earlier release refuses a field that it lacks.
    const change = post("/v1/spaces", { name, closed: closed || undefined, server });
    const space = await this.#writes.change<Space>(NODE_LANE, change);
    return SpaceHandle.open(this.#transport, this.#writes, space);
  }

  /**
   * Joins a space and all its topics, and resolves once their list is here. If the list cannot be
   * synced, one from an earlier run is used. Without one, the error has the code `"no_list"`.
   * A closed space takes an invite, a device link or a recovery link in place of the ticket.
   */
  async joinSpace(ticket: string, options: JoinSpaceOptions = {}): Promise<SpaceHandle> {
    refuseMistyped(options, {
      ...JOIN_OPTIONS,
      signal: true,
      addressesOf: true,
      keepRetractions: true,
    });
    const present = options.addressesOf && wellFormed(options.addressesOf);
    const keeps = options.keepRetractions || undefined;
    const body = { ...joining(ticket, options), addresses_of: present, keep_retractions: keeps };
    const joined = await this.#transport.request<Space>("POST", "/v1/spaces", body);
    const listed = await awaitList(this.#transport, joined, options.signal);
    return SpaceHandle.open(this.#transport, this.#writes, listed);
  }

  /** Says what a link of a closed space would do, without using it and without the network. */
  previewLink(link: string): Promise<LinkPreview> {
    // Unlike other requests of its method it changes nothing, so a lost reply leaves no doubt.
    return send(this.#transport, { ...post("/v1/link-preview", { link }), isRepeatable: true });
  }

  /** A space that the node already has, with the list that it has. It waits for no other node. */
  async space(name: string): Promise<SpaceHandle> {
    const space = await this.#transport.request<Space>("GET", spacePath(name));
    return SpaceHandle.open(this.#transport, this.#writes, space);
  }

  /** All of the node's spaces, each with its sync state. */
  async spaces(): Promise<Space[]> {
    return (await this.#transport.request<{ spaces: Space[] }>("GET", "/v1/spaces")).spaces;
  }

  /** What leaving has kept, because it may exist nowhere else. Joining again puts it back. */
  async leftovers(): Promise<Leftover[]> {
    type Listed = { leftovers: Leftover[] };
    return (await this.#transport.request<Listed>("GET", "/v1/leftovers")).leftovers;
  }

  /** Deletes one of `leftovers` for good, by its whole id. */
  async discardLeftover(id: string): Promise<void> {
    const path = `/v1/leftovers/${escapeValue(id)}`;
    await this.#writes.change(NODE_LANE, { method: "DELETE", path });
  }

  /** A secret with which somebody can put closed spaces on this node. */
  async serverToken(options: ServerTokenOptions = {}): Promise<string> {
    refuseMistyped(options, { spaces: true, expiresIn: true, bytesMax: true });
    const { spaces, expiresIn, bytesMax } = options;
    const change = post("/v1/server-tokens", {
      spaces,
      expires_in: expiresIn,
      bytes_max: bytesMax,
    });
    return (await this.#writes.change<{ token: string }>(NODE_LANE, change)).token;
  }

  /** The tokens that this node has issued, each with its `id`, its spaces and their size. */
  async serverTokens(): Promise<IssuedToken[]> {
    type Listed = { tokens: IssuedToken[] };
    return (await this.#transport.request<Listed>("GET", "/v1/server-tokens")).tokens;
  }

  /** Limits the bytes that a token's spaces take together. Null lifts the limit. */
  async limitServerToken(id: string, bytesMax: number | null): Promise<IssuedToken> {
    const path = `/v1/server-tokens/${escapeValue(id)}`;
    return this.#writes.change(NODE_LANE, { method: "PUT", path, body: { bytes_max: bytesMax } });
  }

  /** Takes no further space with a token. Those that it has brought stay. */
  async withdrawServerToken(id: string): Promise<IssuedToken> {
    const path = `/v1/server-tokens/${escapeValue(id)}`;
    return this.#writes.change(NODE_LANE, { method: "DELETE", path, isRepeatable: true });
  }

  /**
   * With the owner's recovery link and a token, gives a closed space a new server without the old
   * one. What no node in reach has is declared lost. If the old one runs, use the space's `move`.
   */
  async replaceServer(recoveryLink: string, server: string): Promise<SpaceHandle> {
    const change = post("/v1/replace-server", { recovery_link: recoveryLink, server });
    const space = await this.#writes.change<Space>(NODE_LANE, change);
    return SpaceHandle.open(this.#transport, this.#writes, space);
  }

  /** Whether the history is `complete` right now. If not, `text` says why. */
  async status(topic: string): Promise<Status> {
    return (await this.#transport.request<Topic>("GET", topicPath(topic))).status;
  }

  /** Appends all entries or none, and returns their hashes once they are durable. */
  publish(topic: string, ...args: [...Content[], PublishOptions]): Promise<string[]>;
  publish(topic: string, ...entries: Content[]): Promise<string[]>;
  publish(topic: string, ...args: (Content | PublishOptions)[]): Promise<string[]> {
    const last = args.at(-1);
    if (isOptions(last)) return publish(this.#writes, topic, args.slice(0, -1) as Content[], last);
    return publish(this.#writes, topic, args as Content[], {});
  }

  /**
   * Yields the state, then entries and sync events, and resumes if the node restarts. If it has
   * been restored, this throws an error with the code `"start_over"`.
   */
  follow(topic: string, options: FollowOptions = {}): AsyncGenerator<Message | Disconnected, void> {
    return followTopic(this.#transport, topic, options);
  }

  /** Finishes the writes, and ends all timelines and streams. Later calls fail as `"closed"`. */
  async close(): Promise<void> {
    const drained = this.#writes.close();
    // Without writes, the streams end before this call returns.
    if (!this.#writes.isEmpty) await drained;
    this.#transport.close();
  }

  #create<T>(path: string, body: object): Promise<T> {
    return this.#writes.change(NODE_LANE, { method: "POST", path, body });
  }
}

function joining(ticket: string, { role, useRelay }: JoinOptions): object {
  // Left out unless it is set, because a node of an earlier release refuses a field that it lacks.
  return { ticket: wellFormed(ticket), role, use_relay: useRelay || undefined };
}

/** Any other object stays an entry, so that a mistaken one fails instead of being left out. */
function isOptions(value: unknown): value is PublishOptions {
  if (Object.prototype.toString.call(value) !== "[object Object]") return false;
  return Object.keys(value as object).every((key) => Object.hasOwn(PUBLISH_OPTIONS, key));
}
