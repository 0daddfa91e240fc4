// Reading and writing messages in the dashboard.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";

import { launch, open } from "./support/browser.js";
import { audit, logIn, message, openTab, openTopic, press, send } from "./support/dashboard.js";
import { Node, lines } from "./support/node.js";
import { FlakyProxy } from "./support/proxy.js";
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

test("what a revocation has removed takes no place on the first screen", async (t) => {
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
  await message(page, "line 3").waitFor();
  assert.deepEqual(await shown(page), lines(3).reverse());
  assert.ok(await page.locator("#older").isHidden());
});

test("a writer retracts its own message, and readers see that", async (t) => {
  const [owner, member] = [await Node.start(t), await Node.start(t)];
  await member.osier("topic", "join", await owner.newTopic("news"));
  await owner.publish("news", ["oops"]);
  const [mine, theirs] = [await logIn(t, browser, owner), await logIn(t, browser, member)];
  for (const page of [mine, theirs]) {
    await openTopic(page, "news");
    await message(page, "oops").waitFor();
  }
  const retract = (page) => page.getByRole("button", { name: /^Retract the message/ });
  assert.equal(await retract(theirs).count(), 0);
  await retract(mine).click();
  await audit(mine, "retract");
  assert.match(await owner.osier("log", "news"), /oops/, "not before it is confirmed");
  await press(mine, "Retract");
  for (const page of [mine, theirs]) {
    await message(page, "Retracted").waitFor();
    assert.deepEqual(await shown(page), [""]);
  }
  assert.equal(await retract(mine).count(), 0);
  await openTab(theirs, "Sync");
  await until("the graph has forgotten the text", async () => {
    await theirs.locator("#graph").focus();
    for (const key of ["Escape", "ArrowLeft", "ArrowLeft"]) await theirs.keyboard.press(key);
    return /Retracted/.test(await theirs.locator("#graph-entry").textContent());
  });
});

test("the note says when messages may be missing, and a reader keeps their place", async (t) => {
  const node = await Node.start(t);
  await node.publish("lobby", lines(120));
  const proxy = await FlakyProxy.to(t, node.address);
  const page = await open(t, browser);
  await page.goto(`${proxy.base}/${new URL(node.link).hash}`);
  await press(page, "Show older messages");
  await message(page, "line 21").waitFor();
  const note = page.locator("#messages-note");
  const proven = await note.textContent();
  proxy.cut();
  await note.getByText("Messages may be missing").waitFor();
  proxy.mend();
  await until("the note is as before", async () => (await note.textContent()) === proven);
  assert.deepEqual(await shown(page), lines(120).slice(20).reverse());
});

test("a topic whose owner is away is not called empty", async (t) => {
  const [owner, member] = [await Node.start(t), await Node.start(t)];
  const ticket = await owner.newTopic("news");
  await owner.kill();
  await member.osier("topic", "join", ticket);
  const page = await logIn(t, browser, member);
  await openTopic(page, "lobby");
  const note = page.locator("#messages-note");
  await note.getByText("No messages yet").waitFor();
  await openTopic(page, "news");
  const { status } = await member.api("GET", "/v1/topics/news/messages");
  assert.equal(status.proven, false);
  await note.getByText(status.details.slice(0, 20)).waitFor();
  assert.doesNotMatch(await note.textContent(), /No messages yet/);
});

test("a hidden page gives its connections back", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  const streams = new Set();
  page.on("request", (request) => {
    if (/\/(events|timeline)\b/.test(request.url())) streams.add(request);
  });
  page.on("requestfailed", (request) => streams.delete(request));
  const hasStreams = (count) => () => streams.size === count;
  await page.goto(node.link);
  // A browser under test calls every page visible.
  const setHidden = (value) =>
    page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await until("two streams are open", hasStreams(2));
  await setHidden(true);
  await until("they are closed", hasStreams(0));
  await node.publish("lobby", ["meanwhile"]);
  await setHidden(false);
  await message(page, "meanwhile").waitFor();
});

test("any number of visible windows stay current, without Web Locks", async (t) => {
  const node = await Node.start(t);
  await node.publish("lobby", lines(120));
  const proxy = await FlakyProxy.to(t, node.address);
  const pages = [await open(t, browser)];
  const context = pages[0].context();
  // A page from another device over plain HTTP has none.
  await context.addInitScript(() => delete Navigator.prototype.locks);
  while (pages.length < 7) pages.push(await context.newPage());
  for (const page of pages) {
    const { link } = await node.api("POST", "/v1/links");
    await page.goto(`${proxy.base}/${new URL(link).hash}`);
    await message(page, "line 120").waitFor();
  }
  const inAll = (find) => Promise.all(pages.map((page) => find(page).waitFor()));
  const [first] = pages;
  await first.locator("#link", { hasText: "every few seconds" }).waitFor();
  for (const text of ["news", "more news"]) {
    await node.publish("lobby", [text]);
    await inAll((page) => message(page, text));
  }
  const activity = await first.locator("#activity li span").allTextContents();
  assert.deepEqual(activity, [...new Set(activity)], "a poll is no activity");

  await press(first, "Show older messages");
  await message(first, "line 23").waitFor();
  await first.locator("#link", { hasText: /^live$/ }).waitFor();
  await pages.at(-1).locator("#link", { hasText: "every few seconds" }).waitFor();

  proxy.cut();
  await inAll((page) => page.locator("#messages-note").getByText("Messages may be missing"));
  await inAll((page) => page.locator("body.stale"));
  proxy.mend();
  await node.publish("lobby", ["meanwhile"]);
  await inAll((page) => message(page, "meanwhile"));

  for (const page of pages.splice(2)) await page.close();
  await first.goto("about:blank");
  await pages[1].locator("#link", { hasText: /^live$/ }).waitFor();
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
