// A profile that a release has written. `released/README.md` says what it holds.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { Archive } from "./support/archive.js";
import { visitor } from "./support/browser.js";
import { emptyDir } from "./support/files.js";
import { blankTab, publish, untilProven, untilShown } from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

const RELEASES = ["0.2.0", "0.3.0", "0.3.0-closed"];

for (const release of RELEASES) {
  const read = (name) => readFileSync(new URL(`released/${release}/${name}`, import.meta.url));

  test(`a profile of ${release} keeps its key, messages and pending writes`, LIMIT, async (t) => {
    const { node, relayPort, messages, values = [] } = JSON.parse(read("profile.json"));
    const dataDir = emptyDir();
    for (const name of ["key", "store.redb"]) {
      writeFileSync(join(dataDir, name), gunzipSync(read(`archive-${name}.gz`)), { mode: 0o600 });
    }
    const archive = await Archive.run(dataDir, relayPort);
    t.after(() => archive.close());
    archive.general = await archive.node.topic("general");
    archive.network.cut();

    const tab = await blankTab(await visitor(t));
    await tab.evaluate(writeStore, [...read("browser-store.redb.gz")]);
    assert.equal(await tab.evaluate(() => app.open()), node);
    await tab.evaluate(async () => {
      app.channel = (await app.node.space("Osier chat")).topic("general");
      app.timeline = app.channel.timeline();
    });
    await untilShown(tab, messages.at(-1).text);
    assert.deepEqual(await tab.evaluate(() => app.summary()), messages);
    assert(!(await archive.texts()).includes(messages.at(-1).text));

    archive.network.mend();
    await untilProven(tab);
    await until("nothing is pending", () => {
      return tab.evaluate(() => app.timeline.messages.every(({ pending }) => !pending));
    });
    const texts = messages.map(({ text }) => text);
    assert.deepEqual(await archive.texts(), texts);
    const profiles = archive.general.values("profile");
    await until("the values are proven", () => profiles.status.proven);
    const delivered = profiles.values.map(({ text }) => text);
    profiles.close();
    assert.deepEqual(delivered, values);

    assert.equal((await publish(tab, "upgraded")).code, "ok");
    await until("the archive has it", async () => (await archive.texts()).includes("upgraded"));
    assert.deepEqual((await archive.general.info()).forks, []);
  });
}

/**
 * Runs in the page.
 * @param {number[]} gzipped
 */
async function writeStore(gzipped) {
  const root = await navigator.storage.getDirectory();
  const directory = await root.getDirectoryHandle("osier-default", { create: true });
  const file = await directory.getFileHandle("store.redb", { create: true });
  const stream = new Blob([new Uint8Array(gzipped)]).stream();
  await stream.pipeThrough(new DecompressionStream("gzip")).pipeTo(await file.createWritable());
}
