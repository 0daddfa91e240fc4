// The chat at `/`, and a page with only the SDK at `/sdk/index.html`.

import { CHAT, serveSite } from "../../../sdk/chat/site.js";
import { until } from "./wait.js";

/** @import { BrowserContext, Page } from "playwright-core" */

export const site = await serveSite({ ...CHAT, "/sdk/": new URL("page/", import.meta.url) }, 0);
site.server.unref();

/** @param {BrowserContext} browser */
export async function blankTab(browser, origin = site.origin) {
  const tab = await browser.newPage();
  await tab.goto(`${origin}/sdk/index.html`);
  return tab;
}

/**
 * A tab that has opened the node, and shows a proven timeline of `general`.
 * @param {BrowserContext} browser
 * @param {string} ticket
 */
export async function joinedTab(browser, ticket, origin = site.origin) {
  const tab = await blankTab(browser, origin);
  await tab.evaluate(() => app.open());
  await tab.evaluate((ticket) => app.join(ticket), ticket);
  await untilProven(tab);
  return tab;
}

/** @param {Page} tab */
export function untilProven(tab) {
  return until("the timeline is proven", () => tab.evaluate(() => app.timeline.status.proven));
}

/**
 * @param {Page} tab
 * @returns {Promise<(string | null)[]>}
 */
export function shown(tab) {
  return tab.evaluate(() => app.timeline.messages.map((message) => message.text));
}

/**
 * @param {Page} tab
 * @param {string} text
 */
export function untilShown(tab, text) {
  return until(`the tab shows "${text}"`, async () => (await shown(tab)).includes(text));
}

/**
 * @param {Page} tab
 * @param {string} state
 */
export function untilState(tab, state) {
  return until(`the state has been ${state}`, async () => {
    return (await tab.evaluate(() => app.states)).includes(state);
  });
}

/**
 * @param {Page} tab
 * @param {string} text
 * @returns {Promise<{ code: string, message?: string }>}
 */
export function publish(tab, text) {
  return tab.evaluate((text) => app.outcome(app.channel.publish(text)), text);
}

/** The bytes that a first visit downloads for the node, with gzip: module, glue and SDK. */
export function downloadBytes() {
  let bytes = 0;
  for (const [path, { gzipped }] of site.files) {
    if (path.startsWith("/osier/") && !path.startsWith("/osier/dist/node/"))
      bytes += gzipped.length;
  }
  return bytes;
}
