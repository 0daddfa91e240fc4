// A node behind a line that can break, and a driver in another process that reaches it over HTTP.

import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, renameSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import type { Osier } from "osier-client";
import { binary, emptyDir, LOOPBACK, runFile, start } from "../support.js";
import { type Fault, Link, type Remote, type Subject } from "./subject.js";

export class Served implements Subject {
  readonly driver: Remote;
  readonly dataDir = join(emptyDir(), "data");
  /** What the SDK takes for the data directory. Its address is that of the line. */
  readonly #frontDir = emptyDir();
  readonly #command: string[];
  readonly #program: string;
  readonly #driverProcess: ChildProcess;
  #running: Promise<{ node: ChildProcess; line: Server }> | undefined;
  #faults: Fault[] = [];

  /** `command` runs the driver, and `program` is the node's. */
  constructor(command: string[], program = binary, variables: Record<string, string> = {}) {
    this.#command = command;
    this.#program = program;
    const [file = "", ...args] = command;
    const env = { ...process.env, ...variables };
    const child = spawn(file, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    const link = new Link((commands) => child.stdin.write(`${commands}\n`));
    createInterface(child.stdout).on("line", (replies) => link.receive(replies));
    child.on("exit", (status) => link.end(`the driver has exited with ${status}`));
    this.#driverProcess = child;
    this.driver = link.driver;
  }

  /** The same SDK with a node of its own, for one test. */
  another(t: TestContext, program = binary, variables: Record<string, string> = {}): Served {
    const other = new Served(this.#command, program, variables);
    t.after(() => other.end());
    return other;
  }

  async open(): Promise<Remote> {
    await this.start();
    return this.driver.open(this.#frontDir);
  }

  async start(): Promise<void> {
    this.#running ??= this.#run();
    await this.#running;
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    if (running) await halt(await running);
  }

  /** Runs a command of the program on the node's directory. */
  command(...args: string[]): void {
    execFileSync(this.#program, [...args, "--data-dir", this.dataDir], { stdio: "pipe" });
  }

  async plan(faults: Fault[]): Promise<void> {
    this.#faults = [...faults];
  }

  async faultsLeft(): Promise<number> {
    return this.#faults.length;
  }

  owner(t: TestContext): Promise<Osier> {
    return start(t);
  }

  async end(): Promise<void> {
    this.#driverProcess.kill();
    await this.stop();
  }

  /** Each run has a new port and a new token. */
  async #run(): Promise<{ node: ChildProcess; line: Server }> {
    const listen = [`--listen-p2p=${LOOPBACK}`, `--listen-api=${LOOPBACK}`, "--listen-relay=off"];
    const args = ["run", "--json", "--until-stdin-closes", `--data-dir=${this.dataDir}`, ...listen];
    const env = { ...process.env, OSIER_LIMITS_REPLAY_ENTRIES: "1000" };
    const node = spawn(this.#program, args, { env, stdio: ["pipe", "pipe", "ignore"] });
    const banner = await createInterface(node.stdout)[Symbol.asyncIterator]().next();
    assert(!banner.done, "the node has not started");
    const run = runFile(this.dataDir);
    const line = createServer({ noDelay: true }, (socket) => this.#pass(socket, run.api));
    await once(line.listen(0, "127.0.0.1"), "listening");
    const api = `127.0.0.1:${(line.address() as AddressInfo).port}`;
    const draft = join(this.#frontDir, "draft");
    copyFileSync(join(this.dataDir, "api.token"), draft);
    renameSync(draft, join(this.#frontDir, "api.token"));
    writeFileSync(draft, JSON.stringify({ ...run, api }));
    renameSync(draft, join(this.#frontDir, "run.json"));
    return { node, line };
  }

  /** An SDK makes one request on each connection. */
  #pass(near: Socket, api: string): void {
    const far = connect({ host: "127.0.0.1", port: Number(api.split(":")[1]), noDelay: true });
    near.on("error", () => {}).on("close", () => far.destroy());
    far.on("error", () => {}).on("close", () => near.end());
    near.once("data", (head) => {
      const fault = head.toString("latin1", 0, 4) === "GET " ? "none" : this.#faults.shift();
      if (fault === undefined || fault === "none") {
        far.pipe(near);
      } else if (fault === "cut") {
        far.once("data", () => near.destroy());
      } else if (fault === "kill") {
        far.once("data", () => this.#crash(near));
      } else {
        setTimeout(() => this.#crash(near), 5);
      }
    });
    near.pipe(far);
  }

  #crash(near: Socket): void {
    this.#running = this.stop().then(() => {
      near.destroy();
      return this.#run();
    });
  }
}

async function halt({ node, line }: { node: ChildProcess; line: Server }): Promise<void> {
  line.close();
  if (node.kill("SIGKILL")) await once(node, "exit");
}
