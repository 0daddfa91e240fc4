// States that only a lying or overloaded peer causes, made by patching the node's responses.
// dashboard.test.js covers those that real nodes can reach.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { launch, open } from "./support/browser.js";
import { audit, openTab } from "./support/dashboard.js";
import { Node } from "./support/node.js";

let browser;
before(async () => { browser = await launch(); });
after(async () => { await browser?.close(); });

const ID = (digit) => digit.repeat(64);

const PROVIDER = {
  node: ID("a"), trusted: true, rank: 100, role: "archive", connected: true, outcome: "drained",
  detail: "", why: "it sent all it holds, and that is proven", session: "b".repeat(32),
  session_age_ms: null, received: 0, expected: null, deadline_ms: null, retry_ms: null,
  badge: { kind: "synced", text: "done" },
};

const status = (kind, text, more) => ({
  complete: kind === "synced", badge: { kind, text: kind }, details: text, brief: `briefly ${kind}`,
  progress: null, missing: null, ...more,
});

/** Patches to a real topic, and what the page must show besides their status. */
const STATES = {
  synced: {
    topic: { phase: "synced", status: status("synced", "All here."), providers: [PROVIDER] },
  },
  behind: {
    topic: { phase: "behind", status: status("behind", "There is more.", { missing: 1200 }) },
    lag: "At least 1,200 entries are missing now.",
  },
  degraded: {
    topic: {
      phase: "syncing",
      waiting: [ID("d")],
      status: status("degraded", "Waiting for the peer.", {
        missing: 10, progress: { received: 30, expected: 40 },
      }),
      providers: [
        { ...PROVIDER, outcome: "refused", why: "it refused: it is busy", retry_ms: 60000,
          badge: { kind: "degraded", text: "refused" } },
        { ...PROVIDER, node: ID("d"), role: "peer", rank: 200, outcome: "streaming",
          why: "it is sending entries", received: 30, expected: 40, deadline_ms: 4000,
          badge: { kind: "syncing", text: "syncing" } },
      ],
    },
    lag: "At least 10 entries are missing now.",
    provider: /refused.*It refused: it is busy\..*trying again in \d/s,
  },
  diverged: { topic: { phase: "diverged", status: status("diverged", "They disagree.") } },
};

/** Patches the node's only topic with the returned object's `topic`. */
async function changing(page) {
  const change = { topic: {} };
  await page.route("**/v1/topics", async (route) => {
    // At the end of a test the node stops before the page does.
    const answer = await route.fetch().catch(() => null);
    if (!answer) return route.abort();
    const [topic] = (await answer.json()).topics;
    for (const key of Object.keys(change.topic)) assert.ok(key in topic, `${key} is no field`);
    await route.fulfill({ response: answer, json: { topics: [{ ...topic, ...change.topic }] } });
  });
  return change;
}

test("archives that are away, a declaration and forks stay visible", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  const change = await changing(page);
  const since = Date.UTC(2020, 5, 15, 12);
  change.topic = {
    status: status("synced", "The archive dddddddd has been away since 2020-06-15T12:00:00.000Z."),
    declared_complete: since,
    forks: [{ author: ID("e"), seq: 4, one: ID("1"), other: ID("2") }], more_forks: 2,
  };
  await page.goto(node.link);
  await page.getByText(/The archive dddddddd has been away since \d+ Jun 2020/).waitFor();
  const facts = await page.locator("#facts").textContent();
  assert.match(facts, /declared complete\d+ Jun 2020.*eeeeeeee at entry 4, 2 more/);
});

test("every state has its badge and its reason", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  const change = await changing(page);
  await page.goto(node.link);
  await openTab(page, "Sync");
  for (const [name, state] of Object.entries(STATES)) {
    change.topic = state.topic;
    await page.locator("#badge", { hasText: new RegExp(`^${name}$`) }).waitFor();
    await page.locator("#topics .badge", { hasText: name }).waitFor();
    await page.getByText(state.topic.status.details, { exact: true }).waitFor();
    if (state.lag) await page.locator("#lag-now", { hasText: state.lag }).waitFor();
    if (state.provider) {
      await page.locator("#providers li", { hasText: state.provider }).waitFor();
    }
    assert.match(await page.title(), new RegExp(`: ${name} - Osier$`));
    await audit(page, name);
  }
  await page.locator("#say", { hasText: "lobby: diverged" }).waitFor({ state: "attached" });
});

test("what is not complete comes first, and says why", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  await page.route("**/v1/topics", async (route) => {
    const answer = await route.fetch().catch(() => null);
    if (!answer) return route.abort();
    const [topic] = (await answer.json()).topics;
    const topics = [
      { ...topic, ...STATES.synced.topic, id: ID("1"), name: "alpha", entries: 7 },
      { ...topic, ...STATES.behind.topic, id: ID("2"), name: "beta" },
      { ...topic, id: ID("3"), name: "long".repeat(30), phase: "failed", synced: null,
        status: status("failed", "Nobody answers.") },
    ];
    await route.fulfill({ response: answer, json: { topics } });
  });
  await page.goto(node.link);
  const rows = page.locator("#topics li");
  await rows.nth(0).filter({ hasText: "briefly failed" }).waitFor();
  await rows.nth(1).filter({ hasText: "briefly behind" }).waitFor();
  await rows.nth(2).filter({ hasText: "briefly synced" }).waitFor();
  await page.getByText("1 of 3 complete").waitFor();
  const list = await page.locator("#topics").boundingBox();
  const detail = await page.locator("#detail").boundingBox();
  assert.ok(list.x + list.width <= detail.x, "a long name pushes the list below the topic");
});

test("the relay's figures are shown where one runs", async (t) => {
  const node = await Node.start(t);
  const page = await open(t, browser);
  let sent = 0;
  let runs = true;
  await page.route("**/v1/relay", (route) => {
    if (!runs) return route.fulfill({ json: { relay: null } });
    sent += 50;
    const relay = {
      url: "ws://127.0.0.1:7777", connections: 12, subscriptions: 34, events_in_total: sent,
      events_out_total: 2 * sent, refused_total: null, refused: [],
    };
    return route.fulfill({ json: { relay } });
  });
  await page.goto(node.link);
  const relay = page.getByRole("region", { name: "Relay" });
  await relay.getByText("ws://127.0.0.1:7777").waitFor();
  await relay.getByText(/^\d+\.\d\/s$/).first().waitFor();
  assert.equal(await relay.getByText("refused").count(), 0, "what is not counted is shown");
  runs = false;
  await relay.waitFor({ state: "hidden" });
});
