// The dashboard as a person meets it: what it shows, and that it does not say more than is true.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { launch, open } from "./support/browser.js";
import { logIn, openSpace, openTab, openTopic } from "./support/dashboard.js";
import { Node, lines } from "./support/node.js";
import { FlakyProxy } from "./support/proxy.js";
import { until } from "./support/wait.js";

let browser;
before(async () => { browser = await launch(); });
after(async () => { await browser?.close(); });

const badge = (page) => page.locator("#badge");

const untilBadge = (page, text) => badge(page).filter({ hasText: text }).waitFor();

test("a link opens the dashboard once", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  await page.goto(node.link);
  await untilBadge(page, "synced");
  assert.equal(new URL(page.url()).hash, "", "the code stays in the address");
  await page.reload();
  await untilBadge(page, "synced");

  const other = await open(t, browser);
  await other.goto(node.link);
  await other.getByText("This link was used").waitFor();
  assert.equal(await other.locator("#board").isVisible(), false);
  const fresh = await node.osier("dashboard");
  await other.getByLabel(/paste the link/).fill(fresh);
  await other.keyboard.press("Enter");
  await untilBadge(other, "synced");
});

test("without a link nothing is shown", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  await page.goto(node.base);
  await page.getByRole("heading", { name: "This page needs a link" }).waitFor();
  await page.getByLabel(/paste the link/).fill("0".repeat(64));
  await page.getByRole("button", { name: "Open" }).click();
  await page.getByRole("alert").filter({ hasText: "not this node's" }).waitFor();
  assert.equal(await page.locator("#topics li").count(), 0);
});

test("a join goes from syncing with progress to synced, and says so", async (t) => {
  const archive = await Node.start(t);
  const ticket = await archive.newTopic("news");
  await archive.publish("news", lines(50000));
  const { id } = await archive.topic("news");
  const joiner = await Node.start(t);
  const page = await open(t, browser);
  await page.goto(joiner.link);
  await page.locator("#topics a").first().waitFor();
  await page.evaluate(() => {
    window.states = [];
    new MutationObserver(() => {
      const strip = document.querySelector("#strip");
      const link = [...document.querySelectorAll("#topics a")].find((a) =>
        a.querySelector(".name").textContent === "news");
      const state = [
        document.querySelector("#name").textContent,
        document.querySelector("#badge").textContent,
        Number(strip.getAttribute("aria-valuenow")),
        Number(strip.getAttribute("aria-valuemax")),
        link?.querySelector(".badge").textContent,
      ];
      window.states.push(state);
    }).observe(document.body, { childList: true, subtree: true, attributes: true });
  });
  await page.evaluate((id) => { location.hash = `topic=${id}`; }, id);
  await joiner.osier("topic", "join", ticket);
  await until("entries come", async () => {
    const [provider] = (await joiner.topic(id)).providers;
    return provider.expected > 0 && provider.received > 0;
  });
  // It is held still until the page has shown how far it is, well within the deadline.
  archive.pause();
  await page.getByRole("progressbar", { name: "Entries received" }).first().waitFor();
  archive.resume();
  await page.getByText(/^All of it is here: 50,?000 entries/).waitFor();
  await page.locator("#messages li").first().getByText("line 50000").waitFor();
  const states = (await page.evaluate(() => window.states)).filter(([name]) => name === "news");
  const moving = states.filter(([, , now, max]) => max > 0 && now < max);
  assert.ok(moving.length > 0, "no progress was shown");
  const words = [...new Set(states.map(([, words]) => words))];
  assert.deepEqual(words, ["syncing", "synced"]);
  const shown = moving.map(([, , now]) => now);
  assert.deepEqual(shown, [...shown].sort((a, b) => a - b), "progress went back");
  assert.match(await page.locator("#say").textContent(), /news: synced/);
  await openTab(page, "Sync");
  const row = page.locator("#providers li");
  await row.filter({ hasText: archive.id.slice(0, 8) }).filter({ hasText: "done" }).waitFor();
  await row.filter({ hasText: "archive, trusted, owner" }).waitFor();
});

test("why it is not complete: which provider, which outcome, which deadline", async (t) => {
  const archive = await Node.start(t);
  const ring = await Node.start(t, { OSIER_LIMITS_REPLAY_ENTRIES: "100" });
  const joiner = await Node.start(t);
  const ticket = await archive.newTopic("news");
  await archive.publish("news", lines(400));
  await ring.osier("topic", "join", ticket, "--role", "replay");
  await ring.untilPhase("news", "synced");
  await until("the ring has dropped entries", async () =>
    (await ring.topic("news")).entries <= 200);
  const ways = await ring.ticket("news");
  await archive.kill();

  const page = await open(t, browser);
  await page.goto(joiner.link);
  await page.locator("#topics a").first().waitFor();
  await openTab(page, "Sync");
  await joiner.osier("topic", "join", ways);
  await joiner.osier("trust", "add", "news", ring.id, "--role", "replay");
  await page.locator("#topics a", { hasText: "news" }).click();
  const dead = page.locator("#providers li", { hasText: archive.id.slice(0, 8) });
  await dead.locator(".deadline", { hasText: /trying for another \d/ }).waitFor();
  await page.locator("#verdict", { hasText: `Waiting for the archive` }).waitFor();
  await page.locator("#waiting", { hasText: archive.id.slice(0, 8) }).waitFor();

  await untilBadge(page, "recent history only");
  await dead.locator(".badge", { hasText: "not connected" }).waitFor();
  await page.locator("#badge-more", { hasText: "1 provider failing" }).waitFor();
  await page.locator("#verdict", { hasText: "No trusted archive can be reached" }).waitFor();
  await page.locator("#activity", { hasText: `${archive.id.slice(0, 8)}: ` }).waitFor();

  await archive.run();
  await untilBadge(page, "synced");
  await page.locator("#verdict").getByText("All of it is here: 400 entries").waitFor();
  assert.equal(await page.locator("#badge-more").isVisible(), false);
});

test("a topic without a reachable provider fails, with the reason", async (t) => {
  const archive = await Node.start(t);
  const ticket = await archive.newTopic("news");
  await archive.kill();
  const joiner = await Node.start(t);
  await joiner.osier("topic", "join", ticket);
  const page = await open(t, browser);
  await page.goto(joiner.link);
  await page.locator("#topics a", { hasText: "news" }).click();
  await untilBadge(page, "failed");
  const why = page.locator("#verdict", { hasText: "No trusted provider could complete it" });
  await why.filter({ hasText: archive.id.slice(0, 8) }).waitFor();
});

test("a member sees in local time up to when its history is proven", async (t) => {
  const owner = await Node.start(t);
  const ticket = await owner.newTopic("news");
  const member = await Node.start(t);
  await member.osier("topic", "join", ticket);
  const page = await logIn(t, browser, member);
  await openTopic(page, "news");
  await untilBadge(page, "synced");
  await owner.kill();
  await untilBadge(page, "failed");
  const proof = /^Everything up to [^TZ]*\d\d:\d\d:\d\d is here\. The owner [0-9a-f]{8} /;
  await page.locator("#verdict", { hasText: proof }).waitFor();
  await page.locator("#verdict code", { hasText: "osier run" }).waitFor();
  assert.doesNotMatch(await page.locator("#verdict").textContent(), /declare-complete/);
});

test("a failing provider reads the same while it is retried", async (t) => {
  const archive = await Node.start(t);
  const ticket = await archive.newTopic("news");
  await archive.kill();
  const joiner = await Node.start(t);
  await joiner.osier("topic", "join", ticket);
  const page = await logIn(t, browser, joiner);
  await openTopic(page, "news");
  await openTab(page, "Sync");
  await untilBadge(page, "failed");
  await page.evaluate(() => {
    window.seen = new Set();
    new MutationObserver(() => {
      const parts = document.querySelectorAll("#topics, .hero, #waiting, .who, .how");
      window.seen.add([...parts].map((it) => it.textContent).join());
    }).observe(document.body, { childList: true, subtree: true, attributes: true });
    // The pause between two dials is under a second, and can fall between two of the page's own
    // refreshes every time. Navigating refreshes at once.
    setInterval(() => window.dispatchEvent(new Event("hashchange")), 100);
  });
  for (const hasText of ["trying again in", "trying again now", "trying again in"]) {
    await page.locator(".deadline", { hasText }).waitFor();
  }
  const seen = await page.evaluate(() => [...window.seen]);
  assert.equal(seen.length, 1, seen.join("\n---\n"));
});

test("synced does not outlive the connection to the archive", async (t) => {
  const archive = await Node.start(t);
  const ticket = await archive.newTopic("news");
  await archive.publish("news", lines(5));
  const joiner = await Node.start(t);
  await joiner.osier("topic", "join", ticket);
  await joiner.untilPhase("news", "synced");
  const page = await open(t, browser);
  await page.goto(joiner.link);
  await page.locator("#topics a", { hasText: "news" }).click();
  await page.locator("#verdict").getByText("All of it is here: 5 entries").waitFor();
  await openTab(page, "Sync");
  await archive.end();
  await untilBadge(page, "behind");
  await page.locator("#verdict", { hasText: /It was synced, but .* lost/ }).waitFor();
  await untilBadge(page, "failed");
  await archive.run();
  await untilBadge(page, "synced");
  await page.locator("#activity", { hasText: "up to date again" }).waitFor();
});

test("several topics as one", async (t) => {
  const archive = await Node.start(t);
  await archive.osier("space", "new", "team");
  for (const name of ["news", "talk"]) {
    await archive.newTopic(name);
    await archive.publish(name, lines(20));
    await archive.osier("space", "add", "team", name);
  }
  const joiner = await Node.start(t);
  const page = await open(t, browser);
  await page.goto(joiner.link);
  await joiner.osier("space", "join", await archive.ticket("team"));
  const space = page.getByRole("region", { name: "Spaces" }).getByRole("link", { name: /^team/ });
  await space.filter({ hasText: "team" }).filter({ hasText: "All topics are synced" }).waitFor();
  await space.locator(".badge", { hasText: "synced" }).waitFor();
  const listed = page.getByRole("list", { name: "Topics of team" }).locator(".name");
  await until("both topics are under the space", async () => (await listed.count()) === 2);
  assert.deepEqual(await page.locator("#topics .name").allTextContents(), ["lobby"]);
  await openSpace(page, "team");
  await page.getByRole("link", { name: "Ticket, access and sync" }).click();
  await openTab(page, "Invite");
  await page.getByText("gives access to all of its topics").waitFor();
});

test("the page opens on a topic, and not on the list of its space", async (t) => {
  const node = await Node.start(t);
  await node.osier("space", "new", "a team");
  const page = await open(t, browser);
  await page.goto(node.link);
  await page.getByRole("heading", { name: "lobby" }).waitFor();
});

test("a stream that breaks resumes where it stopped", async (t) => {
  const node = await Node.start(t);
  await node.publish("lobby", lines(5, "before"));
  const proxy = await FlakyProxy.to(t, node.address);
  const page = await open(t, browser);
  await page.goto(`${proxy.base}/${new URL(node.link).hash}`);
  const dots = page.locator("#graph circle");
  await until("five entries are shown", async () => (await dots.count()) === 5);
  const link = page.locator("#link");
  await link.filter({ hasText: "live" }).waitFor();
  proxy.cut();
  await link.filter({ hasText: "did not answer; trying again" }).waitFor();
  assert.equal(await page.evaluate(() => document.body.classList.contains("stale")), true);
  await node.publish("lobby", lines(3, "meanwhile"));
  const end = (await node.topic("lobby")).position;
  proxy.mend();
  await until("what was missed is shown", async () => (await dots.count()) === 8);
  await link.filter({ hasText: "live" }).waitFor();
  const taken = proxy.requests.filter(({ url, last }) => url.includes("/events") && last !== null);
  await until("its messages are too", async () => (await page.locator("#messages li").count()) === 8);
  assert.match(taken.at(-1).last, new RegExp(`^${Number(end) - 3}-[0-9a-f]{16}$`));
});

test("a node that was restarted asks for another link", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  await page.goto(node.link);
  await untilBadge(page, "synced");
  await node.kill();
  await page.locator("#link", { hasText: "trying again" }).waitFor();
  await node.run();
  await page.getByRole("alert").filter({ hasText: "restarted" }).waitFor();
  await page.goto(node.link);
  await untilBadge(page, "synced");
});

test("the keyboard reaches everything", async (t) => {
  const node = await Node.start(t);
  await node.newTopic("alpha");
  await node.newTopic("beta");
  await node.publish("alpha", lines(4));
  const page = await open(t, browser);
  await page.goto(node.link);
  await page.locator("#topics a").nth(2).waitFor();
  const focused = () => page.evaluate(() => document.activeElement.textContent.trim());
  await page.keyboard.press("Tab");
  assert.match(await focused(), /Skip to the topic/);
  await page.locator("#topics a").first().focus();
  await page.keyboard.press("ArrowDown");
  assert.match(await focused(), /^beta/);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "beta" }).waitFor();
  await page.keyboard.press("ArrowUp");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "alpha" }).waitFor();
  assert.equal(await page.locator("#topics a[aria-current=page]").count(), 1);

  const dots = page.locator("#graph circle");
  await until("the entries are shown", async () => (await dots.count()) === 4);
  await page.getByRole("tab", { name: "Messages" }).focus();
  for (const name of ["Invite", "Access", "Sync"]) {
    await page.keyboard.press("ArrowRight");
    await page.getByRole("tabpanel", { name }).waitFor();
  }
  await page.locator("#graph").focus();
  await page.keyboard.press("ArrowLeft");
  const entry = page.locator("#graph-entry");
  await entry.filter({ hasText: "line 4" }).waitFor();
  await page.keyboard.press("ArrowLeft");
  await entry.filter({ hasText: "line 3" }).waitFor();
  await page.keyboard.press("Escape");
  await entry.filter({ hasNotText: "line" }).waitFor({ state: "attached" });
});

test("both themes, small screens, and labels for screen readers", async (t) => {
  const node = await Node.start(t);
  const viewport = { width: 360, height: 700 };
  const page = await open(t, browser, { colorScheme: "dark", viewport });
  await page.goto(node.link);
  await page.getByRole("heading", { name: "Topics" }).waitFor();
  await openTopic(page, "lobby");
  await untilBadge(page, "synced");
  const ground = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const dark = await ground();
  await page.getByRole("button", { name: /dark and light/ }).click();
  assert.notEqual(await ground(), dark);
  await page.reload();
  await untilBadge(page, "synced");
  assert.notEqual(await ground(), dark, "the choice is forgotten");
  await openTab(page, "Sync");
  const wide = await page.evaluate(() => document.documentElement.scrollWidth);
  assert.ok(wide <= 360, `the page is ${wide} wide on a screen of 360`);
  for (const name of ["Providers", "Missing entries", "The last entries"]) {
    await page.getByRole("heading", { name }).waitFor();
  }
  assert.equal(await page.locator("svg[role=img]:not([aria-label])").count(), 0);
});
