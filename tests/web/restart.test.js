// A page that has opened its node restarts it, whatever has become of the web server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { chromiumOnly, expectViolations, visitor } from "./support/browser.js";
import { MODULE, WebServer, WORKER } from "./support/server.js";
import { blankTab, joinedTab, publish, site, untilProven } from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

/** @type {Record<string, (web: WebServer) => void>} */
const MISHAPS = {
  "the web server is gone": (web) => web.stop(),
  "the web server does not answer": (web) => web.stall(WORKER),
  "a deployment has removed the files": (web) => {
    web.remove(WORKER);
    web.remove(MODULE);
  },
  "a deployment has put another version in their place": (web) => {
    web.replace(
      "/osier/dist/browser/build.js",
      'export const BUILD = "another", RELEASE = "0.4.0";',
    );
    web.replace(
      "/osier/wasm/osier_web.js",
      "export default () => Promise.reject(new Error('wrong bindings')); export class WebNode {}",
    );
  },
};

test("a node restarts after a freeze and after a crash", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  for (const [mishap, happen] of Object.entries(MISHAPS)) {
    await t.test(`when ${mishap}`, async (t) => {
      const web = await WebServer.of(t);
      const tab = await joinedTab(browser, archive.ticket, web.origin);
      happen(web);
      for (const interrupt of [() => app.freezeAndResume(), () => app.killWorker()]) {
        await tab.evaluate(() => app.states.splice(0));
        await tab.evaluate(interrupt);
        await until("it runs again", () => tab.evaluate(() => app.states.includes("running")));
        assert.deepEqual(await publish(tab, mishap), { code: "ok" });
        assert(!(await tab.evaluate(() => app.states)).includes("no_module"));
      }
      await untilProven(tab);
      await until("the archive has both", async () => {
        return (await archive.texts()).filter((text) => text === mishap).length === 2;
      });
      await tab.close();
    });
  }
});

test(
  "a page that returns from the back-forward cache writes without the web server",
  chromiumOnly("only Chromium's protocol reaches a page that returns from the cache"),
  async (t) => {
    const archive = await Archive.of(t);
    const web = await WebServer.of(t);
    const tab = await joinedTab(await visitor(t), archive.ticket, web.origin);
    const session = await tab.context().newCDPSession(tab);
    const evaluate = async (expression) => {
      const options = { expression, returnByValue: true, awaitPromise: true };
      return (await session.send("Runtime.evaluate", options)).result.value;
    };
    await tab.goto(`${site.origin}/icon.svg`);
    web.stop();
    await evaluate("history.back()");
    await until("the page is back", () => {
      return evaluate("app.history.includes('pageshow false')").catch(() => false);
    });
    assert.deepEqual(await evaluate("app.outcome(app.channel.publish('back'))"), { code: "ok" });
  },
);

test("a restart that the security policy prevents names its causes", LIMIT, async (t) => {
  const browser = await visitor(t);
  expectViolations(browser);
  const web = await WebServer.of(t);
  web.setPolicy("default-src 'self'; script-src 'self' 'wasm-unsafe-eval'");
  const tab = await blankTab(browser, web.origin);
  await tab.evaluate(() => app.open());
  web.remove(WORKER);
  const { code, message } = await tab.evaluate(() => {
    app.freezeAndResume();
    return app.outcome(app.node.spaces());
  });
  assert.equal(code, "no_module");
  assert.match(message, /web server is out of reach or a deployment .* add blob: to worker-src/);

  web.rules.delete(WORKER);
  await until("the node is back with the file", () => {
    return tab.evaluate(async () => (await app.outcome(app.node.spaces())).code === "ok");
  });
});

test("a join that the security policy prevents names the policy", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  expectViolations(browser);
  const web = await WebServer.of(t);
  const policy = { "content-security-policy": "connect-src 'self'" };
  web.replace(WORKER, site.files.get(WORKER).plain, policy);
  const tab = await blankTab(browser, web.origin);
  await tab.evaluate(() => app.open());
  const { message } = await tab.evaluate((ticket) => app.outcome(app.join(ticket)), archive.ticket);
  assert.match(message, /Content-Security-Policy forbids connecting to \S+127\.0\.0\.1/);
});
