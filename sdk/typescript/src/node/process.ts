import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { devNull } from "node:os";
import { createInterface } from "node:readline";
import { hasCode, invalidInput, OsierError } from "../error.js";
import type { Settings, StartOptions } from "../options.js";
import { sleep } from "../sleep.js";
import { cannotRun, findBinary } from "./binary.js";

/** A start waits this long for a directory in use: the last run's node may still be stopping. */
const IN_USE_WAIT_MS = 5000;
const IN_USE_RETRY_MS = 250;

/** A node that has not stopped after this time is killed. What it has acknowledged is on disk. */
const STOP_WAIT_MS = 30_000;

/** The log lines that are kept to explain a failure. */
const LOG_LINES_MAX = 10;

const PRIVATE_NODE: Settings = { listen_api: "127.0.0.1:0", listen_relay: "off" };

/** A child process `osier run`. It stops when its standard input closes, however this one ends. */
export class NodeProcess {
  nodeId = "";
  /** How the process has ended, if it has. */
  ending: string | undefined;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<void>;
  readonly #log: string[] = [];
  #spawnError: OsierError | undefined;

  private constructor(options: StartOptions, extraArgs: string[]) {
    const binary = findBinary(options.binary);
    const args = ["--json", `--data-dir=${options.dataDir}`, "run", ...extraArgs];
    this.#child = spawn(binary, args, {
      env: environment(options),
      // Ctrl-C goes to the terminal's process group. The app may still need the node to react.
      detached: process.platform !== "win32",
      windowsHide: true,
    });
    this.#child.on("error", (cause) => {
      this.#spawnError = cannotRun(binary, cause);
    });
    // Closing the input of a process that has just ended is no failure.
    this.#child.stdin.on("error", () => {});
    createInterface(this.#child.stderr).on("line", (line) => {
      this.#log.push(line);
      if (this.#log.length > LOG_LINES_MAX) this.#log.shift();
      options.onLog?.(line);
    });
    this.#ended = new Promise((resolve) => {
      this.#child.on("close", (status, signal) => {
        const last = this.#log.at(-1);
        this.ending = signal ? `it was ended by ${signal}` : `it exited with ${status}: ${last}`;
        resolve();
      });
    });
  }

  /** Resolves once the node serves its API. */
  static async start(options: StartOptions): Promise<NodeProcess> {
    await NodeProcess.#checkSettings(options);
    const deadline = Date.now() + IN_USE_WAIT_MS;
    for (;;) {
      const node = new NodeProcess(options, ["--until-stdin-closes"]);
      try {
        node.nodeId = (await node.#output<{ node: string }>()).node;
        node.#keepProgramRunning(false);
        return node;
      } catch (error) {
        await node.stop();
        if (!hasCode(error, "in_use") || Date.now() > deadline) throw error;
      }
      await sleep(IN_USE_RETRY_MS);
    }
  }

  /** The node only warns of a variable that it does not know, and an app would not see that. */
  static async #checkSettings(options: StartOptions): Promise<void> {
    const names = Object.keys(options.settings ?? {});
    if (names.length === 0) return;
    const known = await new NodeProcess(options, ["--print-config"]).#output<object>();
    const unknown = names.find((name) => !(name in known));
    if (unknown === undefined) return;
    const hint = "`osier run --print-config` prints every setting";
    throw invalidInput(`cannot start a node: there is no setting ${unknown}`, hint);
  }

  async stop(): Promise<void> {
    this.#keepProgramRunning(true);
    this.#child.stdin.end();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), STOP_WAIT_MS);
    await this.#ended;
    clearTimeout(timer);
  }

  /** The one line of JSON that the program prints when it is ready. */
  async #output<T>(): Promise<T> {
    const line = await new Promise<string | undefined>((resolve) => {
      createInterface(this.#child.stdout).once("line", resolve);
      void this.#ended.then(() => resolve(undefined));
    });
    if (line === undefined) throw this.#startError();
    return JSON.parse(line);
  }

  #startError(): OsierError {
    if (this.#spawnError) return this.#spawnError;
    const log = this.#log.join("\n").replace(/^osier: /gm, "");
    const code = log.includes("another osier is using it") ? "in_use" : "start_failed";
    return new OsierError(`cannot start a node: ${log || this.ending}`, undefined, undefined, code);
  }

  /** The node alone is no reason for a finished script to stay. */
  #keepProgramRunning(keep: boolean): void {
    const pipes = [this.#child.stdin, this.#child.stdout, this.#child.stderr] as Socket[];
    for (const handle of [this.#child, ...pipes.filter((pipe) => !pipe.destroyed)]) {
      if (keep) handle.ref();
      else handle.unref();
    }
  }
}

/**
 * Passes the settings as variables. The user's own variables and `osier.toml` are meant for another
 * node: they could name its port, or a bucket to which this one would then upload.
 */
function environment({ listenP2p, settings }: StartOptions): NodeJS.ProcessEnv {
  const variables: NodeJS.ProcessEnv = { NO_COLOR: "1", OSIER_CONFIG: devNull };
  for (const [name, value] of Object.entries(process.env)) {
    if (name === "OSIER_LOG" || !name.startsWith("OSIER_")) variables[name] ??= value;
  }
  const chosen: Settings = { ...PRIVATE_NODE, ...settings };
  if (listenP2p) chosen.listen_p2p = listenP2p;
  for (const [name, value] of Object.entries(chosen)) {
    const text = Array.isArray(value) ? JSON.stringify(value) : String(value);
    variables[`OSIER_${name.replaceAll(".", "_").toUpperCase()}`] = text;
  }
  return variables;
}
