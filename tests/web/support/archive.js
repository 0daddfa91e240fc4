// The native node that owns the tests' space and is the browsers' relay.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { Osier } from "../../../sdk/typescript/dist/index.js";
import { emptyDir } from "./files.js";

export const binary = process.env.OSIER_BINARY ?? assert.fail("set OSIER_BINARY to the program");

const BATCH = 1000;

export class Archive {
  /**
   * Creates a space whose channel `general` has the messages "1" to `count`.
   * @param {number} count
   */
  static async start(count, port = 0, closed = false) {
    const archive = await Archive.run(join(emptyDir(), "data"), port);
    archive.space = await archive.node.createSpace("Osier chat", { closed });
    archive.general = await archive.space.createTopic("general");
    for (let first = 1; first <= count; first += BATCH) {
      const batch = numbers(first, Math.min(first + BATCH - 1, count));
      await archive.node.publish(archive.general.id, ...batch);
    }
    archive.ticket = await (closed ? archive.space.invite() : archive.space.ticket());
    return archive;
  }

  /**
   * Runs the node of a data directory, whose relay browsers reach at `port`.
   * @param {string} dataDir
   * @param {number} port
   */
  static async run(dataDir, port) {
    const archive = new Archive();
    const relayPort = await freePort();
    archive.network = await Network.to(relayPort, port);
    archive.node = await Osier.start({
      dataDir,
      binary,
      listenP2p: "127.0.0.1:0",
      settings: {
        "discovery.serve_relay": true,
        "discovery.relay_listen": `127.0.0.1:${relayPort}`,
        "discovery.relay_url": `http://127.0.0.1:${archive.network.port}`,
      },
    });
    return archive;
  }

  /**
   * An archive for one test.
   * @param {import("node:test").TestContext} t
   */
  static async of(t, count = 3) {
    const archive = await Archive.start(count);
    t.after(() => archive.close());
    return archive;
  }

  /** @returns {Promise<(string | null)[]>} The newest messages of `general`. */
  async texts() {
    const { messages } = await this.general.messages({ limit: 1000 });
    return messages.map((message) => message.text);
  }

  async close() {
    this.network.close();
    await this.node.close();
  }
}

/** The browsers' way to the relay. Playwright's offline mode does not cut a worker's WebSocket. */
export class Network {
  /** What has passed in both directions. */
  bytes = 0;
  isDown = false;
  isStalled = false;
  /** @type {Set<import("node:net").Socket>} */
  sockets = new Set();

  /**
   * @param {number} relayPort
   * @param {number} port
   */
  static async to(relayPort, port) {
    const network = new Network();
    network.server = createServer({ noDelay: true }, (socket) => network.pass(socket, relayPort));
    await once(network.server.listen(port, "127.0.0.1"), "listening");
    network.port = network.server.address().port;
    return network;
  }

  /**
   * @param {import("node:net").Socket} near
   * @param {number} port
   */
  pass(near, port) {
    if (this.isDown) {
      near.destroy();
      return;
    }
    if (this.isStalled) {
      this.sockets.add(near.on("error", () => {}));
      return;
    }
    const far = connect({ port, host: "127.0.0.1", noDelay: true });
    this.sockets.add(near);
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      socket.on("data", (chunk) => {
        this.bytes += chunk.length;
      });
      socket.on("close", () => {
        this.sockets.delete(near);
        near.destroy();
        far.destroy();
      });
    }
    near.pipe(far).pipe(near);
  }

  cut() {
    this.isDown = true;
    for (const socket of this.sockets) socket.destroy();
  }

  /** New connections are accepted, and never answered. */
  stall() {
    this.isStalled = true;
  }

  mend() {
    this.isDown = false;
    this.isStalled = false;
  }

  close() {
    this.cut();
    this.server.close();
  }
}

/** @returns {Promise<number>} */
export async function freePort() {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

/**
 * @param {number} first
 * @param {number} last
 * @returns {string[]}
 */
export function numbers(first, last) {
  return Array.from({ length: last - first + 1 }, (_, index) => `${first + index}`);
}
