// Starts the chat's node and its web server on loopback: node serve.js [--port N] [--data DIR]

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Osier } from "../typescript/dist/index.js";
import { CHAT, serveSite } from "./site.js";

const SPACE = "Osier chat";
const CHANNELS = ["general", "ideas", "random"];

const target = process.env.CARGO_TARGET_DIR ?? fromHere("../../target");

const { values: options } = parseArgs({
  options: {
    // A browser has a store for each origin, so the port stays the same from run to run.
    port: { type: "string", default: "8700" },
    data: { type: "string", default: fromHere("data") },
  },
});

// This node owns the space and keeps all of its history. Browsers have no UDP, so it is also their relay.
const node = await Osier.start({
  dataDir: String(options.data),
  binary: process.env.OSIER_BIN ?? join(target, "release/osier"),
  listenP2p: "127.0.0.1:0",
  settings: { "discovery.serve_relay": true, "discovery.relay_listen": "127.0.0.1:0" },
});

const isKnown = (await node.spaces()).some(({ name }) => name === SPACE);
const space = isKnown ? await node.space(SPACE) : await node.createSpace(SPACE);
const listed = space.topics().map(({ name }) => name);
for (const name of CHANNELS) {
  if (!listed.includes(name)) await space.createTopic(name);
}

// Browsers send no fragment to a server, so the ticket stays out of its logs.
const site = await serveSite(CHAT, Number(options.port));
console.log("Open this link. Each browser profile that opens it is another member.\n");
console.log(`${site.origin}/#${await space.ticket()}`);

/** @param {string} path */
function fromHere(path) {
  return fileURLToPath(new URL(path, import.meta.url));
}
