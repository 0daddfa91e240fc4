// The chat example, as a user sees it.

import { until } from "./wait.js";

/** @import { BrowserContext, Page } from "playwright-core" */

/**
 * @param {BrowserContext} browser
 * @param {string} link
 */
export async function openChat(browser, link) {
  const page = await browser.newPage();
  await follow(page, link);
  await untilStatus(page, "proven");
  return page;
}

/**
 * Opens a link that the browser has not used yet, and agrees to it.
 * @param {Page} page
 * @param {string} link
 */
export async function follow(page, link) {
  // Another fragment alone would have the page reload itself, at a moment that a test cannot await.
  await page.goto("about:blank");
  await page.goto(link);
  await page.getByRole("button", { name: "Join" }).click();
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
 * Presses a button of the member list, which a narrow window shows only on request.
 * @param {Page} page
 * @param {string} name
 */
export async function pressInMembers(page, name) {
  if (!(await page.isVisible("#members"))) await page.click("#show-members");
  await page.locator("#members").getByRole("button", { name }).click();
}

/**
 * Has the page show a link, and closes the dialog.
 * @param {Page} page
 * @param {string} name
 */
export async function takeLink(page, name) {
  await pressInMembers(page, name);
  await page.locator("#link").waitFor();
  const link = await page.inputValue("#link input");
  await page.getByRole("button", { name: "Close" }).click();
  if (await page.isVisible("#members:popover-open")) await page.keyboard.press("Escape");
  return link;
}

/**
 * @param {Page} page
 * @param {string[]} expected Each member's role and number of devices, as the list has them.
 */
export function untilMembers(page, expected) {
  return until(`the members are ${expected.join("; ")}`, async () => {
    const shown = await page.locator("#members small").allTextContents();
    return shown.join() === expected.join();
  });
}

/**
 * How many messages have the mark that no archive has them.
 * @param {Page} page
 */
export function pending(page) {
  return page.locator("#messages .pending:not([hidden])").count();
}
