// Each step from loading to the first connection names itself when it fails or stalls.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { expectViolations, visitor } from "./support/browser.js";
import { MODULE, WebServer, WORKER } from "./support/server.js";
import { blankTab, site } from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

/**
 * @typedef {object} Case
 * @property {(web: WebServer) => void} [server] Prepares the web server.
 * @property {() => unknown} [page] Runs in the page first.
 * @property {object} [options] For `Osier.open`.
 * @property {string} [code] How `open` fails.
 * @property {RegExp} says
 */

/** @type {Record<string, Case>} */
const FAILURES = {
  "a wrong name": { options: { name: "../up" }, code: "invalid", says: /name/ },
  "a wrong relay": { options: { relays: ["no URL"] }, code: "invalid", says: /no URL/ },
  "files without a module": {
    options: { files: { worker: WORKER } },
    code: "invalid",
    says: /files\.module/,
  },
  "no Web Locks": {
    page: () => delete Navigator.prototype.locks,
    code: "unsupported",
    says: /Web Locks/,
  },
  "no OPFS": {
    page: () => delete StorageManager.prototype.getDirectory,
    code: "no_storage",
    says: /OPFS/,
  },
  "a missing script": {
    server: (web) => web.remove(WORKER),
    code: "no_module",
    says: /cannot load the node's worker .* bundler/,
  },
  "a script on another origin": {
    options: { files: { worker: `${site.origin}${WORKER}`, module: MODULE } },
    code: "no_module",
    says: /cannot load the node's worker .* own origin/,
  },
  "a script of another version": {
    server: (web) => web.replace(WORKER, 'postMessage({ type: "loaded", build: "other" });'),
    code: "no_module",
    says: /script is of another version/,
  },
  "a missing module": {
    server: (web) => web.remove(MODULE),
    code: "no_module",
    says: /osier_web_bg\.wasm has the HTTP status 404.* deployment .* bundler/,
  },
  "a page in place of the module": {
    server: (web) => web.replace(MODULE, "<!doctype html>", { "content-type": "text/html" }),
    code: "no_module",
    says: /osier_web_bg\.wasm is not WebAssembly.* bundler/,
  },
  "a download that is cut off": {
    server: (web) => web.rules.set(MODULE, (_, response) => sendPart(response, true)),
    code: "no_module",
    says: /the download of \S+ has failed/,
  },
  "a policy that forbids compiling": {
    server: (web) => web.setPolicy("default-src 'self'"),
    code: "no_module",
    says: /cannot compile the node's module .* 'wasm-unsafe-eval'/s,
  },
  "a private mode that refuses its storage": {
    server: (web) => {
      web.inWorkers(() => {
        const refusal = new DOMException("", "SecurityError");
        navigator.storage.getDirectory = () => Promise.reject(refusal);
      });
    },
    code: "no_storage",
    says: /private browsing/,
  },
  "a file system without synchronous access, as in WebKitGTK": {
    server: (web) => {
      web.inWorkers(() => {
        const lacking = new DOMException("", "NotSupportedError");
        FileSystemFileHandle.prototype.createSyncAccessHandle = () => Promise.reject(lacking);
      });
    },
    code: "no_storage",
    says: /file system lacks what the node needs .* another browser/,
  },
  "a file that stays locked, as Safari reports it": {
    server: (web) => {
      web.inWorkers(() => {
        const locked = new DOMException("", "InvalidStateError");
        FileSystemFileHandle.prototype.createSyncAccessHandle = () => Promise.reject(locked);
      });
    },
    code: "in_use",
    says: /another tab keeps the node's store open/,
  },
  "a damaged store": {
    page: async () => {
      const root = await navigator.storage.getDirectory();
      const directory = await root.getDirectoryHandle("osier-broken", { create: true });
      const file = await directory.getFileHandle("store.redb", { create: true });
      const writer = await file.createWritable();
      await writer.write("not a store".repeat(1000));
      await writer.close();
    },
    options: { name: "broken" },
    code: "corrupt",
    says: /clear this site's data/,
  },
};

/**
 * A step without a code has no time limit.
 * @type {Record<string, Case>}
 */
const STALLS = {
  "the download": {
    server: (web) => web.rules.set(MODULE, (_, response) => sendPart(response, false)),
    code: "no_module",
    says: /downloading the node's module \(0\.5 MB so far\)/,
  },
  "the compiler": {
    page: () => {
      WebAssembly.compileStreaming = () => new Promise(() => {});
    },
    says: /compiling the node's module/,
  },
  "the script": {
    server: (web) => web.stall(WORKER),
    code: "no_module",
    says: /loading the script of the node's worker/,
  },
  "the lock manager": {
    page: () => {
      navigator.locks.request = () => new Promise(() => {});
    },
    code: "no_storage",
    says: /waiting for the browser to grant a Web Lock/,
  },
  "the holder of the lock": {
    page: () => void navigator.locks.request("osier-default", () => new Promise(() => {})),
    code: "unresponsive",
    says: /another tab.* holds the node's lock/,
  },
  "the file system": {
    server: (web) => {
      web.inWorkers(() => {
        navigator.storage.getDirectory = () => new Promise(() => {});
      });
    },
    code: "no_storage",
    says: /opening the store's file/,
  },
  "the node": {
    server: (web) => {
      web.inWorkers(() => {
        WebAssembly.instantiate = () => new Promise(() => {});
      });
    },
    says: /reading the store and starting the node/,
  },
};

/**
 * Sends the beginning of the module.
 * @param {import("node:http").ServerResponse} response
 * @param {boolean} isCutOff
 */
function sendPart(response, isCutOff) {
  const { plain, type } = site.files.get(MODULE);
  response.writeHead(200, { "content-type": type, "content-length": plain.length });
  response.write(plain.subarray(0, 500_000), () => isCutOff && response.destroy());
}

/**
 * @param {import("playwright-core").BrowserContext} browser
 * @param {WebServer} web
 * @param {Case} example
 */
async function beginOpening(browser, web, { server, page, options }) {
  server?.(web);
  const tab = await blankTab(browser, web.origin);
  if (page) await tab.evaluate(page);
  await tab.evaluate((options) => {
    app.opening = app.outcome(app.open(options)).then((outcome) => {
      app.opened = outcome;
      return outcome;
    });
  }, options);
  return tab;
}

test("a node's start", LIMIT, async (t) => {
  const browser = await visitor(t);
  expectViolations(browser);

  await t.test("says why it fails", async (t) => {
    const web = await WebServer.of(t);
    for (const [name, example] of Object.entries(FAILURES)) {
      await t.test(`with ${name}`, async (t) => {
        web.rules.clear();
        const tab = await beginOpening(browser, web, example);
        t.after(() => tab.close());
        const { code, message } = await tab.evaluate(() => app.opening);
        assert.equal(code, example.code, message);
        assert.match(message, example.says);
        assert.equal(await tab.evaluate(() => app.workers.size), 0);
      });
    }

    // None of this has left a lock behind.
    web.rules.clear();
    const tab = await beginOpening(browser, web, {});
    assert.equal((await tab.evaluate(() => app.opening)).code, "ok");
    const { code, message } = await tab.evaluate(() => app.outcome(app.Osier.start({})));
    assert.equal(code, "unsupported");
    assert.match(message, /call Osier\.open/);
    await tab.close();
  });

  // A step is named after five seconds, so these wait side by side.
  await t.test("says what it waits for", { concurrency: true }, async (t) => {
    const stalls = Object.entries(STALLS).map(([name, example]) => {
      return t.test(`when ${name} stalls`, async (t) => {
        const tab = await beginOpening(browser, await WebServer.of(t), example);
        await until(`a state matches ${example.says}`, async () => {
          return example.says.test(await tab.evaluate(() => app.stateText));
        });
        await tab.evaluate(() => app.passSeconds(60));
        if (example.code) {
          const { code, message } = await tab.evaluate(() => app.opening);
          assert.equal(code, example.code, message);
          assert.match(message, example.says);
        } else {
          assert.equal(await tab.evaluate(() => app.opened), undefined);
          assert.match(await tab.evaluate(() => app.stateText), example.says);
        }
        await tab.close();
      });
    });
    await Promise.all(stalls);
  });

  await t.test("tells the console of a slow step if the app does not listen", async (t) => {
    const example = STALLS["the compiler"];
    const tab = await blankTab(browser, (await WebServer.of(t)).origin);
    const lines = [];
    tab.on("console", (message) => lines.push(message.text()));
    await tab.evaluate(example.page);
    await tab.evaluate(() => void app.outcome(app.Osier.open()));
    await until("the console names the step", () => lines.some((line) => example.says.test(line)));
    await tab.close();
  });

  await t.test("waits for a file that Safari reports as locked", async (t) => {
    const web = await WebServer.of(t);
    web.inWorkers(() => {
      const { prototype } = FileSystemFileHandle;
      const { createSyncAccessHandle } = prototype;
      prototype.createSyncAccessHandle = () => {
        prototype.createSyncAccessHandle = createSyncAccessHandle;
        return Promise.reject(new DOMException("", "InvalidStateError"));
      };
    });
    const tab = await beginOpening(browser, web, {});
    assert.deepEqual(await tab.evaluate(() => app.opening), { code: "ok" });
    await tab.close();
  });

  await t.test("names the relay", { concurrency: true }, async (t) => {
    const mishaps = ["cut", "stall"].map((mishap) => {
      return t.test(`when the way to it has a ${mishap}`, async (t) => {
        const archive = await Archive.of(t);
        archive.network[mishap]();
        const tab = await blankTab(browser, (await WebServer.of(t)).origin);
        await tab.evaluate(() => app.open());
        const { code, message } = await tab.evaluate((ticket) => {
          return app.outcome(app.node.joinSpace(ticket));
        }, archive.ticket);
        assert.equal(code, "no_list", message);
        assert.ok(message.includes(`relay http://127.0.0.1:${archive.network.port}/`), message);
        await tab.close();
      });
    });
    await Promise.all(mishaps);
  });
});
