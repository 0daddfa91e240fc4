// Prints the download's size, and the time from a first visit's page load to the first proven screen.
// Use release builds of the module and of OSIER_BINARY.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Archive, numbers } from "./support/archive.js";
import { launch } from "./support/browser.js";
import { texts } from "./support/chat.js";
import { downloadBytes, site } from "./support/site.js";

const COUNT = 100_000;
const VISITS = 9;

/** A browser that has just been launched is still busy with itself. */
const SETTLE_MS = 2000;

/** Runs in the page, and agrees to join at once. The time counts from the start of the navigation, and includes the paint. */
function watchStatus() {
  globalThis.provenAt = new Promise((resolve) => {
    new MutationObserver((_, observer) => {
      document.querySelector("#join:not([hidden])")?.requestSubmit();
      if (!document.querySelector("#status[data-state=proven]")) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
    }).observe(document, { subtree: true, attributeFilter: ["data-state", "hidden"] });
  });
}

/**
 * @param {string} link
 * @returns {Promise<number>} Milliseconds.
 */
async function firstVisit(link) {
  const browser = await launch();
  try {
    const [page] = browser.pages();
    await page.addInitScript(watchStatus);
    await sleep(SETTLE_MS);
    await page.goto(link, { waitUntil: "commit" });
    const ms = await page.evaluate(() => globalThis.provenAt);
    assert.deepEqual(await texts(page), numbers(COUNT - 49, COUNT));
    return Math.round(ms);
  } finally {
    await browser.close();
  }
}

const moduleBytes = site.files.get("/osier/wasm/osier_web_bg.wasm").gzipped.length;
console.log(`download with gzip: ${downloadBytes()} bytes, of which the module has ${moduleBytes}`);

const archive = await Archive.start(COUNT);
const times = [];
try {
  while (times.length < VISITS) times.push(await firstVisit(`${site.origin}/#${archive.ticket}`));
} finally {
  await archive.close();
}
times.sort((one, other) => one - other);
const median = times[Math.floor(VISITS / 2)];
console.log(
  `first proven screen, 50 of ${COUNT} messages: median ${median} ms of ${times.join(", ")}`,
);
