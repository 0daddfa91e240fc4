// The chat example, as a user sees it.

import { until } from "./wait.js";

/** @import { BrowserContext, Page } from "playwright-core" */

/**
 * @param {BrowserContext} browser
 * @param {string} link
 */
export async function openChat(browser, link) {
  const page = await browser.newPage();
  await page.goto(link);
  await untilStatus(page, "proven");
  return page;
}

/**
 * @param {Page} page
 * @param {"loading" | "proven" | "unproven" | "failed"} state
 */
export async function untilStatus(page, state) {
  try {
    await page.locator(`#status[data-state=${state}]`).waitFor();
  } catch {
    throw new Error(`the status is not ${state}: ${await page.textContent("#status")}`);
  }
}

/** @param {Page} page */
export function texts(page) {
  return page.locator("#messages .text").allTextContents();
}

/**
 * @param {Page} page
 * @param {string} text
 */
export function untilLast(page, text) {
  return until(`the last message is "${text}"`, async () => (await texts(page)).at(-1) === text);
}

/**
 * @param {Page} page
 * @param {string} text
 */
export async function say(page, text) {
  await page.fill("#text", text);
  await page.press("#text", "Enter");
  await untilLast(page, text);
}

/**
 * How many messages have the mark that no archive has them.
 * @param {Page} page
 */
export function pending(page) {
  return page.locator("#messages .pending:not([hidden])").count();
}
