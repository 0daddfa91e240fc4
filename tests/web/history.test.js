// A channel with 100,000 messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive, numbers } from "./support/archive.js";
import { chromiumOnly, visitor } from "./support/browser.js";
import { openChat, pending, say, texts, untilLast, untilStatus } from "./support/chat.js";
import { blankTab, site } from "./support/site.js";
import { until } from "./support/wait.js";

const COUNT = 100_000;

const LONG = chromiumOnly("it takes long, and tests the module rather than the browser");

test("a long channel", LONG, async (t) => {
  const archive = await Archive.of(t, COUNT);

  await t.test("a visitor reads, writes, reloads, goes offline and returns", async (t) => {
    const page = await openChat(await visitor(t), `${site.origin}/#${archive.ticket}`);
    assert.deepEqual(await texts(page), numbers(COUNT - 49, COUNT));
    const id = await page.textContent("#me b");

    // Older messages come in above, and the one that the reader looks at stays where it is.
    const first = page.getByText(`${COUNT - 49}`, { exact: true });
    const before = await first.evaluate((text) => {
      document.querySelector("#history").scrollTop = 0;
      return text.getBoundingClientRect().top;
    });
    await until("a page has come", async () => (await texts(page)).length >= 100);
    assert.deepEqual(await texts(page), numbers(COUNT - 99, COUNT));
    const after = await first.evaluate((text) => text.getBoundingClientRect().top);
    assert(Math.abs(after - before) <= 1, `the message has moved from ${before} to ${after}`);

    await say(page, "online");
    await until("an archive has it", async () => (await pending(page)) === 0);
    assert.equal((await archive.texts()).at(-1), "online");
    await page.reload();
    await untilStatus(page, "proven");
    assert.equal((await texts(page)).at(-1), "online");
    assert.equal(await page.textContent("#me b"), id);

    archive.network.cut();
    await say(page, "offline");
    await untilStatus(page, "unproven");
    assert.equal(await pending(page), 1);
    await page.reload();
    await untilLast(page, "offline");
    await say(page, "offline, after a reload");
    assert.notEqual(await page.getAttribute("#status", "data-state"), "proven");
    assert.equal(await pending(page), 2);
    assert.equal((await archive.texts()).at(-1), "online");
    await archive.general.publish("meanwhile");

    archive.network.mend();
    await untilLast(page, "meanwhile");
    await untilStatus(page, "proven");
    await until("an archive has them", async () => (await pending(page)) === 0);
    const end = ["online", "offline", "offline, after a reload", "meanwhile"];
    assert.deepEqual((await archive.texts()).slice(-4), end);
    assert.deepEqual((await texts(page)).slice(-4), end);

    // It was a light node all along.
    const tab = await blankTab(page.context());
    await tab.evaluate(() => app.open());
    const info = await tab.evaluate(async () => (await app.node.topic("general")).info());
    assert.equal(info.role, "replay");
    assert(info.entries < COUNT / 10, `it holds ${info.entries} entries`);
  });

  await t.test("a full peer keeps its connection through the whole download", async (t) => {
    archive.network.mend();
    const tab = await blankTab(await visitor(t));
    await tab.evaluate(() => app.open());
    const { types, info } = await tab.evaluate(
      async (ticket) => {
        const topic = await app.node.joinTopic(ticket, { role: "peer" });
        const types = new Set();
        for await (const event of topic.follow({ after: "now" })) {
          types.add(event.type === "sync_ended" ? `sync_ended ${event.outcome}` : event.type);
          if (event.type === "history_synced" || event.status?.complete) break;
        }
        return { types: [...types], info: await topic.info() };
      },
      await archive.general.ticket(),
    );
    assert.deepEqual(
      types.filter((type) => /lost|silent|down|degraded|failed|disconnected/.test(type)),
      [],
    );
    assert.deepEqual(await tab.evaluate(() => app.states), ["starting", "running"]);
    assert.equal(info.status.complete, true);
    assert.equal(info.state_hash, (await archive.general.info()).state_hash);
  });
});
