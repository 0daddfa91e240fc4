// A real browser with a profile on disk. A private window would keep its files in memory.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { chromium, firefox } from "playwright-core";
import { emptyDir } from "./files.js";
import { LIMIT, PATIENCE_MS } from "./wait.js";

/** @import { BrowserContext } from "playwright-core" */

const PROGRAMS = {
  chromium: {
    variable: "OSIER_CHROMIUM",
    names: ["chromium", "chromium-browser", "google-chrome-stable", "google-chrome"],
  },
  firefox: { variable: "OSIER_FIREFOX", names: ["firefox-esr", "firefox"] },
};

const BROWSER = process.env.OSIER_BROWSER ?? "chromium";
assert(BROWSER in PROGRAMS, "OSIER_BROWSER must be chromium or firefox");

export const IS_FIREFOX = BROWSER === "firefox";

const VIOLATION = /Content.Security.Policy|^Security Error/;

/** Firefox lists a failed download or connection among the page's uncaught errors. */
const NETWORK_NOTE = /^(Loading Worker from|Firefox can.t establish|The connection to ws)/;

/** Chromium must look for nobody: the tests are on loopback only. */
const QUIET = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** The same for Firefox, on top of what Playwright turns off. */
const QUIET_PREFERENCES = {
  "app.normandy.enabled": false,
  "app.update.auto": false,
  "browser.region.update.enabled": false,
  "network.captive-portal-service.enabled": false,
  "network.dns.disabled": true,
  "network.proxy.type": 0,
  "network.trr.mode": 5,
  "toolkit.telemetry.unified": false,
};

/** Firefox's bits for a pointer: 1 is coarse, 2 is fine, and 4 hovers. */
const POINTERS = { finger: 1, mouse: 2 | 4 };

/** @type {WeakSet<BrowserContext>} */
const mayViolate = new WeakSet();

/**
 * The options of a test that Firefox leaves out. The test's line in the report has the reason.
 * @param {string} reason
 */
export function chromiumOnly(reason) {
  return { ...LIMIT, skip: IS_FIREFOX && `not in Firefox: ${reason}` };
}

/**
 * The options of a test that Chromium leaves out.
 * @param {string} reason
 */
export function firefoxOnly(reason) {
  return { ...LIMIT, skip: !IS_FIREFOX && `not in Chromium: ${reason}` };
}

/** @returns {string} */
function executable() {
  const { variable, names } = PROGRAMS[BROWSER];
  if (process.env[variable]) return process.env[variable];
  const folders = (process.env.PATH ?? "").split(delimiter);
  const paths = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  const advice = `no ${BROWSER}: on Debian \`apt-get install ${names[0]}\`, or set ${variable}`;
  return paths.find((path) => existsSync(path)) ?? assert.fail(advice);
}

/**
 * @param {object} options Playwright's options for a context.
 * @returns {Promise<BrowserContext>}
 */
export async function launch(options = {}) {
  const context = await (IS_FIREFOX ? launchFirefox(options) : launchChromium(options));
  context.setDefaultTimeout(PATIENCE_MS);
  return context;
}

/** @param {object} options */
function launchChromium(options) {
  return chromium.launchPersistentContext(emptyDir(), {
    executablePath: executable(),
    args: QUIET,
    ignoreDefaultArgs: ["--disable-back-forward-cache"],
    ...options,
  });
}

/** @param {object} options */
function launchFirefox(options) {
  return firefox.launchPersistentContext(emptyDir(), {
    // This channel speaks WebDriver BiDi, and so needs no patched build.
    channel: "moz-firefox",
    executablePath: executable(),
    ...options,
    firefoxUserPrefs: {
      ...QUIET_PREFERENCES,
      // Playwright's own option has no effect here.
      "ui.systemUsesDarkTheme": options.colorScheme === "dark" ? 1 : 0,
      // Without a display, Firefox tells pages that nothing can hover.
      "ui.primaryPointerCapabilities": options.hasTouch ? POINTERS.finger : POINTERS.mouse,
      ...options.firefoxUserPrefs,
    },
  });
}

/**
 * A new visitor's browser. An uncaught error or a violated security policy fails the test's file.
 * @param {import("node:test").TestContext} t
 * @param {object} options
 */
export async function visitor(t, options = {}) {
  const context = await launch(options);
  const complaints = [];
  // Firefox reports a violation as an error, and Chromium on the console.
  context.on("weberror", (event) => {
    const text = String(event.error());
    if (NETWORK_NOTE.test(text)) return;
    if (!(mayViolate.has(context) && VIOLATION.test(text))) complaints.push(text);
  });
  context.on("console", (message) => {
    if (!mayViolate.has(context) && VIOLATION.test(message.text())) complaints.push(message.text());
  });
  t.after(async () => {
    await context.close();
    // A hook that throws would keep the later ones from closing their browsers and nodes.
    for (const complaint of complaints) {
      console.error(`not ok: a page of "${t.name}" has reported: ${complaint}`);
      process.exitCode = 1;
    }
  });
  return context;
}

/**
 * For a visitor whose pages are meant to violate their security policy.
 * @param {BrowserContext} context
 */
export function expectViolations(context) {
  mayViolate.add(context);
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
