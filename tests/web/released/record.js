// Records a profile with a release's module: node released/record.js PACKAGE OUT [--closed]

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { CHAT, serveSite } from "../../../sdk/chat/site.js";
import { Archive } from "../support/archive.js";
import { launch } from "../support/browser.js";
import { until } from "../support/wait.js";

/** The profile remembers its relay's port. Systems hand out only higher ones by themselves. */
const RELAY_PORT = 23_817;

const [unpacked, out, flag] = process.argv.slice(2);
const directories = {
  ...CHAT,
  "/osier/dist/": pathToFileURL(join(unpacked, "dist/")),
  "/osier/wasm/": pathToFileURL(join(unpacked, "wasm/")),
  "/sdk/": new URL("../support/page/", import.meta.url),
};
const site = await serveSite(directories, 0);
const archive = await Archive.start(3, RELAY_PORT, flag === "--closed");
const browser = await launch();
const tab = await browser.newPage();
await tab.goto(`${site.origin}/sdk/index.html`);

const node = await tab.evaluate(() => app.open());
await tab.evaluate((ticket) => app.join(ticket), archive.ticket);
await until("it is proven", () => tab.evaluate(() => app.timeline.status.proven));
await tab.evaluate(async () => {
  await app.channel.publish("delivered");
  await app.channel.retract((await app.channel.publish("regretted")).hash);
});
await until("the archive has the retraction", async () => (await archive.texts())[4] === null);
await until("nothing is pending", () => {
  return tab.evaluate(() => app.timeline.messages.every(({ pending }) => !pending));
});
await archive.close();
await tab.evaluate(async () => {
  await app.channel.set("profile", "name", "set offline");
  await app.channel.publish("offline 1");
  await app.channel.publish("offline 2");
});
await until("they are shown", () => tab.evaluate(() => app.timeline.messages.length === 7));
const messages = await tab.evaluate(() => app.summary());

// Visitors leave a page without closing its node.
await tab.reload();
const store = await tab.evaluate(() => {
  return navigator.locks.request("osier-default", async () => {
    const root = await navigator.storage.getDirectory();
    const directory = await root.getDirectoryHandle("osier-default");
    const file = await (await directory.getFileHandle("store.redb")).getFile();
    return new Uint8Array(await file.arrayBuffer());
  });
});
await browser.close();
site.server.close();

mkdirSync(out, { recursive: true });
writeFileSync(join(out, "browser-store.redb.gz"), gzipSync(store));
for (const name of ["key", "store.redb"]) {
  const content = readFileSync(join(archive.node.dataDir, name));
  writeFileSync(join(out, `archive-${name}.gz`), gzipSync(content));
}
const profile = { node, relayPort: RELAY_PORT, messages, values: ["set offline"] };
writeFileSync(join(out, "profile.json"), `${JSON.stringify(profile, null, 2)}\n`);
