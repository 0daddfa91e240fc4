// Reading and writing messages in the dashboard.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";

import { launch } from "./support/browser.js";
import { audit, logIn, message, openTopic, press, send } from "./support/dashboard.js";
import { Node, lines } from "./support/node.js";
import { until } from "./support/wait.js";

let browser;
before(async () => {
  browser = await launch();
});
after(async () => {
  await browser?.close();
});

const shown = (page) => page.locator("#messages .body").allTextContents();

async function showAll(page) {
  await page.locator("#older").waitFor();
  await until("the oldest message is shown", async () => {
    await press(page, "Show older messages");
    await page.locator("#older [aria-disabled]").waitFor({ state: "detached" });
    return page.locator("#older").isHidden();
  });
}

test("paging shows every message once and in order while new ones arrive", async (t) => {
  const node = await Node.start(t);
  await node.publish("lobby", lines(170));
  const page = await logIn(t, browser, node);
  await message(page, "line 170").waitFor();
  assert.deepEqual(await shown(page), lines(170).slice(-50).reverse());
  await press(page, "Show older messages");
  await message(page, "line 71").waitFor();
  await node.publish("lobby", lines(3, "new"));
  await message(page, "new 3").waitFor();
  assert.equal((await shown(page)).at(-1), "line 71");
  await showAll(page);
  assert.deepEqual(await shown(page), [...lines(170), ...lines(3, "new")].reverse());
});

test("paging crosses the gap that a revocation leaves", async (t) => {
  const [owner, writer] = [await Node.start(t), await Node.start(t)];
  await owner.osier("topic", "new", "news", "--writing", "granted");
  await owner.publish("news", lines(3));
  await owner.osier("grant", "news", writer.id, "--role", "peer");
  await writer.osier("topic", "join", await owner.ticket("news"));
  await writer.untilPhase("news", "synced");
  await writer.publish("news", lines(300, "spam"));
  await until("the spam has arrived", async () => (await owner.topic("news")).entries === 304);
  await owner.osier("revoke", "news", writer.id, "--after", "none");
  const page = await logIn(t, browser, owner);
  await openTopic(page, "news");
  await showAll(page);
  assert.deepEqual(await shown(page), lines(3).reverse());
});

test("markup, bytes, long texts and Nostr events are shown as readable text", async (t) => {
  const node = await Node.start(t);
  const markup = '<b>bold</b> <img src="x"> `code` &amp;';
  const entries = [markup, { base64: "/wAB" }, "a\0b", "x".repeat(5000), "שלום 🌿"];
  await node.api("POST", "/v1/topics/lobby/entries", { entries });
  const events = new URL("./support/events.jsonl", import.meta.url);
  await node.api("POST", "/v1/topics/lobby/nostr", await readFile(events));
  const page = await logIn(t, browser, node);
  const readable = [markup, "Binary data, 3 bytes", "ff 00 01", "a\ufffdb", "שלום 🌿"];
  for (const text of [...readable, 'A "quoted" <i>note</i>', "Ada Counts herons"]) {
    await message(page, text).waitFor();
  }
  await page.getByText(/^Nostr encrypted message, key/).waitFor();
  assert.equal(await page.locator("#messages .body *").count(), 0);
  const note = page.locator("#messages li", { hasText: "Nostr note" });
  await note.getByText("Raw event").click();
  assert.equal(JSON.parse(await note.locator("code").innerText()).kind, 1);
  await audit(page, "contents");
  assert.ok(!(await shown(page)).includes(entries[3]));
  await press(page, "Show all");
  assert.ok((await shown(page)).includes(entries[3]));
});

test("a draft survives refreshes, other topics and a restart of the node", async (t) => {
  const node = await Node.start(t);
  const page = await logIn(t, browser, node);
  const draft = page.getByLabel("Your message");
  await draft.fill("ad");
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.type("b");
  await node.newTopic("alpha");
  await node.publish("lobby", lines(80));
  await message(page, "line 80").waitFor();
  await page.getByText("2 of 2 complete").waitFor();
  await page.keyboard.type("c");
  assert.equal(await draft.inputValue(), "abcd");
  await openTopic(page, "alpha");
  assert.equal(await draft.inputValue(), "");
  assert.deepEqual(await shown(page), []);
  await openTopic(page, "lobby");
  await node.kill();
  await press(page, "Send");
  await page.locator("#composer").getByText("The node did not answer").waitFor();
  await node.run();
  await page.getByLabel(/paste the link/).fill(node.link);
  await press(page, "Open");
  await press(page, "Send");
  await message(page, "abcd").waitFor();
});

test("a slow send says what it waits for, goes once and keeps later typing", async (t) => {
  const node = await Node.start(t);
  const page = await logIn(t, browser, node);
  const draft = page.getByLabel("Your message");
  node.pause();
  await send(page, "first");
  await page.getByText("Waiting for this node to store the message").waitFor();
  await draft.press("Enter");
  await page.keyboard.type("second");
  node.resume();
  await until("the sent text is cleared", async () => (await draft.inputValue()) === "second");
  await page.keyboard.press("Shift+Enter");
  await page.keyboard.type("line");
  await page.keyboard.press("Enter");
  await message(page, "second line").waitFor();
  assert.deepEqual(await shown(page), ["second\nline", "first"]);
});
