// Several tabs share one node, whatever happens to the one that runs it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { chromiumOnly, firefoxOnly, freezable, IS_FIREFOX, visitor } from "./support/browser.js";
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

/** @import { Page } from "playwright-core" */

const IN_WORKER = chromiumOnly("only Chromium's protocol evaluates code in a worker");
const FREEZE = chromiumOnly("only Chromium freezes tabs");
const CACHE = chromiumOnly("only Chromium's protocol reaches a page that returns from the cache");
const EXIT = firefoxOnly("only Firefox crashes if a worker is terminated while it uses a file");

/** @param {import("node:test").TestContext} t */
async function twoTabs(t, launch = visitor) {
  const archive = await Archive.of(t);
  const web = await WebServer.of(t);
  const browser = await launch(t);
  const leader = await joinedTab(browser, archive.ticket, web.origin);
  const other = await joinedTab(browser, archive.ticket, web.origin);
  return { archive, web, browser, leader, other };
}

/** Runs in a worker, which then panics, hangs or ends when a page tells it to. */
function obeyMishaps() {
  globalThis.mishaps = new BroadcastChannel("mishaps");
  mishaps.onmessage = ({ data }) => {
    if (data === "panic") osierPanicked("on purpose");
    if (data === "end") close();
    if (data === "hang") for (const end = Date.now() + 120_000; Date.now() < end;);
  };
}

/**
 * @param {Page} tab
 * @param {"panic" | "hang" | "end"} mishap
 */
function cause(tab, mishap) {
  return tab.evaluate((mishap) => new BroadcastChannel("mishaps").postMessage(mishap), mishap);
}

/**
 * Writes from `tab` without a pause, before, during and after `disturb`. The archive must end up with
 * each acknowledged message once, and each message of unknown outcome at most once.
 * @param {Page} tab
 * @param {Archive} archive
 * @param {() => Promise<unknown>} disturb
 * @returns {Promise<string[]>} The outcome of each write.
 */
async function writeThrough(tab, archive, disturb) {
  const acknowledged = () => tab.evaluate(() => app.written.filter((code) => code === "ok").length);
  await tab.evaluate(() => app.startWriting());
  await until("some writes are acknowledged", async () => (await acknowledged()) >= 5);
  await disturb();
  await until("the node runs again", () => {
    return tab.evaluate(() => app.states.filter((state) => state === "running").length > 1);
  });
  const before = await acknowledged();
  await until("writes go on", async () => (await acknowledged()) >= before + 5);
  const outcomes = await tab.evaluate(() => app.stopWriting());

  assert.equal((await publish(tab, "last")).code, "ok");
  await until("the archive has it all", async () => {
    const { authors, holes } = await archive.general.info();
    return authors === 2 && holes === 0 && (await archive.texts()).includes("last");
  });
  const { messages } = await archive.general.messages({ limit: 10_000 });
  outcomes.forEach((code, index) => {
    const copies = messages.filter(({ text }) => text === `w${index}`).length;
    const allowed = { ok: [1], unknown_outcome: [0, 1] }[code];
    assert(
      allowed?.includes(copies),
      `write ${index} ended with ${code}, and has ${copies} copies`,
    );
  });
  assert.deepEqual((await archive.general.info()).forks, []);
  await untilShown(tab, "last");
  await untilProven(tab);
  return outcomes;
}

test("a newer tab takes the node over, and the older ones go on", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const web = await WebServer.of(t);
  const browser = await visitor(t);
  const build = "/osier/dist/browser/build.js";
  web.replace(
    build,
    `${site.files.get(build).plain}`.replace(/RELEASE = .*/, 'RELEASE = "0.3.0";'),
  );
  const older = [];
  for (const _ of [1, 2]) older.push(await joinedTab(browser, archive.ticket, web.origin));
  web.rules.delete(build);

  const newer = await joinedTab(browser, archive.ticket, web.origin);
  assert((await older[0].evaluate(() => app.states)).includes("crashed"));
  for (const [index, tab] of older.entries()) {
    assert.equal((await publish(tab, `from ${index}`)).code, "ok");
    await untilShown(newer, `from ${index}`);
    await tab.close();
  }
  assert.equal((await publish(newer, "last")).code, "ok");
  const states = await newer.evaluate(() => app.states);
  assert.equal(states.filter((state) => state === "running").length, 1, "it has led all the time");
});

test("a tab opens while one of an earlier release keeps failing", LIMIT, async (t) => {
  const browser = await visitor(t);
  const older = await blankTab(browser);
  // Release 0.2.0 says this each time that it tries a store with a closed space.
  await older.evaluate(() => {
    const lobby = new BroadcastChannel("osier-default");
    const failure = { code: "crashed", what: "use a newer osier" };
    lobby.onmessage = ({ data }) => {
      if (data.type !== "who") return;
      lobby.postMessage({ type: "failed", worker: "older", failure, wasRunning: false });
    };
    globalThis.lobby = lobby;
  });
  const newer = await blankTab(browser);
  const { code, message } = await newer.evaluate(() => app.outcome(app.open()));
  assert.equal(code, "ok", message);
});

test("tabs share one node, and another name is another node", LIMIT, async (t) => {
  const { web, browser, leader, other } = await twoTabs(t);
  const id = await leader.evaluate(() => app.node.id);
  assert.match(id, /^[0-9a-f]{64}$/);
  assert.equal(await other.evaluate(() => app.node.id), id);
  await publish(leader, "from tab one");
  await publish(other, "from tab two");
  await untilShown(leader, "from tab two");
  await untilShown(other, "from tab two");
  assert.deepEqual(await shown(other), ["1", "2", "3", "from tab one", "from tab two"]);

  const apart = await blankTab(browser, web.origin);
  assert.notEqual(await apart.evaluate(() => app.open({ name: "second" })), id);
  assert.deepEqual(await apart.evaluate(() => app.node.spaces()), []);
});

test("a stream waits for its reader, and is freed when its tab goes away", IN_WORKER, async (t) => {
  const { leader, other } = await twoTabs(t);
  const [worker] = leader.workers();
  await worker.evaluate(async () => {
    const { Reply } = await import("/osier/wasm/osier_web.js");
    const { next, free } = Reply.prototype;
    Object.assign(globalThis, { open: new Set(), bytesRead: 0 });
    Reply.prototype.next = async function () {
      open.add(this);
      const chunk = await next.call(this);
      if (new TextDecoder().decode(chunk).includes('"cursor"')) bytesRead += chunk.length;
      return chunk;
    };
    Reply.prototype.free = function () {
      open.delete(this);
      free.call(this);
    };
  });
  await other.evaluate(async () => {
    app.timeline.close();
    app.stream = app.channel.follow({ after: "now" });
    await app.stream.next();
  });
  await leader.evaluate(async () => {
    app.timeline.close();
    for (let count = 0; count < 20; count += 1) await app.channel.publish("x".repeat(50_000));
  });
  const bytes = await worker.evaluate(() => globalThis.bytesRead);
  assert(bytes > 0 && bytes < 200_000, `${bytes} bytes of the stream were read`);
  await until("only that stream is open", () => worker.evaluate(() => open.size === 1));
  await other.close();
  await until("the stream is freed", () => worker.evaluate(() => open.size === 0));
});

test("a closed leader hands over, and streams resume without a gap", LIMIT, async (t) => {
  const { archive, web, leader, other } = await twoTabs(t);
  await other.evaluate(() => {
    app.followed = [];
    (async () => {
      for await (const { type, entry } of app.channel.follow()) {
        if (type === "disconnected") app.followed.push(type);
        if (type === "entry" && entry.kind === 0) app.followed.push(entry.items[0].text);
      }
    })();
  });
  // The tab that takes over must need nothing from the web server.
  web.stop();
  const outcomes = await writeThrough(other, archive, () => leader.close());

  await until("the stream has it all", () => other.evaluate(() => app.followed.includes("last")));
  const followed = await other.evaluate(() => app.followed);
  assert(followed.includes("disconnected"));
  const texts = followed.filter((text) => text !== "disconnected");
  assert.equal(new Set(texts).size, texts.length);
  assert(outcomes.every((code, index) => code !== "ok" || texts.includes(`w${index}`)));
});

test("a leader that calls close finishes the other tabs' writes", LIMIT, async (t) => {
  const { archive, leader, other } = await twoTabs(t);
  const close = () => leader.evaluate(() => app.node.close());
  assert.deepEqual(new Set(await writeThrough(other, archive, close)), new Set(["ok"]));
  assert.equal((await publish(leader, "too late")).code, "closed");
});

test("after an orderly hand-over, the outcome of each call is known", LIMIT, async (t) => {
  const tab = await blankTab(await visitor(t));

  await t.test("when a page opens twice and closes the first, as React's effects do", async () => {
    for (let round = 0; round < 8; round += 1) {
      const result = await tab.evaluate(async (name) => {
        const closed = app.Osier.open({ name }).then((first) => first.close());
        const second = await app.Osier.open({ name });
        const outcome = await app.outcome(second.createTopic("notes"));
        const topics = (await second.topics()).map((topic) => topic.name);
        await Promise.all([closed, second.close()]);
        return { ...outcome, topics };
      }, `round-${round}`);
      assert.deepEqual(result, { code: "ok", topics: ["notes"] });
    }
  });

  await t.test("when the caller's tab is busy all through it", async () => {
    const leader = await blankTab(tab.context());
    await leader.evaluate(async () => {
      await app.open();
      app.orders = new BroadcastChannel("close");
      app.orders.onmessage = () => app.node.close();
    });
    const result = await tab.evaluate(async () => {
      await app.open();
      await app.node.topics();
      new BroadcastChannel("close").postMessage("now");
      for (const end = Date.now() + 2000; Date.now() < end;);
      const outcome = await app.outcome(app.node.createTopic("notes"));
      return { ...outcome, topics: (await app.node.topics()).map((topic) => topic.name) };
    });
    assert.deepEqual(result, { code: "ok", topics: ["notes"] });
  });
});

test("a frozen leader counts as stopped, and rejoins", FREEZE, async (t) => {
  const { archive, browser, leader, other } = await twoTabs(t, freezable);
  const session = await browser.newCDPSession(leader);
  const become = (state) => session.send("Page.setWebLifecycleState", { state });
  await writeThrough(other, archive, () => become("frozen"));
  await become("active");
  await untilShown(leader, "last");
  await untilProven(leader);
  assert((await leader.evaluate(() => app.history)).includes("resume false"));
  assert.equal((await publish(leader, "thawed")).code, "ok");
});

test("a leader in the back-forward cache counts as stopped, and rejoins", CACHE, async (t) => {
  const { archive, leader, other } = await twoTabs(t);
  const session = await leader.context().newCDPSession(leader);
  await writeThrough(other, archive, () => leader.goto(`${site.origin}/icon.svg`));
  // Playwright loses track of a page that returns from the cache.
  const evaluate = async (expression) => {
    const reply = await session.send("Runtime.evaluate", { expression, returnByValue: true });
    return reply.result.value;
  };
  await evaluate("history.back()");
  await until("the page is back, and up to date", () => {
    return evaluate(
      "app.timeline.status.proven && app.timeline.messages.at(-1).text === 'last'",
    ).catch(() => false);
  });
  assert((await evaluate("app.history")).includes("pageshow false"));
});

test("a worker that uses a file is not interrupted by a reload", EXIT, async (t) => {
  const web = await WebServer.of(t);
  web.inWorkers(() => {
    globalThis.orders = new BroadcastChannel("write");
    orders.onmessage = async ({ data: name }) => {
      const root = await navigator.storage.getDirectory();
      const handle = await root.getFileHandle(name, { create: true });
      const file = await handle.createSyncAccessHandle();
      const write = (text) => file.write(new TextEncoder().encode(text), { at: 0 });
      orders.postMessage("begun");
      for (const end = Date.now() + 500; Date.now() < end;) write("busy");
      write("done");
    };
  });
  const tab = await blankTab(await visitor(t), web.origin);

  for (const name of ["open", "closing"]) {
    await tab.evaluate(() => app.open());
    const reloaded = tab.waitForEvent("load");
    await tab.evaluate((name) => {
      app.orders = new BroadcastChannel("write");
      app.orders.onmessage = () => {
        if (name === "closing") void app.node.close();
        location.reload();
      };
      app.orders.postMessage(name);
    }, name);
    await reloaded;
    const text = await tab.evaluate(async (name) => {
      const handle = await (await navigator.storage.getDirectory()).getFileHandle(name);
      return (await handle.getFile()).text();
    }, name);
    assert.equal(text, "done", `with a node that is ${name}`);
  }

  // The page must notice the worker's end, and not wait out its limit of 3 s.
  const blockedMs = await tab.evaluate(async () => {
    await app.open();
    const start = performance.now();
    dispatchEvent(new Event("pagehide"));
    return performance.now() - start;
  });
  assert(blockedMs < 2900, `the page was blocked for ${blockedMs} ms`);
});

test("a killed worker is replaced, and a panic is reported", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const web = await WebServer.of(t);
  web.inWorkers(obeyMishaps);
  const tab = await joinedTab(await visitor(t), archive.ticket, web.origin);
  // Terminating a worker that writes can crash Firefox.
  const kill = () => (IS_FIREFOX ? cause(tab, "end") : tab.evaluate(() => app.killWorker()));
  await writeThrough(tab, archive, kill);
  await untilState(tab, "crashed");

  await tab.evaluate(() => app.states.splice(0));
  await cause(tab, "panic");
  await untilState(tab, "running");
  assert.deepEqual(await tab.evaluate(() => app.states), ["crashed", "running"]);
});

test("a leader that hangs is named as the reason, and then replaced", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  const web = await WebServer.of(t);
  web.inWorkers(obeyMishaps);
  const leader = await joinedTab(browser, archive.ticket, web.origin);
  web.rules.clear();
  const other = await blankTab(browser, web.origin);
  // This tab's seconds pass twenty times as fast once the leader hangs.
  await other.evaluate(() => {
    const every = setInterval;
    globalThis.setInterval = (tick, ms) => {
      every(() => app.isFast && tick(), ms / 20);
      return every(tick, ms);
    };
  });
  await other.evaluate(() => app.open());
  await other.evaluate((ticket) => app.join(ticket), archive.ticket);
  await untilProven(other);

  await cause(leader, "hang");
  await until("the leader has stopped answering", () => {
    return other.evaluate(() => {
      const silence = new Promise((resolve) => setTimeout(resolve, 1000, true));
      return Promise.race([app.outcome(app.node.topics()).then(() => false), silence]);
    });
  });
  const seen = await other.evaluate(async () => {
    // Unlike a message, this has no key with which the SDK could repeat it.
    const write = app.outcome(app.node.createTopic("unanswered"));
    app.isFast = true;
    const { code, message } = await write;
    const read = await app.outcome(app.channel.status());
    return { code, message, read: read.code, status: app.timeline.status };
  });
  assert.equal(seen.code, "unknown_outcome");
  assert.match(seen.message, /does not respond/);
  assert.equal(seen.read, "unresponsive");
  assert.equal(seen.status.proven, false);
  assert.match(seen.status.reason, /does not respond/);

  await untilState(leader, "crashed");
  await other.evaluate(() => {
    app.isFast = false;
  });
  await untilProven(other);
  assert.equal((await publish(other, "answered")).code, "ok");
  await untilShown(leader, "answered");
});
