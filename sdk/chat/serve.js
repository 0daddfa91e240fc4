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

// This node is the space's server and its owner's first device, and keeps all of its history.
// Browsers have no UDP, so it is also their relay.
const node = await Osier.start({
  dataDir: String(options.data),
  binary: process.env.OSIER_BIN ?? join(target, "release/osier"),
  listenP2p: "127.0.0.1:0",
  settings: { "iroh_relay.serve": true, "iroh_relay.listen": "127.0.0.1:0" },
});

const isKnown = (await node.spaces()).some(({ name }) => name === SPACE);
const space = isKnown ? await node.space(SPACE) : await node.createSpace(SPACE, { closed: true });
const listed = space.topics().map(({ name }) => name);
for (const name of CHANNELS) {
  if (!listed.includes(name)) await space.createTopic(name);
}

const site = await serveSite(CHAT, Number(options.port));
if ((await space.status()).closed) {
  await printLink(
    "Open this link yourself, to be the owner. It works once, within ten minutes.",
    space.deviceLink(),
  );
  await printLink(
    "Invite others with this link. It admits 100 people, within a week.",
    space.invite({ uses: 100, expiresIn: "7d" }),
  );
  console.log(`A browser that has joined needs no link, and opens ${site.origin}/`);
} else {
  // An earlier version of this example has made the space, and an open one cannot be closed.
  await printLink(
    "This space is open to all who have this link. For a closed one, pass another --data.",
    space.ticket(),
  );
}

/**
 * Browsers send no fragment to a server, so the secret stays out of its logs.
 * @param {string} advice
 * @param {Promise<string>} secret
 */
async function printLink(advice, secret) {
  try {
    console.log(`${advice}\n\n${site.origin}/#${await secret}\n`);
  } catch (error) {
    // A roster has limits on links. Its members need this server even without a new one.
    console.error(`Cannot make a link: ${error}\n`);
  }
}

/** @param {string} path */
function fromHere(path) {
  return fileURLToPath(new URL(path, import.meta.url));
}
