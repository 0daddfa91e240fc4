// Every view of the dashboard on a desktop and a phone, in both themes.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { launch, open } from "./support/browser.js";
import { audit, logIn, message, openTab, openTopic, press, send } from "./support/dashboard.js";
import { Node, lines } from "./support/node.js";

let browser;
before(async () => {
  browser = await launch();
});
after(async () => {
  await browser?.close();
});

const SCREENS = {
  wide: { viewport: { width: 1180, height: 760 } },
  phone: { viewport: { width: 360, height: 700 }, isMobile: true, hasTouch: true },
};

for (const [screen, options] of Object.entries(SCREENS)) {
  for (const colorScheme of ["light", "dark"]) {
    test(`every view is accessible and fits: ${screen}, ${colorScheme}`, async (t) => {
      const [archive, node] = [await Node.start(t), await Node.start(t)];
      const ticket = await archive.newTopic("news");
      await archive.publish("news", lines(4));
      await node.osier("topic", "join", ticket);
      await node.untilPhase("news", "synced");
      const page = await open(t, browser, { ...options, colorScheme });
      const check = async (view, ready) => {
        await page.locator(ready).first().waitFor();
        await audit(page, `${screen}-${colorScheme}-${view}`);
        const jargon = /\b(holes?|rank|floor|drained|storage-first|undefined|null|NaN)\b/;
        assert.doesNotMatch(await page.locator("body").innerText(), jargon);
      };
      await page.goto(node.base);
      await check("login", "#login");
      await page.goto(node.link);
      await check("list", "#topics a");
      await press(page, "Join a topic");
      await page.keyboard.type("x\n");
      await check("join", "#join [role=alert]");
      await press(page, "Cancel");
      await openTopic(page, "news");
      const tabs = {
        Messages: "#messages li",
        Invite: "#ticket-qr",
        Access: "#trusted li",
        Sync: "#graph circle",
      };
      for (const [tab, ready] of Object.entries(tabs)) {
        await openTab(page, tab);
        await check(tab, ready);
      }
    });
  }
}

test("on a phone no inner scrolling hides a topic, and a tap opens it", async (t) => {
  const node = await Node.start(t);
  for (const name of [...lines(15, "topic"), "zebra"])
    await node.api("POST", "/v1/topics", { name });
  const page = await logIn(t, browser, node, SCREENS.phone);
  const scrollers = () =>
    page.evaluate(() =>
      [...document.querySelectorAll("main, main *")]
        .filter((it) => getComputedStyle(it).overflowY !== "visible")
        .filter((it) => it.scrollHeight > it.clientHeight + 1)
        .map((it) => it.id || it.className),
    );
  assert.deepEqual(await scrollers(), []);
  await page.getByRole("link", { name: "zebra" }).tap();
  const { y } = await page.getByRole("heading", { name: "zebra" }).boundingBox();
  assert.ok(y > 0 && y < 200, `the topic starts at ${y}`);
  await send(page, "from a phone");
  await message(page, "from a phone").waitFor();
  assert.deepEqual(await scrollers(), []);
  await page.getByRole("link", { name: "All topics" }).tap();
  await page.getByRole("link", { name: "lobby" }).waitFor();
});
