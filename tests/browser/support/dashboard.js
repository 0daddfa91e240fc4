// Steps and checks that the dashboard's tests share.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";

import { open } from "./browser.js";

const AXE = new URL("../node_modules/axe-core/axe.min.js", import.meta.url);

/** A page that is logged in to `node`. */
export async function logIn(test, browser, node, options) {
  const page = await open(test, browser, options);
  await page.goto((await node.api("POST", "/v1/links")).link);
  await page.locator("#topics a").first().waitFor();
  return page;
}

export const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

export const openTab = (page, name) => page.getByRole("tab", { name }).click();

export async function openTopic(page, name) {
  await page.locator("nav a[href^='#topic=']", { hasText: name }).click();
  await page.getByRole("heading", { name }).waitFor();
}

export async function openSpace(page, name) {
  await page.locator("nav a[href^='#space=']", { hasText: name }).click();
  await page.getByRole("heading", { name }).waitFor();
}

export async function send(page, text) {
  await page.getByLabel("Your message").fill(text);
  await press(page, "Send");
}

export const message = (page, text) => page.locator("#messages").getByText(text, { exact: true });

/** Checks accessibility rules and the page's width. OSIER_SHOTS names a folder for a screenshot. */
export async function audit(page, name) {
  if (process.env.OSIER_SHOTS) {
    await page.screenshot({ path: `${process.env.OSIER_SHOTS}/${name}.png`, fullPage: true });
  }
  if (!(await page.evaluate(() => "axe" in window)))
    await page.evaluate(await readFile(AXE, "utf8"));
  const { violations, passed } = await page.evaluate(async () => {
    const { violations, passes } = await window.axe.run({ resultTypes: ["violations"] });
    return { violations, passed: passes.length };
  });
  assert.ok(passed > 10, "hardly a rule applied");
  const broken = violations.map((it) => `${it.id}: ${it.nodes.map((node) => node.html).join(" ")}`);
  assert.deepEqual(broken, [], name);
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  assert.ok(width <= page.viewportSize().width, `${name} scrolls sideways`);
}
