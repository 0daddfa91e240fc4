import type { WebNode } from "../../wasm/osier_web.js";
import { sleep } from "../sleep.js";
import { Body } from "./body.js";
import { RELEASE } from "./build.js";
import { crash, describe, EVICTED, type Failure } from "./failure.js";
import type { StoreFile } from "./file.js";
import { onReleased } from "./locks.js";
import {
  type Answer,
  type Call,
  type Delivery,
  isWrite,
  type LobbyMessage,
  PROTOCOL_VERSION,
} from "./protocol.js";

/** A node that stops gives the writes in flight this long. Their outcome is unknown after that. */
const DRAIN_WAIT_MS = 2000;

/** It then gives the tabs this long to read their last answers. A busy tab reads them later. */
const GOODBYE_WAIT_MS = 250;

/** A store that has failed refuses reads a moment before the node stops. This covers that moment. */
const FAILURE_WAIT_MS = 1000;

/** What the leader keeps for one connection. */
interface Session {
  channel: BroadcastChannel;
  /** A stream has no body while it is being opened. */
  streams: Map<number, Body | undefined>;
  /** The number of the last call that was not declined. Calls arrive in order. */
  lastBegun: number;
  ended: Promise<void>;
}

/** The leader's side of all connections: passes the tabs' calls to the node. */
export class Server {
  /** Resolves with the reason given to `stop`, once the tabs have been told. */
  readonly stopped: Promise<Failure>;
  readonly #node: WebNode;
  readonly #file: StoreFile;
  readonly #sessions = new Map<string, Session>();
  readonly #writes = new Set<Promise<void>>();
  readonly #stopping = new AbortController();
  readonly #lobby: BroadcastChannel;
  readonly #calls: BroadcastChannel;

  /** Announces the node, whose id is `id`, to the tabs. */
  constructor(node: WebNode, file: StoreFile, store: string, worker: string, id: string) {
    this.#node = node;
    this.#file = file;
    const { signal } = this.#stopping;
    this.stopped = new Promise((resolve) => {
      signal.addEventListener("abort", () => resolve(this.#finish(signal.reason)));
    });
    this.#calls = new BroadcastChannel(worker);
    this.#calls.onmessage = ({ data }: MessageEvent<Call>): void => this.#receive(data);
    const running: LobbyMessage = {
      type: "running",
      version: PROTOCOL_VERSION,
      release: RELEASE,
      worker,
      node: id,
    };
    this.#lobby = new BroadcastChannel(store);
    this.#lobby.onmessage = ({ data }: MessageEvent<LobbyMessage>): void => {
      if (data.type === "who") void this.#announce(running);
    };
    this.#lobby.postMessage(running);
    // The node itself sees only a connection that has failed.
    const onViolation = (event: Event): void => {
      const { blockedURI: url } = event as SecurityPolicyViolationEvent;
      this.#lobby.postMessage({ type: "blocked", url } satisfies LobbyMessage);
    };
    self.addEventListener("securitypolicyviolation", onViolation, { signal });
  }

  /** Declines further calls. Only the first reason counts. */
  stop(failure: Failure): void {
    this.#stopping.abort(failure);
  }

  /** A tab that was loaded after the site's data was cleared must not get the old node. */
  async #announce(running: LobbyMessage): Promise<void> {
    if (await this.#file.isDeleted()) this.stop(EVICTED);
    if (!this.#stopping.signal.aborted) this.#lobby.postMessage(running);
  }

  async #finish(failure: Failure): Promise<Failure> {
    this.#lobby.close();
    await Promise.race([Promise.all(this.#writes), sleep(DRAIN_WAIT_MS)]);
    const sessions = [...this.#sessions.values()];
    for (const session of sessions) {
      deliver(session, { type: "ended", failure, lastBegun: session.lastBegun });
    }
    await Promise.race([Promise.all(sessions.map(({ ended }) => ended)), sleep(GOODBYE_WAIT_MS)]);
    return failure;
  }

  #receive(call: Call): void {
    const session = this.#session(call.connection);
    const answered = this.#answer(session, call).then(
      (answer) => {
        if (!answer || !this.#sessions.has(call.connection)) return;
        deliver(session, { ...answer, call: call.call });
      },
      // The module reports every ordinary failure as a reply.
      (cause) => this.stop(crash(describe(cause))),
    );
    if (isWrite(call)) {
      this.#writes.add(answered);
      void answered.then(() => this.#writes.delete(answered));
    }
  }

  #session(connection: string): Session {
    const known = this.#sessions.get(connection);
    if (known) return known;
    const channel = new BroadcastChannel(connection);
    const streams: Session["streams"] = new Map();
    const ended = new Promise<void>((resolve) => {
      onReleased(connection, new AbortController().signal, () => {
        this.#sessions.delete(connection);
        channel.close();
        for (const body of streams.values()) body?.close();
        streams.clear();
        resolve();
      });
    });
    const session = { channel, streams, lastBegun: 0, ended };
    this.#sessions.set(connection, session);
    return session;
  }

  /** Without an answer, the call fails when the connection ends. */
  async #answer(session: Session, call: Call): Promise<Answer | undefined> {
    if (this.#stopping.signal.aborted) return { type: "declined" };
    session.lastBegun = call.call;
    const { streams } = session;
    switch (call.type) {
      case "request": {
        const body = new Body(await this.#node.request(call.method, call.path, call.body));
        const text = await body.all();
        // A write to a deleted file is not durable, so it must not be acknowledged.
        if (call.method !== "GET" && (await this.#file.isDeleted())) {
          this.stop(EVICTED);
          return undefined;
        }
        if (call.method === "GET" && body.status >= 500) {
          // The next node can answer this read, as after a write that has exceeded the quota.
          await sleep(FAILURE_WAIT_MS, this.#stopping.signal);
          if (this.#stopping.signal.aborted) return { type: "declined" };
        }
        return { type: "reply", status: body.status, text };
      }
      case "open": {
        streams.set(call.stream, undefined);
        const body = new Body(await this.#node.request("GET", call.path));
        if (body.status >= 300)
          return { type: "reply", status: body.status, text: await body.all() };
        // The tab may have cancelled the stream meanwhile, or be gone.
        if (streams.has(call.stream)) streams.set(call.stream, body);
        else body.close();
        return { type: "done" };
      }
      case "pull": {
        const text = await streams.get(call.stream)?.batch();
        return text === undefined ? { type: "done" } : { type: "chunk", text };
      }
      case "cancel":
        streams.get(call.stream)?.close();
        streams.delete(call.stream);
        return { type: "done" };
      case "ping":
        return { type: "done" };
    }
  }
}

function deliver({ channel }: Session, delivery: Delivery): void {
  channel.postMessage(delivery);
}
