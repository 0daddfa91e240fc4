// Working through reports, and banning, in the dashboard.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";

import { launch } from "./support/browser.js";
import { audit, logIn, press } from "./support/dashboard.js";
import { Node } from "./support/node.js";

let browser;
before(async () => {
  browser = await launch();
});
after(async () => {
  await browser?.close();
});

test("an operator removes a reported note, and bans and clears an address", async (t) => {
  const node = await Node.start(t, { OSIER_LISTEN_RELAY: "127.0.0.1:0" });
  for (const name of ["events", "report"]) {
    const lines = await readFile(new URL(`support/${name}.jsonl`, import.meta.url));
    await node.api("POST", "/v1/topics/lobby/nostr", lines);
  }
  const page = await logIn(t, browser, node);
  await page.getByRole("link", { name: "Moderation" }).click();
  await page.locator("#reports").getByText('A "quoted" <i>note</i>').waitFor();

  await page.locator("#act-action").selectOption("ban address");
  await page.locator("#act-subject").fill("nowhere");
  await press(page, "Apply");
  await page.getByRole("alert").getByText("is not an IP address").waitFor();
  await page.locator("#act-subject").fill("192.0.2.7/24");
  await press(page, "Apply");
  await page.locator("#rules").getByText("Banned address 192.0.2.0/24").waitFor();
  await audit(page, "moderation-wide");
  await page.setViewportSize({ width: 360, height: 700 });
  await audit(page, "moderation-phone");
  await press(page, "Clear: address 192.0.2.0/24");
  await page.locator("#rules-none").waitFor();

  await press(page, "Remove event: event 8c5aa572");
  assert.match(await node.osier("export", "lobby"), /quoted/, "not before it is confirmed");
  await press(page, "Remove");
  await page.getByText("Events removed here: 1.").waitFor();
  await page.locator("#reports-none").waitFor();
  assert.equal(await page.locator("#actions li").count(), 3);
  assert.doesNotMatch(await node.osier("export", "lobby"), /quoted/);

  await page.getByRole("link", { name: "All topics" }).click();
  await page.getByRole("link", { name: "lobby" }).click();
  await page.locator("#messages").getByText("No longer stored: deleted").waitFor();
});
