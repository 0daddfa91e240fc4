import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { Client } from "../client.js";
import { invalidInput, OsierError } from "../error.js";
import { refuseMistyped } from "../known.js";
import type { OpenOptions, StartOptions } from "../options.js";
import { HttpTransport } from "./http.js";
import { NodeProcess } from "./process.js";

/** The node that runs on a data directory. */
export class Osier extends Client {
  /** In a browser, this is a directory of the origin private file system. */
  readonly dataDir: string;
  readonly #transport: HttpTransport;
  #id: string | undefined;

  /** Like `connect`, but does not check that the node runs. */
  constructor(dataDir: string = defaultDataDir()) {
    const transport = new HttpTransport(expandHome(dataDir));
    super(transport);
    this.dataDir = transport.dataDir;
    this.#transport = transport;
  }

  /** In Node.js, starts a node for this program alone. It stops with `close`, or with the program. */
  static async start(options: StartOptions): Promise<Osier> {
    refuseMistyped(options, {
      dataDir: true,
      listenP2p: true,
      settings: true,
      binary: true,
      onLog: true,
    });
    // The default directory is not used, because it belongs to the user's own `osier run`.
    if (!options?.dataDir) {
      const hint = 'pass the directory for its key and history, as in { dataDir: "data" }';
      throw invalidInput("cannot start a node without a data directory", hint);
    }
    const dataDir = resolve(expandHome(options.dataDir));
    const process = await NodeProcess.start({ ...options, dataDir });
    const osier = new Osier(dataDir);
    osier.#transport.process = process;
    osier.#id = process.nodeId;
    return osier;
  }

  /** In a browser, opens the node that all tabs of this origin share. Node.js has `start`. */
  static async open(_options: OpenOptions = {}): Promise<Osier> {
    const hint = "in Node.js, call Osier.start({ dataDir })";
    throw new OsierError("Osier.open works only in a browser", hint, undefined, "unsupported");
  }

  /** Connects to a node that is already running. `close` leaves that node running. */
  static async connect(options: { dataDir?: string } = {}): Promise<Osier> {
    // A mistyped `dataDir` would select the default node.
    refuseMistyped(options, { dataDir: true });
    const osier = new Osier(options.dataDir);
    osier.#id = (await osier.#transport.request<{ node: string }>("GET", "/v1/node")).node;
    return osier;
  }

  /** The node's id: the `author` of its messages, and what an owner grants. */
  get id(): string {
    try {
      this.#id ??= JSON.parse(readFileSync(join(this.dataDir, "run.json"), "utf8")).node as string;
      return this.#id;
    } catch (cause) {
      throw this.#transport.explain(cause);
    }
  }

  /** Finishes the writes, and ends all timelines and streams. If `start` made the node, stops it. */
  override async close(): Promise<void> {
    await super.close();
    await this.#transport.process?.stop();
  }
}

function expandHome(path: string): string {
  return path.replace(/^~(?=$|[/\\])/, () => homedir());
}

function defaultDataDir(): string {
  const { OSIER_DATA_DIR, XDG_DATA_HOME } = process.env;
  return OSIER_DATA_DIR || join(XDG_DATA_HOME || join(homedir(), ".local/share"), "osier");
}
