// An archive that is also an iroh relay and a Nostr relay, and keeps a bucket.

import { execFile } from "node:child_process";
import { cpSync, readFileSync, renameSync, rmSync } from "node:fs";
import { devNull } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Osier } from "../../../sdk/typescript/dist/index.js";
import { binary, freePort, Network } from "../support/archive.js";
import { emptyDir } from "../support/files.js";
import { screenOf } from "../support/page/device.js";
import { PAGE } from "./nostr.js";

/**
 * @param {string} dataDir
 * @returns {number}
 */
export function pidOf(dataDir) {
  return JSON.parse(readFileSync(join(dataDir, "run.json"), "utf8")).pid;
}

export class Server {
  dataDir = join(emptyDir(), "data");
  bucket = emptyDir();
  /** Whether the test may call it. */
  isUp = false;

  /** @param {string} name */
  static async create(name) {
    const server = new Server();
    server.name = name;
    server.port = await freePort();
    server.network = await Network.to(server.port, 0);
    return server;
  }

  async start() {
    this.node = await Osier.start({
      dataDir: this.dataDir,
      binary,
      listenP2p: "127.0.0.1:0",
      settings: {
        listen_relay: `127.0.0.1:${this.port}`,
        "iroh_relay.serve": true,
        "iroh_relay.url": `http://127.0.0.1:${this.network.port}`,
        "relay.page_events_max": PAGE,
        "bucket.url": this.bucket,
        "bucket.interval_s": 10,
      },
    });
    this.id = this.node.id;
    this.isUp = true;
  }

  async stop() {
    this.isUp = false;
    await this.node.close();
  }

  async kill() {
    this.signal("SIGKILL");
    await this.stop();
  }

  /** @param {NodeJS.Signals} signal */
  signal(signal) {
    this.isUp = signal === "SIGCONT";
    process.kill(pidOf(this.dataDir), signal);
  }

  /** Copies the files of a server that is stopped. */
  takeSnapshot() {
    rmSync(`${this.dataDir}.snapshot`, { recursive: true, force: true });
    cpSync(this.dataDir, `${this.dataDir}.snapshot`, { recursive: true });
  }

  rollBack() {
    rmSync(this.dataDir, { recursive: true });
    cpSync(`${this.dataDir}.snapshot`, this.dataDir, { recursive: true });
  }

  /** Loses all files but the key. */
  async restoreFromBucket() {
    const key = `${this.dataDir}.key`;
    renameSync(join(this.dataDir, "key"), key);
    rmSync(this.dataDir, { recursive: true });
    await this.command("restore", this.bucket, "--key", key);
  }

  /** @param {string[]} args */
  async command(...args) {
    const env = { OSIER_CONFIG: devNull, OSIER_LISTEN_P2P: "127.0.0.1:0" };
    await promisify(execFile)(binary, ["--data-dir", this.dataDir, ...args], { env });
  }

  async close() {
    this.network.close();
    if (this.node) await this.stop();
  }
}

/**
 * What a node has stored of a topic, without waiting for a proof.
 * @param {Osier} node
 * @param {string} topic
 * @param {number} limit
 */
export async function storedPage(node, topic, limit) {
  const handle = await node.topic(topic);
  return screenOf(await handle.messages({ limit, local: true, values: true }));
}
