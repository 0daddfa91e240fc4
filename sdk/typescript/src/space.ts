import type { Roster, SetAside, Space, SpaceMessage, SpaceStatus, Topic, Unread } from "./api.js";
import { hasStatus, OsierError } from "./error.js";
import {
  type Disconnected,
  type FollowOptions,
  followSpace,
  type StreamOptions,
} from "./follow.js";
import { Handle } from "./handle.js";
import { refuseMistyped } from "./known.js";
import {
  type GrantOptions,
  grant,
  type LeaveOptions,
  leave,
  revoke,
  ticket,
} from "./membership.js";
import type { WriteQueue } from "./queue.js";
import {
  type Fields,
  followRoster,
  type InviteOptions,
  post,
  type RecoveryOptions,
  type RemoveOptions,
  type RosterMessage,
  recovery,
  requireAccess,
  type SettleOptions,
} from "./roster.js";
import { sleep } from "./sleep.js";
import { detailsOf } from "./status.js";
import { wellFormed, withoutLineEnd } from "./text.js";
import { type CreateTopicOptions, TopicHandle, type UnreadOptions } from "./topic.js";
import { escapeValue, spacePath, type Transport, topicPath } from "./transport.js";
import { UnreadCounts } from "./unread.js";
import { type Change, send } from "./write.js";

/** The pause between two looks at a space that is being joined. */
const POLL_MS = 25;

/** A join gives up after failing for this long. A new ticket can still revive an old failure. */
const FAILURE_GRACE_MS = 3000;

/** The node joins the listed topics by itself. If it has not after this time, calls on them fail. */
const JOIN_WAIT_MS = 10_000;

export interface CreateSpaceTopicOptions extends CreateTopicOptions {
  /** In a closed space: only these members and this one get the topic. */
  readers?: readonly string[];
}

export interface RemoveTopicOptions {
  /** As the owner of a closed space: every node deletes the topic, which may be removed already. */
  deleteHistory?: boolean;
}

/**
 * A space that the node has joined: a list of topics with common grants, or with a roster if it is
 * closed. A change of the roster needs the space's server, and resolves with the new roster.
 */
export class SpaceHandle extends Handle {
  readonly id: string;
  readonly name: string;
  readonly #transport: Transport;
  readonly #writes: WriteQueue;
  readonly #path: string;
  readonly #isClosedSpace: boolean;
  #me: string | undefined;
  #topics = new Map<string, TopicHandle>();
  /** The version of the list in `#topics`. A reply that is late must not bring back an older one. */
  #version = 0;

  private constructor(transport: Transport, writes: WriteQueue, { id, name, closed }: Space) {
    super();
    this.id = id;
    this.name = name;
    this.#transport = transport;
    this.#writes = writes;
    this.#path = spacePath(id);
    this.#isClosedSpace = closed ?? false;
  }

  /** @internal */
  static async open(transport: Transport, writes: WriteQueue, space: Space): Promise<SpaceHandle> {
    const handle = new SpaceHandle(transport, writes, space);
    await handle.#adopt(space);
    // The space is created or joined by now, so that call must not fail.
    if (space.closed) await handle.roster().catch(() => {});
    return handle;
  }

  /** In a closed space: the member whose device this node is, or was. Throws if there is none. */
  get me(): string {
    if (this.#me !== undefined) return this.#me;
    const error = `this node is not known as a member of the space ${JSON.stringify(this.name)}`;
    throw new OsierError(error, "only a closed space has members; roster() says more", 404);
  }

  /** The listed topics, by name. `status`, both streams and changes bring the list up to date. */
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

  /** As the owner or an admin, creates a topic and lists it. Its readers then join it. */
  async createTopic(name: string, options: CreateSpaceTopicOptions = {}): Promise<TopicHandle> {
    refuseMistyped(options, { writing: true, readers: true });
    const { writing, readers } = options;
    const topic = await this.#post<Topic>("topics", { name, writing, readers });
    // The topic exists, so the call must not fail if the node is lost now. The list then lags.
    await this.status().catch(() => {});
    return new TopicHandle(this.#transport, this.#writes, topic);
  }

  /** As the owner or an admin, takes a topic off the list. By default, nodes keep what they have. */
  async removeTopic(topic: string, options: RemoveTopicOptions = {}): Promise<void> {
    refuseMistyped(options, { deleteHistory: true });
    const query = options.deleteHistory ? "?delete_history=true" : "";
    const path = `${this.#path}/topics/${escapeValue(topic)}${query}`;
    await this.#writes.change(this.id, { method: "DELETE", path });
    // The topic is removed, so the call must not fail if the node is lost now. The list then lags.
    await this.status().catch(() => {});
  }

  /** Whether the list and all of its topics are `complete` right now. If not, `text` says why. */
  async status(): Promise<Space> {
    const known = this.#version;
    const space = await this.#transport.request<Space>("GET", this.#path);
    // This reply is not late, so a lower version means that changes were lost with a server.
    if (this.#version === known && this.#mayHaveLostChanges(space)) this.#version = 0;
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
      if (message.type === "state") {
        this.#setList(message);
        if (this.#mayHaveLostChanges(message)) await this.status().catch(() => {});
      }
      yield message;
    }
  }

  /**
   * Counts the unread messages of all topics, without downloading them. `marks` has a timeline's
   * `read_mark` by topic id. A topic without one is counted from what `markRead` has saved.
   */
  async unread(
    marks: Record<string, string> = {},
    { limit }: UnreadOptions = {},
  ): Promise<Unread[]> {
    const path = `${this.#path}/unread`;
    type Counted = { topics: Unread[] };
    // Unlike other requests of its method it changes nothing, so a lost reply leaves no doubt.
    const change: Change = { method: "POST", path, body: { marks, limit }, isRepeatable: true };
    return (await send<Counted>(this.#transport, change)).topics;
  }

  /** Opens a live view on those counts, from what `markRead` has saved. */
  unreadCounts(options: UnreadOptions = {}): UnreadCounts {
    return new UnreadCounts(this.#transport, this.id, options);
  }

  /** The ticket with which others join. It opens all topics for good, unless the space is closed. */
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

  /** Leaves the space and its topics, and deletes this node's copy of them, except `leftovers`. */
  async leave(options: LeaveOptions = {}): Promise<void> {
    await this.#writes.change(this.id, leave(this.#path, options));
  }

  /** The members, invites, topics and archives of a closed space, as far as this node knows. */
  async roster(): Promise<Roster> {
    const roster = await this.#transport.request<Roster>("GET", `${this.#path}/roster`);
    this.#me = roster.me ?? this.#me;
    return roster;
  }

  /** Yields the whole roster, at first and after each change, and resumes if the node restarts. */
  async *followRoster({
    signal,
  }: StreamOptions = {}): AsyncGenerator<RosterMessage | Disconnected, void> {
    let known: string | undefined;
    for await (const message of followRoster(this.#transport, this.#path, signal)) {
      if (message.type === "roster" && JSON.stringify(message.topics) !== known) {
        known = JSON.stringify(message.topics);
        // If the node is lost now, the stream says so. The list then lags.
        await this.status().catch(() => {});
      }
      yield message;
    }
  }

  /** As an admin, makes a secret link with which people join as new members. */
  async invite(options: InviteOptions = {}): Promise<string> {
    refuseMistyped(options, { uses: true, expiresIn: true });
    return this.#link({ kind: "invite", uses: options.uses, expires_in: options.expiresIn });
  }

  /** As an admin, ends an invite, given as its link or its `key`. Those who have used it stay. */
  closeInvite(invite: string): Promise<Roster> {
    return this.#change({ action: "close_invite", invite });
  }

  /** A secret link that adds one device to this member, within ten minutes. */
  deviceLink(): Promise<string> {
    return this.#link({ kind: "device" });
  }

  /** Removes one of this member's other devices. */
  removeDevice(device: string): Promise<Roster> {
    return this.#change({ action: "remove_device", node: device });
  }

  /** Removes this member's devices, except this node and those listed. */
  keepDevices(devices: readonly string[]): Promise<Roster> {
    return this.#change({ action: "keep_devices", devices });
  }

  /**
   * Passes this member's recovery link to `save`, and erases it from the node once that has
   * succeeded. Resolves with false, without calling `save`, if this node does not have the link.
   */
  async saveRecoveryLink(save: (link: string) => unknown): Promise<boolean> {
    const path = `${this.#path}/recovery-link`;
    let link: string;
    try {
      ({ link } = await this.#transport.request<{ link: string }>("GET", path));
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      // A space that this node has left gives 404 too, and that is an error.
      await this.roster();
      return false;
    }
    await save(link);
    await this.#writes.change(this.id, { method: "DELETE", path, isRepeatable: true });
    return true;
  }

  /** Ends this member's recovery link. The node keeps the new one until `saveRecoveryLink`. */
  async replaceRecoveryLink(recoveryLink: string): Promise<void> {
    await this.#link({ kind: "recovery", recovery_link: recoveryLink });
  }

  /** As the owner, appoints an admin, or undoes that. */
  setRole(member: string, role: "admin" | "member"): Promise<Roster> {
    return this.#change({ action: "set_role", member, role });
  }

  /** As an admin, removes a member with all its devices, and closes all invites. */
  async remove(member: string, options: RemoveOptions = {}): Promise<Roster> {
    refuseMistyped(options, { keepInvites: true, retract: true });
    // Left out unless it is set, because a node of an earlier release refuses a field that it lacks.
    const fields = { keep_invites: options.keepInvites, retract: options.retract || undefined };
    return this.#change({ action: "remove_member", member, ...fields });
  }

  /** Ends this membership, on all its devices. Unlike `leave`, it deletes no history. */
  quit(): Promise<Roster> {
    return this.#change({ action: "quit" });
  }

  /** As an admin who reads a private topic, gives it to a member, with its whole history. */
  addReader(topic: string, member: string): Promise<Roster> {
    return this.#change({ action: "add_reader", topic, member });
  }

  /** Undoes `addReader`. The member keeps what it has. */
  removeReader(topic: string, member: string): Promise<Roster> {
    return this.#change({ action: "remove_reader", topic, member });
  }

  /** As an admin, renames a topic. Its id stays, and its earlier handles keep working. */
  renameTopic(topic: string, name: string): Promise<Roster> {
    return this.#change({ action: "rename_topic", topic, name });
  }

  /** As the owner, has the node that issued a token keep a copy. It can read every topic. */
  addArchive(server: string): Promise<Roster> {
    return this.#change({ action: "add_archive", server });
  }

  /** Undoes `addArchive`. That node keeps what it has. */
  removeArchive(node: string): Promise<Roster> {
    return this.#change({ action: "remove_archive", node });
  }

  /**
   * As the owner, moves the space to the node that issued a token. Both servers must run. It needs
   * the recovery link, unless this node still has that.
   */
  async move(server: string, options: RecoveryOptions = {}): Promise<Roster> {
    return this.#change({ action: "move", server, ...recovery(options) });
  }

  /** Makes another member the owner, for good. It needs the recovery link as `move` does. */
  async handOver(member: string, options: RecoveryOptions = {}): Promise<Roster> {
    return this.#change({ action: "hand_over", member, ...recovery(options) });
  }

  /**
   * Goes on without the roster's `lost` changes: on this node, or with the link on all. A device
   * whose removal was lost gets the topics again, so repeat that removal first. The link also lifts
   * all that is `suspended`.
   */
  async acceptLosses(options: RecoveryOptions = {}): Promise<Roster> {
    return this.#change({ action: "accept_losses", ...recovery(options) });
  }

  /**
   * As the owner, gives a space of release 0.3.0 the present rules. Nodes of that release then get
   * nothing of it. With the recovery link, given or still here, they also stop serving each other.
   */
  async upgrade(options: RecoveryOptions = {}): Promise<Roster> {
    return this.#change({ action: "upgrade", ...recovery(options) });
  }

  /** As an admin, decides about one of the roster's `set_aside`. Fails if its number has changed. */
  async settle({ topic, device, entries }: SetAside, options: SettleOptions): Promise<Roster> {
    refuseMistyped(options, { take: true });
    const action = options.take ? "take_set_aside" : "dismiss_set_aside";
    return this.#change({ action, topic, node: device, entries });
  }

  /** As the owner, ends `lost_before` for all members. What turns up later is still taken. */
  dismissLoss(): Promise<Roster> {
    return this.#change({ action: "dismiss_loss" });
  }

  async #change(fields: Fields): Promise<Roster> {
    const roster = await this.#post<Roster>("roster", fields);
    // The change is made, so the call must not fail if the node is lost now. The list then lags.
    await this.status().catch(() => {});
    return roster;
  }

  async #link(fields: Fields): Promise<string> {
    return (await this.#post<{ link: string }>("links", fields)).link;
  }

  #post<T>(route: string, fields: Fields): Promise<T> {
    return this.#writes.change(this.id, post(`${this.#path}/${route}`, fields));
  }

  /** Only the version of a closed space can fall. */
  #mayHaveLostChanges({ version }: SpaceStatus): boolean {
    return this.#isClosedSpace && version !== null && version < this.#version;
  }

  /** Takes over the list, once the node has joined the topics that are new in it. */
  async #adopt(status: SpaceStatus): Promise<void> {
    // A node that sends a `code` joins a closed topic as soon as a call names it.
    const awaited = this.#isClosedSpace && status.code ? [] : status.topics;
    const deadline = Date.now() + JOIN_WAIT_MS;
    for (const { id } of awaited) {
      if (this.#topics.has(id)) continue;
      while (Date.now() < deadline && !(await isJoined(this.#transport, id))) await sleep(POLL_MS);
    }
    this.#setList(status);
  }

  #setList({ version, topics }: SpaceStatus): void {
    if (version === null || version < this.#version) return;
    const handles = new Map<string, TopicHandle>();
    for (const topic of topics) {
      const known = this.#topics.get(topic.id);
      // A topic of a closed space can be renamed.
      const isCurrent = known?.name === topic.name;
      handles.set(
        topic.id,
        isCurrent ? known : new TopicHandle(this.#transport, this.#writes, topic),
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
  let checkedText: string | undefined;
  for (;;) {
    // A roster can be large, and what matters here also changes the space's details.
    if (space.closed && space.control === "pending" && detailsOf(space) !== checkedText) {
      checkedText = detailsOf(space);
      const roster = await transport.request<Roster>("GET", `${spacePath(space.id)}/roster`);
      requireAccess(space.name, roster);
      if (roster.halt) return space;
    }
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
  const reason = detailsOf(status.complete ? space : status);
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
