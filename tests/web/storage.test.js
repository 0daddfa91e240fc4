// The browser takes storage away, or never gives it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { visitor } from "./support/browser.js";
import {
  blankTab,
  joinedTab,
  publish,
  shown,
  site,
  untilProven,
  untilShown,
  untilState,
} from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

test("a full quota refuses writes, keeps reading, and loses nothing", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  const tab = await joinedTab(browser, archive.ticket);
  const session = await browser.newCDPSession(tab);
  const { origin } = site;
  const { usage } = await session.send("Storage.getUsageAndQuota", { origin });
  await session.send("Storage.overrideQuotaForOrigin", { origin, quotaSize: usage + 100_000 });

  const filler = (index) => `${index} `.padEnd(100_000, "x");
  const kept = ["1", "2", "3"];
  let outcome = await publish(tab, filler(kept.length));
  while (outcome.code === "ok") {
    kept.push(filler(kept.length));
    assert(kept.length < 500, "the quota has no effect");
    outcome = await publish(tab, filler(kept.length));
  }
  assert.equal(outcome.code, "quota", outcome.message);

  const brief = (texts) => texts.map((text) => `${text.slice(0, 5)} ${text.length}`);
  const read = await tab.evaluate(async () => {
    return (await app.channel.messages({ limit: 1000 })).messages.map(({ text }) => text);
  });
  assert.deepEqual(brief(read), brief(kept));

  await session.send("Storage.overrideQuotaForOrigin", { origin });
  kept.push("there is room again");
  await until("writing works", async () => (await publish(tab, kept.at(-1))).code === "ok");
  await until("the archive has it all", async () => (await archive.texts()).length >= kept.length);
  assert.deepEqual(brief(await archive.texts()), brief(kept));
  await untilShown(tab, kept.at(-1));
});

test(
  "cleared site data ends the node in every tab, and the next has a new key",
  LIMIT,
  async (t) => {
    const archive = await Archive.of(t);
    const browser = await visitor(t);
    const leader = await joinedTab(browser, archive.ticket);
    const other = await joinedTab(browser, archive.ticket);
    const id = await leader.evaluate(() => app.node.id);
    await publish(leader, "with the old key");
    await until("the archive has it", async () => (await archive.texts()).length === 4);

    const session = await browser.newCDPSession(leader);
    await session.send("Storage.clearDataForOrigin", { origin: site.origin, storageTypes: "all" });
    assert.equal((await publish(other, "into a deleted file")).code, "evicted");
    for (const tab of [leader, other]) {
      await untilState(tab, "evicted");
      const status = await tab.evaluate(() => app.timeline.status);
      assert.equal(status.proven, false);
      assert.match(status.text, /^Not updated any more: the browser has deleted/);
    }

    assert.equal((await leader.evaluate(() => app.outcome(app.open()))).code, "evicted");
    await other.reload();
    assert.notEqual(await other.evaluate(() => app.open()), id);
    assert.deepEqual(await other.evaluate(() => app.node.spaces()), []);
    await other.evaluate((ticket) => app.join(ticket), archive.ticket);
    await untilProven(other);
    assert((await shown(other)).includes("with the old key"));
    await publish(other, "with the new key");
    await until("the archive has it", async () =>
      (await archive.texts()).includes("with the new key"),
    );
    assert.deepEqual((await archive.general.info()).forks, []);
  },
);

test("a node that cannot start says why", LIMIT, async (t) => {
  const browser = await visitor(t);
  const open = () => app.outcome(app.open());

  /**
   * @param {string} code
   * @param {RegExp} message
   * @param {(tab: import("playwright-core").Page) => Promise<unknown>} prepare
   */
  async function refuses(code, message, prepare, call = open) {
    const tab = await blankTab(browser);
    await prepare(tab);
    const outcome = await tab.evaluate(call);
    assert.equal(outcome.code, code, outcome.message);
    assert.match(outcome.message, message);
    await until("no worker is left", () => tab.workers().length === 0);
    await tab.close();
  }

  const nothing = async () => {};
  await refuses("unsupported", /call Osier\.open/, nothing, () => app.outcome(app.Osier.start({})));
  await refuses("invalid", /name/, nothing, () => app.outcome(app.open({ name: "../up" })));
  await refuses("invalid", /./, nothing, () => app.outcome(app.open({ relays: ["no URL"] })));
  await refuses("unsupported", /Web Locks/, (tab) => {
    return tab.evaluate(() => delete Navigator.prototype.locks);
  });
  await refuses("no_storage", /OPFS/, (tab) => {
    return tab.evaluate(() => delete StorageManager.prototype.getDirectory);
  });
  // Some private modes have the function, and refuse the call.
  await refuses("no_storage", /private browsing/, (tab) => {
    const refuse =
      'navigator.storage.getDirectory = () => Promise.reject(new DOMException("", "SecurityError"));';
    const body = `${site.files.get("/osier/dist/browser/worker.js").plain}\n${refuse}`;
    return tab.route("**/worker.js", (route) =>
      route.fulfill({ body, contentType: "text/javascript" }),
    );
  });
  await refuses("no_module", /404/, (tab) => {
    return tab.route("**/*.wasm", (route) => route.fulfill({ status: 404 }));
  });
  await refuses("no_module", /cannot load the node/, (tab) => {
    return tab.route("**/*.wasm", (route) => route.fulfill({ body: "<!doctype html>" }));
  });
  await refuses("no_module", /worker/, (tab) => {
    return tab.route("**/worker.js", (route) => route.fulfill({ status: 404 }));
  });
  await refuses(
    "corrupt",
    /clear this site's data/,
    (tab) => {
      return tab.evaluate(async () => {
        const root = await navigator.storage.getDirectory();
        const directory = await root.getDirectoryHandle("osier-broken", { create: true });
        const file = await directory.getFileHandle("store.redb", { create: true });
        const writer = await file.createWritable();
        await writer.write("not a store".repeat(1000));
        await writer.close();
      });
    },
    () => app.outcome(app.open({ name: "broken" })),
  );

  // None of this has left a lock behind.
  assert.equal((await (await blankTab(browser)).evaluate(open)).code, "ok");
});
