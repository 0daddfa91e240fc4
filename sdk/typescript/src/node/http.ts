import { readFile } from "node:fs/promises";
import { Agent, ClientRequest, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { urlToHttpOptions } from "node:url";
import { closed, OsierError, refusal, unknownOutcome } from "../error.js";
import { parseEvents } from "../sse.js";
import type { Method, Transport } from "../transport.js";
import type { NodeProcess } from "./process.js";

/** A connection that is silent for this long has failed. */
const TIMEOUT_MS = 60_000;

/** These requests store nothing, so a lost reply leaves nothing in doubt. */
const UNSTORED = /^\/v1\/(timelines\/|topics\/[^/]+\/ephemeral$)/;

interface Exchange {
  method: Method;
  path: string;
  body?: object;
  signal?: AbortSignal;
  /** Set once there is a connection, from when on the node may have read the request. */
  isSent?: boolean;
}

/** Reaches the node whose address and token are in a data directory. */
export class HttpTransport implements Transport {
  /** The node's process, if this program has started it. */
  process: NodeProcess | undefined;
  readonly #open = new Set<ClientRequest>();
  /**
   * The global agent may lead to a proxy, which must see neither the token nor a message. This one
   * also reuses no connection, so a node that has gone fails a request before it is sent.
   */
  readonly #agent = new Agent({ keepAlive: false });
  #isClosed = false;

  constructor(readonly dataDir: string) {}

  async request<T>(method: Method, path: string, body?: object): Promise<T> {
    const exchange: Exchange = { method, path, body };
    try {
      return (await json(await this.#send(exchange))) as T;
    } catch (cause) {
      const isChange = method !== "GET" && !UNSTORED.test(path);
      if (cause instanceof OsierError || !isChange || !exchange.isSent) throw this.explain(cause);
      const why = this.#isClosed ? closed().message : (this.process?.ending ?? cause);
      throw unknownOutcome(`the node on ${this.dataDir} did not answer (${why})`);
    }
  }

  async *stream<T>(
    path: string,
    signal?: AbortSignal,
    silenceMs?: number,
  ): AsyncGenerator<T, void> {
    try {
      const response = await this.#send({ method: "GET", path, signal });
      if (silenceMs !== undefined) response.setTimeout(silenceMs);
      for await (const message of parseEvents<T>(response.setEncoding("utf8"))) {
        // Messages that were read ahead must not outlast the stream.
        if (this.#isClosed) throw closed();
        signal?.throwIfAborted();
        yield message;
      }
    } catch (cause) {
      throw this.explain(cause);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const outgoing of this.#open) outgoing.destroy();
  }

  explain(cause: unknown): OsierError {
    if (cause instanceof OsierError) return cause;
    if (this.#isClosed) return closed();
    const error = `cannot reach a node on ${this.dataDir} (${this.process?.ending ?? cause})`;
    let hint = "start one with `osier run`";
    if (this.process) hint = "if it has stopped, call Osier.start again";
    if (cause instanceof Silence) hint = "it runs, but is paused or waits for its disk";
    return new OsierError(error, hint, undefined, "unreachable");
  }

  async #send(exchange: Exchange): Promise<IncomingMessage> {
    const { method, path, body, signal } = exchange;
    // Read for each request, because both change when the node restarts.
    const { api } = JSON.parse(await readFile(join(this.dataDir, "run.json"), "utf8"));
    if (!api) throw new Error("its API is off");
    const token = (await readFile(join(this.dataDir, "api.token"), "utf8")).trim();
    if (this.#isClosed) throw new Error("closed");
    const { hostname, port } = urlToHttpOptions(new URL(`http://${api}`));
    // Unlike `fetch`, `node:http` has an idle timeout, which suits streams.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // Packages that force a proxy on a program replace the function `request`.
      const outgoing = new ClientRequest({
        hostname,
        port,
        agent: this.#agent,
        path,
        method,
        headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
        timeout: TIMEOUT_MS,
        signal,
      });
      this.#open.add(outgoing);
      outgoing.on("socket", (socket) => {
        socket.once("connect", () => {
          exchange.isSent = true;
        });
      });
      outgoing.on("close", () => this.#open.delete(outgoing));
      // Once there is a response, its reader would otherwise be told only that it was aborted.
      let waiting: ClientRequest | IncomingMessage = outgoing;
      outgoing.on("timeout", () => waiting.destroy(new Silence("timed out")));
      outgoing.on("response", (response) => {
        waiting = response;
        resolve(response);
      });
      outgoing.on("error", reject).end(JSON.stringify(body));
    });
    const status = response.statusCode ?? 500;
    if (status < 300) return response;
    throw refusal(status, await text(response).catch(() => ""));
  }
}

class Silence extends Error {}
