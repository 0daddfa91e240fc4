// The chat example, started by its own command.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { Archive, binary } from "./support/archive.js";
import { visitor } from "./support/browser.js";
import { openChat, pending, say, texts, untilLast, untilStatus } from "./support/chat.js";
import { emptyDir } from "./support/files.js";
import { WebServer } from "./support/server.js";
import { joinedTab, publish } from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

/**
 * @param {import("node:test").TestContext} t
 * @returns {Promise<{ link: string, stop: () => Promise<void> }>} `link` is what the command prints.
 */
async function serve(t) {
  const script = fileURLToPath(new URL("../../sdk/chat/serve.js", import.meta.url));
  const child = spawn(
    process.execPath,
    [script, "--port=0", `--data=${join(emptyDir(), "data")}`],
    {
      env: { ...process.env, OSIER_BIN: binary },
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  const ended = once(child, "exit");
  const stop = async () => {
    child.kill();
    await ended;
  };
  t.after(stop);
  for await (const line of createInterface(child.stdout)) {
    if (line.startsWith("http://127.0.0.1:")) return { link: line, stop };
  }
  return assert.fail("the command has printed no link");
}

test("the chat", LIMIT, async (t) => {
  const { link, stop } = await serve(t);
  const one = await openChat(await visitor(t), link);
  const narrow = { colorScheme: "dark", viewport: { width: 360, height: 640 } };
  const two = await openChat(await visitor(t, narrow), link);

  await t.test("the first message asks the browser to keep the data", async () => {
    const page = await openChat(one.context(), link);
    await page.evaluate(() => {
      globalThis.requests = 0;
      navigator.storage.persist = async () => {
        requests += 1;
        return false;
      };
    });
    await page.getByRole("button", { name: "random" }).click();
    await say(page, "first");
    await say(page, "second");
    await until("it has asked", () => page.evaluate(() => requests > 0));
    assert.equal(await page.evaluate(() => requests), 1);
    await page.close();
    await two.locator("nav .unread", { hasText: "random" }).click();
    await untilLast(two, "second");
    await untilStatus(two, "proven");
    await two.getByRole("button", { name: "general" }).click();
    await untilStatus(two, "proven");
  });

  await t.test("two browsers talk through one node", async () => {
    assert.equal(await one.textContent("#start"), "This is the beginning of #general.");
    await say(one, "from browser one");
    await untilLast(two, "from browser one");
    await say(two, "from browser two");
    await untilLast(one, "from browser two");
    const authors = [await one.textContent("#me b"), await two.textContent("#me b")];
    assert.notEqual(authors[0], authors[1]);
    assert.deepEqual(await one.locator("#messages b").allTextContents(), authors);
  });

  await t.test("typing shows in the other browser", async () => {
    const expected = `${await two.textContent("#me b")} is typing…`;
    await until(expected, async () => {
      await two.press("#text", "x");
      return (await one.textContent("#typing")) === expected;
    });
    await until("it goes away", async () => (await one.textContent("#typing")) === "");
  });

  await t.test("markup stays text", async () => {
    const markup = '<img src="x" onerror="document.title = 1"><script>alert(1)</script> &amp;';
    await say(one, markup);
    await untilLast(two, markup);
    assert.equal(await two.locator("#messages .text *").count(), 0);
  });

  await t.test("only the author can retract, also with the keyboard", async () => {
    await say(one, "a mistake");
    await untilLast(two, "a mistake");
    const buttons = two.locator("#messages li").last().getByRole("button");
    assert.equal(await buttons.filter({ hasText: /Retract|Edit/ }).count(), 0);
    await one.keyboard.press("Shift+Tab");
    // A reaction meanwhile leaves the focus where it is.
    await two.locator("#messages li article").last().hover();
    await buttons.filter({ hasText: "😂" }).click();
    await one.getByRole("button", { name: "😂 1" }).waitFor();
    await one.keyboard.press("Enter");
    await untilLast(one, "This message was retracted.");
    await untilLast(two, "This message was retracted.");
  });

  await t.test(
    "names, edits and reactions reach the other browser, and survive a reload",
    async () => {
      one.once("dialog", (dialog) => dialog.accept("<b>first</b>"));
      await one.getByRole("button", { name: "Set your name" }).click();
      await say(one, "on Monday");
      const last = (page) => page.locator("#messages li").last();
      const press = async (page, name) => {
        await last(page).locator("article").hover();
        await last(page).getByRole("button", { name }).click();
      };
      await until("it is archived", async () => (await pending(one)) === 0);
      one.once("dialog", (dialog) => dialog.accept("on Friday"));
      await press(one, "Edit");
      await untilLast(two, "on Friday");
      await press(two, "👍");
      await last(one).getByRole("button", { name: "👍 1", pressed: false }).waitFor();
      await press(one, "👍 1");

      await two.reload();
      await untilLast(two, "on Friday");
      await last(two).getByRole("button", { name: "👍 2", pressed: true }).waitFor();
      await until("the name is shown", async () => {
        return (await last(two).locator("b").textContent()) === "<b>first</b>";
      });
      await press(two, "👍 2");
      await last(one).getByRole("button", { name: "👍 1", pressed: true }).waitFor();
    },
  );

  await t.test("both layouts are accessible, and fit their windows", async () => {
    for (const page of [one, two]) {
      await page.evaluate(axe.source);
      const { violations } = await page.evaluate(() => window.axe.run());
      assert.deepEqual(
        violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
        [],
      );
      assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    }
  });

  await t.test("each channel has its own messages, and an unread count", async () => {
    await one.getByRole("button", { name: "ideas" }).click();
    await untilStatus(one, "proven");
    assert.deepEqual(await texts(one), []);
    await say(one, "an idea");
    await say(one, "another idea");
    await two.locator('nav [data-unread="2"]', { hasText: "ideas" }).waitFor();
    await two.reload();
    await two.locator('nav [data-unread="2"]', { hasText: "ideas" }).click();
    await untilLast(two, "another idea");
    assert.equal(await two.locator("nav .unread").count(), 0);
  });

  await t.test("a link without a valid ticket says so", async () => {
    for (const fragment of ["", "#nonsense"]) {
      const page = await one.context().newPage();
      await page.goto(`${new URL(link).origin}/${fragment}`);
      await untilStatus(page, "failed");
      assert.match(await page.textContent("#status"), /ticket/);
    }
  });

  await t.test("a tab that was frozen writes after the command has ended", async () => {
    await stop();
    await two.evaluate(() => {
      document.dispatchEvent(new Event("freeze"));
      document.dispatchEvent(new Event("resume"));
    });
    await say(two, "without a server");
  });
});

test("the chat folds messages from the future into one line", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  const wrongClock = await WebServer.of(t);
  wrongClock.inWorkers(() => {
    const { now } = Date;
    Date.now = () => now() + 365 * 24 * 3_600_000;
  });
  const ahead = await joinedTab(browser, archive.ticket, wrongClock.origin);
  for (let count = 1; count <= 40; count += 1) await publish(ahead, `ahead ${count}`);
  await until("the archive has them", async () => (await archive.general.info()).entries >= 43);

  const page = await openChat(browser, `${(await WebServer.of(t)).origin}/#${archive.ticket}`);
  await say(page, "now");
  assert.deepEqual(await texts(page), ["1", "2", "3", "now"]);
  const line = page.getByRole("button", { name: "Show 40 messages dated in the future" });
  await line.click();
  await untilLast(page, "ahead 40");
  await page.getByRole("button", { name: "Hide 40 messages dated in the future" }).click();
  await untilLast(page, "now");
});
