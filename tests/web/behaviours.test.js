// Runs the behaviours that all SDKs share in a browser. They are in `sdk/typescript/test/behaviours`.

import { readFileSync } from "node:fs";
import { after, before, describe } from "node:test";
import { BEHAVIOURS, Link, register } from "../../sdk/typescript/build/test/behaviours/suite.js";
import { Archive } from "./support/archive.js";
import { launch } from "./support/browser.js";
import { blankTab } from "./support/site.js";

const DRIVER = new URL("../../sdk/typescript/build/test/behaviours/driver.js", import.meta.url);

describe("a browser", () => {
  let browser;
  let subject;
  before(async () => {
    browser = await launch();
    subject = await inTab(await blankTab(browser));
  });
  after(() => browser.close());
  // Each case has a store of its own, because a node with many topics starts more slowly.
  let stores = 0;
  register("browser", BEHAVIOURS, () => {
    stores += 1;
    const name = `store-${stores}`;
    return { ...subject, open: () => subject.driver.open(name) };
  });
});

/** @param {import("playwright-core").Page} tab */
async function inTab(tab) {
  // Calls of `evaluate` can overtake each other.
  let sending = Promise.resolve();
  const link = new Link((commands) => {
    sending = sending
      .then(() => tab.evaluate((commands) => perform(commands), commands))
      .catch((error) => link.end(String(error)));
  });
  await tab.exposeFunction("answer", (replies) => link.receive(replies));
  await tab.route("**/driver.js", (route) => {
    return route.fulfill({ body: readFileSync(DRIVER), contentType: "text/javascript" });
  });
  await tab.evaluate(injectFaults);
  await tab.evaluate(async () => {
    const sdk = await import("/osier/dist/browser.js");
    const { drive } = await import("/sdk/driver.js");
    // The cache is smaller than the suite's long topics.
    globalThis.perform = drive(
      sdk,
      (name) => sdk.Osier.open({ name, cacheBytes: 200_000 }),
      answer,
    );
  });
  return {
    driver: link.driver,
    // The node has stopped with its last client.
    stop: async () => {},
    plan: (planned) =>
      tab.evaluate((planned) => void faults.splice(0, Infinity, ...planned), planned),
    faultsLeft: () => tab.evaluate(() => faults.length),
    owner: async (t) => (await Archive.of(t, 0)).node,
  };
}

/** Runs in the page, and stands between the tab and its worker. */
function injectFaults() {
  globalThis.faults = [];

  const kill = () => app.killWorker();

  /** The fault of each call that has one. A connection's channel is named after it. */
  const doomed = new Map();
  globalThis.BroadcastChannel = class extends BroadcastChannel {
    postMessage(call) {
      super.postMessage(call);
      if (call.type !== "request" || call.method === "GET") return;
      const fault = faults.shift() ?? "none";
      if (fault !== "none") doomed.set(`${call.connection} ${call.call}`, fault);
      if (fault === "kill_early") setTimeout(kill, 5);
    }

    set onmessage(receive) {
      super.onmessage = (event) => {
        const fault = doomed.get(`${this.name} ${event.data.call}`);
        if (!fault) receive(event);
        if (fault === "kill") kill();
        if (fault === "cut") {
          const failure = { code: "unresponsive", what: "the test has cut the connection" };
          receive({ data: { type: "ended", failure } });
        }
      };
    }
  };
}
