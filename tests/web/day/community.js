// The nodes of the day, what their users do, and the oracle's look at all of them.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../support/wait.js";
import { BrowserMember, NativeMember } from "./member.js";
import { NostrClient } from "./nostr.js";
import { Oracle } from "./oracle.js";
import { Server, storedPage } from "./server.js";

const CHANNELS = ["general", "random"];

/** An archive's newest messages, which are those that members change. */
const RECENT = 150;

/** The most that one page holds. */
const WHOLE = 9999;

/** After a mishap, all nodes must be proven again within this time, without a person's help. */
const SETTLE_MS = 150_000;

export class Community {
  oracle = new Oracle();
  nostr = new NostrClient();
  /** @type {Server[]} The first is the space's server. */
  servers = [];
  /** @type {(NativeMember | BrowserMember)[]} Also those that were removed, and still run. */
  members = [];
  /** @type {Map<string, string>} Each channel's topic id. */
  topics = new Map();
  /** @type {Map<string, number>} */
  #turns = new Map();

  /** @param {() => number} random */
  constructor(random) {
    this.random = random;
  }

  /**
   * @template T
   * @param {T[]} items
   * @returns {T}
   */
  pick(items) {
    return items[Math.floor(this.random() * items.length)];
  }

  async found() {
    this.servers = [await Server.create("server"), await Server.create("second archive")];
    const [server, second] = this.servers;
    await server.start();
    // The Nostr relay runs on both, in a topic beside the space.
    const lobby = await server.node.topic("lobby");
    await second.command("topic", "join", await lobby.ticket(), "--role", "archive");
    await second.start();
    await lobby.grant(second.id, { role: "archive" });

    this.owner = await new NativeMember("owner").start("127.0.0.1:0");
    this.members.push(this.owner);
    const token = await server.node.serverToken();
    this.space = await this.owner.node.createSpace("club", { closed: true, server: token });
    await this.space.saveRecoveryLink((link) => {
      this.recoveryLink = link;
    });
    await this.space.addArchive(await second.node.serverToken());
    for (const name of CHANNELS) this.topics.set(name, (await this.space.createTopic(name)).id);
    await this.admit(this.owner, "peer");
    this.bot = await this.admit(await new NativeMember("bot").start("127.0.0.1:0"), "peer");
    // No other node has IPv6, so it reaches them only through the relays.
    this.laptop = await this.admit(await new NativeMember("laptop").start("[::1]:0"), "light");
    this.browser = await this.admit(await new BrowserMember("browser").start(), "light");
  }

  /**
   * @template {NativeMember | BrowserMember} M
   * @param {M} member
   * @param {string} role
   * @param {string} [link] By default, a new invite.
   * @returns {Promise<M>}
   */
  async admit(member, role, link) {
    if (!this.members.includes(member)) this.members.push(member);
    Object.assign(member, await member.call("join", link ?? (await this.space.invite()), role));
    await member.show(this.pick(CHANNELS));
    member.isUp = true;
    return member;
  }

  get #present() {
    return this.members.filter((member) => member.isUp && !this.oracle.removed.has(member.id));
  }

  /** One member writes, edits, retracts or looks at another channel. */
  async act(member = this.pick(this.#present)) {
    const { channel } = member;
    const { messages } = await member.call("screen");
    const own = messages.slice(-30).filter(({ hash, author }) => {
      return author === member.id && this.oracle.written.get(hash)?.isRetracted === false;
    });
    const target = this.pick(own);
    const written = this.oracle.written.get(target?.hash);
    const choice = this.random();
    if (choice < 0.05) {
      await member.show(this.pick(CHANNELS));
    } else if (choice < 0.15 && target) {
      written.isRetracted = true;
      await member.call("retract", channel, target.hash);
    } else if (choice < 0.35 && target) {
      written.edits += 1;
      await member.call("edit", channel, target.mark, written.edits);
    } else {
      const text = `${member.name} ${this.oracle.written.size}`;
      const message = { channel, author: member.id, text, at: Date.now() };
      this.oracle.wrote(await member.call("publish", channel, text), message);
    }
    const relay = this.pick(this.servers.filter((server) => server.isUp));
    if (relay && this.random() < 0.2) await this.nostr.post(relay.port);
  }

  /** Has the oracle judge every node that is up. Returns why any is not proven. */
  async inspect() {
    const waits = [];
    for (const server of this.servers.filter((server) => server.isUp)) {
      for (const channel of CHANNELS) waits.push(...(await this.#inspectStore(server, channel)));
      if (this.#isTurn(`relay ${server.name}`, 5))
        waits.push(...(await this.#inspectRelay(server)));
    }
    for (const member of this.members.filter((member) => member.isUp)) {
      const now = Date.now();
      const screen = await member.call("screen");
      this.#judge(member, member.channel, screen, now);
      if (!screen.status.proven && !this.oracle.removed.has(member.id)) {
        waits.push(`${member.name}: ${screen.status.text}`);
      }
    }
    if (this.bot.isUp) waits.push(...(await this.#inspectStore(this.bot, this.pick(CHANNELS))));
    return waits;
  }

  /**
   * Whole histories are long, so they are read only now and then.
   * @param {string} what
   * @param {number} period
   */
  #isTurn(what, period) {
    const turn = this.#turns.get(what) ?? 0;
    this.#turns.set(what, turn + 1);
    return turn % period === 0;
  }

  /**
   * @param {Server | NativeMember} node
   * @param {string} channel
   * @returns {Promise<string[]>}
   */
  async #inspectStore(node, channel) {
    const topic = this.topics.get(channel);
    const limit = this.#isTurn(`${node.name} ${channel}`, 20) ? WHOLE : RECENT;
    const now = Date.now();
    const page = await storedPage(node.node, topic, limit);
    this.#judge(node, channel, page, now);
    if (node instanceof Server) this.oracle.sawOnArchive(node.id, page.messages, Date.now());
    return this.#waitsOf(node, topic);
  }

  /**
   * @param {Server | NativeMember} node
   * @param {string} topic
   * @returns {Promise<string[]>}
   */
  async #waitsOf(node, topic) {
    const { complete, away, next_step, text } = await node.node.status(topic);
    // One archive always has everything, so there is nothing to give up.
    assert.notEqual(next_step?.action, "declare_complete", `${node.name} asks a person: ${text}`);
    return complete && away.length === 0 ? [] : [`${node.name}: ${text}`];
  }

  /**
   * @param {Server} server
   * @returns {Promise<string[]>}
   */
  async #inspectRelay(server) {
    const { isFinished, missing } = await this.nostr.read(server.port);
    // The hint cannot name an archive that is away, so it has no such exception.
    assert(!isFinished || missing.length === 0, `${server.name} sends finish without ${missing}`);
    return this.#waitsOf(server, "lobby");
  }

  /**
   * @param {Server | NativeMember | BrowserMember} node
   * @param {string} channel
   * @param {import("../support/page/device.js").Screen} screen
   * @param {number} now
   */
  #judge(node, channel, screen, now) {
    const faults = this.oracle.judge(node.id, channel, screen, now);
    assert.deepEqual(faults.slice(0, 5), [], `${node.name} in ${channel}: ${faults[0]}`);
  }

  /**
   * Waits until every node is proven, and has both archives in reach.
   * @param {<T>(work: () => Promise<T>) => Promise<T>} alone Runs work while nothing else calls a node.
   */
  async settle(alone) {
    let waits = [];
    const isSettled = async () => {
      waits = await alone(async () => {
        const lobbies = await Promise.all(this.servers.map((node) => this.#waitsOf(node, "lobby")));
        return [...lobbies.flat(), ...(await this.inspect())];
      });
      if (waits.length > 0) await sleep(1000);
      return waits.length === 0;
    };
    await until("all nodes are proven", isSettled, SETTLE_MS, () => waits);
    for (const member of this.#present) assert.equal((await member.call("roster")).halt, null);
  }

  /** @param {NativeMember | BrowserMember} member */
  async remove(member) {
    await this.space.remove(member.member);
    const others = this.#present.filter((other) => other !== member);
    await until("all know of the removal", async () => {
      const rosters = await Promise.all(others.map((other) => other.call("roster")));
      return rosters.every(({ members }) => !members.includes(member.member));
    });
    await until("the removed member is told", async () => {
      return (await member.call("roster")).membership === "removed";
    });
    this.oracle.removed.set(member.id, Date.now());
  }

  /** @param {Server} next The second archive. */
  async replaceServer(next) {
    await this.owner.node.replaceServer(this.recoveryLink, await next.node.serverToken());
    this.servers.reverse();
  }

  /** @returns {Promise<string[]>} The acknowledged writes that an archive or the bot lacks. */
  async lostWrites() {
    const lost = [];
    for (const { name, node } of [...this.servers, this.bot]) {
      for (const [channel, topic] of this.topics) {
        const { messages, status } = await storedPage(node, topic, WHOLE);
        assert(!status.has_older, "the day is too long for one page");
        lost.push(...this.oracle.lostIn(channel, messages).map((fault) => `${name}: ${fault}`));
      }
    }
    for (const { name, port } of this.servers) {
      const { missing } = await this.nostr.read(port, 0);
      lost.push(...missing.map((id) => `${name}: the event ${id} is lost`));
    }
    return lost;
  }

  async close() {
    await Promise.allSettled([...this.members, ...this.servers].map((node) => node.close()));
  }
}
