import { readFile } from "node:fs/promises";
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { OsierError, refusal } from "../error.js";
import { parseEvents } from "../sse.js";
import type { Method, Transport } from "../transport.js";
import type { NodeProcess } from "./process.js";

/** A connection that is silent for this long has failed. An idle stream sends a line every 15 s. */
const TIMEOUT_MS = 60_000;

/** Reaches the node whose address and token are in a data directory. */
export class HttpTransport implements Transport {
  /** The node's process, if this program has started it. */
  process: NodeProcess | undefined;
  readonly #open = new Set<ClientRequest>();
  #isClosed = false;

  constructor(readonly dataDir: string) {}

  async request<T>(method: Method, path: string, body?: object): Promise<T> {
    try {
      return (await json(await this.#send(method, path, body))) as T;
    } catch (cause) {
      throw this.explain(cause);
    }
  }

  async *stream<T>(path: string, signal?: AbortSignal): AsyncGenerator<T, void> {
    try {
      const response = await this.#send("GET", path, undefined, signal);
      yield* parseEvents<T>(response.setEncoding("utf8"));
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
    if (this.#isClosed) {
      return new OsierError("this Osier object is closed", undefined, undefined, "closed");
    }
    const error = `cannot reach a node on ${this.dataDir} (${this.process?.ending ?? cause})`;
    if (!this.process) return new OsierError(error, "start one with `osier run`");
    return new OsierError(error, "if it has stopped, call Osier.start again");
  }

  async #send(
    method: Method,
    path: string,
    body?: object,
    signal?: AbortSignal,
  ): Promise<IncomingMessage> {
    // Read for each request, because both change when the node restarts.
    const { api } = JSON.parse(await readFile(join(this.dataDir, "run.json"), "utf8"));
    if (!api) throw new Error("its API is off");
    const token = (await readFile(join(this.dataDir, "api.token"), "utf8")).trim();
    if (this.#isClosed) throw new Error("closed");
    // Unlike `fetch`, `node:http` has an idle timeout, which suits streams.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = request(`http://${api}`, {
        path,
        method,
        headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
        timeout: TIMEOUT_MS,
        signal,
      });
      this.#open.add(outgoing);
      outgoing.on("close", () => this.#open.delete(outgoing));
      outgoing.on("timeout", () => outgoing.destroy(new Error("timed out")));
      outgoing.on("response", resolve).on("error", reject).end(JSON.stringify(body));
    });
    const status = response.statusCode ?? 500;
    if (status < 300) return response;
    throw refusal(status, await text(response).catch(() => ""));
  }
}
