// A real Chromium with a profile on disk. A private window would keep its files in memory.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { emptyDir } from "./files.js";
import { PATIENCE_MS } from "./wait.js";

/** @import { BrowserContext } from "playwright-core" */

const NAMES = ["chromium", "chromium-browser", "google-chrome-stable", "google-chrome"];

/** Chromium must look for nobody: the tests are on loopback only. */
const QUIET = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** @returns {string} */
function executable() {
  if (process.env.OSIER_CHROMIUM) return process.env.OSIER_CHROMIUM;
  const folders = (process.env.PATH ?? "").split(delimiter);
  const paths = NAMES.flatMap((name) => folders.map((folder) => join(folder, name)));
  const advice = "no Chromium: on Debian `apt-get install chromium`, or set OSIER_CHROMIUM";
  return paths.find((path) => existsSync(path)) ?? assert.fail(advice);
}

/**
 * @param {object} options Playwright's options for a context.
 * @returns {Promise<BrowserContext>}
 */
export async function launch(options = {}) {
  const context = await chromium.launchPersistentContext(emptyDir(), {
    executablePath: executable(),
    args: QUIET,
    ignoreDefaultArgs: ["--disable-back-forward-cache"],
    ...options,
  });
  context.setDefaultTimeout(PATIENCE_MS);
  return context;
}

/**
 * A new visitor's browser. An uncaught error or a violated security policy fails the test.
 * @param {import("node:test").TestContext} t
 * @param {object} options
 */
export async function visitor(t, options = {}) {
  const context = await launch(options);
  const complaints = [];
  context.on("weberror", (event) => complaints.push(String(event.error())));
  context.on("console", (message) => {
    if (message.text().includes("Content Security Policy")) complaints.push(message.text());
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(complaints, []);
  });
  return context;
}

/**
 * A browser whose tabs can be frozen. In one that Playwright launches, every tab counts as visible.
 * @param {import("node:test").TestContext} t
 * @returns {Promise<BrowserContext>}
 */
export async function freezable(t) {
  const args = ["--headless", "--no-sandbox", "--remote-debugging-port=0", ...QUIET];
  const child = spawn(executable(), [...args, `--user-data-dir=${emptyDir()}`, "about:blank"]);
  const ended = once(child, "exit");
  t.after(async () => {
    child.kill();
    await ended;
  });
  for await (const line of createInterface(child.stderr)) {
    const address = /ws:\/\/127\.0\.0\.1:\S+/.exec(line)?.[0];
    if (!address) continue;
    const browser = await chromium.connectOverCDP(address, { noDefaults: true });
    child.stderr.resume();
    return browser.contexts()[0];
  }
  return assert.fail("Chromium has not started");
}
