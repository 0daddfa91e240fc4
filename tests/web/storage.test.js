// The browser takes storage away, or gives too little.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { chromiumOnly, IS_FIREFOX, visitor } from "./support/browser.js";
import { WebServer } from "./support/server.js";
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

const MB = 1_000_000;

/**
 * A visitor whose browser gives the site `bytes` of storage.
 * @param {import("node:test").TestContext} t
 * @param {number} bytes
 */
async function visitorWithQuota(t, bytes) {
  if (IS_FIREFOX) {
    // A site gets a fifth of this limit, which is in KiB.
    const limit = Math.round((5 * bytes) / 1024);
    const firefoxUserPrefs = { "dom.quotaManager.temporaryStorage.fixedLimit": limit };
    return visitor(t, { firefoxUserPrefs });
  }
  const browser = await visitor(t);
  const session = await browser.newCDPSession(browser.pages()[0]);
  await session.send("Storage.overrideQuotaForOrigin", { origin: site.origin, quotaSize: bytes });
  return browser;
}

/**
 * Runs in the page, and lets another file of the site take up the quota, or give it back.
 * @param {boolean} isFull
 */
async function setFull(isFull) {
  const root = await navigator.storage.getDirectory();
  for (let bytes = 2 ** 26; bytes >= 2 ** 16; bytes /= 2) {
    const name = `ballast-${bytes}`;
    const file = await root.getFileHandle(name, { create: true });
    if (isFull) {
      const writer = await file.createWritable();
      await writer.truncate(bytes).then(
        () => writer.close(),
        () => writer.abort(),
      );
    } else {
      await root.removeEntry(name);
    }
  }
}

test("a full quota refuses writes, keeps reading, and loses nothing", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const tab = await joinedTab(await visitorWithQuota(t, 100 * MB), archive.ticket);
  await tab.evaluate(setFull, true);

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

  await tab.evaluate(setFull, false);
  kept.push("there is room again");
  await until("writing works", async () => (await publish(tab, kept.at(-1))).code === "ok");
  await until("the archive has it all", async () => (await archive.texts()).length >= kept.length);
  assert.deepEqual(brief(await archive.texts()), brief(kept));
  await untilShown(tab, kept.at(-1));
});

test("large messages in an unopened channel do not use up the quota", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const files = await archive.space.createTopic("files");
  const tab = await joinedTab(await visitorWithQuota(t, 60 * MB), archive.ticket);
  const large = (index) => `${index} `.padEnd(MB, "x");
  for (let index = 0; index < 20; index += 1) {
    await files.publish(large(index));
    assert.deepEqual(await publish(tab, `after ${index}`), { code: "ok" });
  }
  // This takes the same way as the large messages, and follows them.
  await archive.general.publish("after them all");
  await untilShown(tab, "after them all");
  assert.deepEqual(await publish(tab, "last"), { code: "ok" });
  await until("the archive has it", async () => (await archive.texts()).includes("last"));
  assert.deepEqual(await tab.evaluate(() => app.states), ["starting", "running"]);
});

test(
  "cleared site data ends the node in every tab, and the next has a new key",
  chromiumOnly("only Chromium's protocol clears a site's data"),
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
      assert.match(status.reason, /^Not updated any more: the browser has deleted/);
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

test(
  "in a browser's own topic, its messages are pending until it has an archive",
  LIMIT,
  async (t) => {
    const archive = await Archive.of(t);
    const browser = await visitor(t);
    const relays = [`http://127.0.0.1:${archive.network.port}`];
    const pending = (tab) => tab.evaluate(async () => (await app.channel.status()).pending);
    const owner = await blankTab(browser);
    await owner.evaluate((relays) => app.open({ relays }), relays);
    const ticket = await owner.evaluate(async () => {
      app.channel = await app.node.createTopic("own");
      await app.channel.publish("from the owner");
      return app.channel.ticket();
    });
    const member = await blankTab(browser, (await WebServer.of(t)).origin);
    await member.evaluate(async (ticket) => {
      await app.open();
      app.channel = await app.node.joinTopic(ticket);
      app.timeline = app.channel.timeline();
    }, ticket);
    await untilShown(member, "from the owner");
    await publish(member, "from a member");
    await until("the member's message is not pending", async () => (await pending(member)) === 0);
    assert((await pending(owner)) > 0);

    await owner.evaluate((id) => app.channel.grant(id, { role: "archive" }), archive.node.id);
    await archive.node.joinTopic(ticket, { role: "archive", useRelay: true });
    await until("the owner's message is not pending", async () => (await pending(owner)) === 0);
  },
);
