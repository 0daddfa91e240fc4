// Shared notes in a terminal: node notes.js DATA_DIR [TICKET]

import { createInterface } from "node:readline";
import { Osier } from "osier-client";
import * as Y from "yjs";
import { share } from "./share.js";

const [dataDir, ticket] = process.argv.slice(2);
const node = await Osier.start({ dataDir, listenP2p: "127.0.0.1:0" });
const topic = ticket ? await node.joinTopic(ticket) : await node.topic("lobby");
console.log(`ticket: ${await topic.ticket()}`);

const doc = new Y.Doc();
const notes = doc.getText("notes");
const shared = share(topic, doc, {
  onStatus: ({ text }) => console.log(`status: ${text}`),
  onError: console.error,
});

await shared.complete;
// Only now does an empty document mean that nobody has begun it.
if (notes.length === 0) notes.insert(0, "# Notes\n");

const show = () => console.log(`notes: ${JSON.stringify(notes.toString())}`);
notes.observe(show);
show();

for await (const line of createInterface({ input: process.stdin })) {
  notes.insert(notes.length, `${line}\n`);
}
shared.close();
await node.close();
