// Creating, sharing and joining topics in the dashboard, and managing who is trusted.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";

import jsQR from "jsqr";

import { launch } from "./support/browser.js";
import { logIn, message, openTab, openTopic, press, send } from "./support/dashboard.js";
import { Node } from "./support/node.js";

let browser;
before(async () => {
  browser = await launch();
});
after(async () => {
  await browser?.close();
});

/** Decodes the QR code at the size that it is shown. */
async function scan(page) {
  const { size, pixels } = await page
    .getByRole("img", { name: /QR code/ })
    .evaluate(async (img) => {
      await img.decode();
      const size = img.clientWidth;
      const canvas = new OffscreenCanvas(size, size).getContext("2d");
      canvas.drawImage(img, 0, 0, size, size);
      return { size, pixels: canvas.getImageData(0, 0, size, size).data.join() };
    });
  return jsQR(Uint8ClampedArray.from(pixels.split(",")), size, size)?.data;
}

async function create(page, name, writing = "open") {
  await press(page, "New topic");
  await page.keyboard.insertText(name);
  await page.getByLabel("Who can write").selectOption(writing);
  await press(page, "Create");
}

async function join(page, ticket) {
  await press(page, "Join a topic");
  await page.keyboard.insertText(ticket);
  await page.keyboard.press("Enter");
}

test("two people create, share, join and talk without a terminal", async (t) => {
  const [owner, friend] = [await Node.start(t), await Node.start(t)];
  const name = "<b>herons</b> & 🌿/?";
  const permissions = ["clipboard-read", "clipboard-write"];
  const mine = await logIn(t, browser, owner, { permissions });
  await create(mine, name);
  await mine.getByRole("heading", { name }).waitFor();
  await send(mine, "hello");
  await openTab(mine, "Invite");
  await press(mine, "Copy ticket");
  await mine.locator("#ticket-box").getByText("Copied.").waitFor();
  const ticket = await mine.evaluate(() => navigator.clipboard.readText());
  assert.equal(ticket, await owner.ticket(name));
  assert.equal(await scan(mine), ticket);
  await openTopic(mine, "lobby");
  assert.equal(await scan(mine), await owner.ticket("lobby"));
  await openTopic(mine, name);
  await openTab(mine, "Messages");

  const theirs = await logIn(t, browser, friend);
  await join(theirs, ` ${ticket.slice(0, 40)}\n${ticket.slice(40)} `);
  await message(theirs, "hello").waitFor();
  await send(theirs, "hello back");
  await message(mine, "hello back").waitFor();
});

test("the node's error and hint appear in the form, which keeps its input", async (t) => {
  const node = await Node.start(t);
  const page = await logIn(t, browser, node);
  const refused = async (form, typed, { error, hint }) => {
    const alert = page.locator(form).getByRole("alert");
    for (const text of [error, hint]) {
      await alert.filter({ hasText: text.replaceAll("`", "") }).waitFor();
    }
    assert.equal(await page.locator(`${form} input`).first().inputValue(), typed);
  };
  const name = "n".repeat(200);
  await create(page, name);
  await refused("#create", name, await node.api("POST", "/v1/topics", { name }));
  await page.keyboard.press("Escape");
  await join(page, "nonsense");
  await refused("#join", "nonsense", await node.api("POST", "/v1/topics", { ticket: "nonsense" }));
  await press(page, "Cancel");
  await openTab(page, "Access");
  await page.getByLabel("Node id").fill("a/b");
  await press(page, "Save");
  await refused("#trust-form", "a/b", await node.api("PUT", "/v1/topics/lobby/grants/a%2Fb", {}));
});

test("the owner grants writing, and revokes it with or without the messages", async (t) => {
  const [owner, writer] = [await Node.start(t), await Node.start(t)];
  const mine = await logIn(t, browser, owner);
  await create(mine, "news", "granted");
  await mine.getByRole("heading", { name: "news" }).waitFor();
  const theirs = await logIn(t, browser, writer);
  await join(theirs, await owner.ticket("news"));
  const readOnly = theirs.getByText("can read here but not write");
  await readOnly.waitFor();
  await send(theirs, "scoop");
  await theirs.locator("#composer [role=alert]", { hasText: "grant" }).waitFor();

  await openTab(mine, "Access");
  const grant = async () => {
    await mine.getByLabel("Node id").fill(await theirs.locator("#own-id").textContent());
    await press(mine, "Save");
    await mine.getByText("Peer, priority 100; granted by the owner").waitFor();
    await readOnly.waitFor({ state: "hidden" });
  };
  const revoke = async (removeAll) => {
    await press(mine, `Revoke grant: ${writer.id.slice(0, 8)}`);
    await mine.getByLabel("Remove everything it has").setChecked(removeAll);
    await press(mine, "Revoke");
    await readOnly.waitFor();
  };
  await grant();
  await press(theirs, "Send");
  await message(mine, "scoop").waitFor({ state: "attached" });
  await revoke(false);
  assert.match(await owner.osier("log", "news"), /scoop/);
  await grant();
  await revoke(true);
  for (const page of [mine, theirs]) await message(page, "scoop").waitFor({ state: "detached" });
});

test("a member stops trusting a node and trusts it again", async (t) => {
  const [owner, member] = [await Node.start(t), await Node.start(t)];
  await member.osier("topic", "join", await owner.newTopic("news"));
  const page = await logIn(t, browser, member);
  await openTopic(page, "news");
  await openTab(page, "Access");
  const stored = () => member.api("GET", `/v1/topics/news/trust/${owner.id}`);
  await press(page, `Stop trusting: ${owner.id.slice(0, 8)}`);
  await press(page, "Stop trusting");
  await page.getByText("Not trusted; set on this node").waitFor();
  assert.equal((await stored()).trusted, false);
  assert.ok(await page.getByLabel("Applies to").isHidden(), "only the owner can grant");

  await press(page, `Change: ${owner.id.slice(0, 8)}`);
  await page.getByLabel("Priority").fill("7");
  // A refresh must not reset the form.
  await page.waitForResponse("**/trust");
  await page.keyboard.press("Enter");
  await page.getByText("Archive, priority 7; set on this node").waitFor();
  assert.equal((await stored()).rank, 7);
});

test("a page of another origin cannot write through a logged-in browser", async (t) => {
  const node = await Node.start(t);
  const page = await logIn(t, browser, node);
  assert.deepEqual(await page.context().cookies(), []);
  const site = createServer((_, response) => {
    response.setHeader("Content-Type", "text/html");
    response.end(`<form method="post" enctype="text/plain"
      action="${node.base}/v1/topics/lobby/entries"><button name="a">Go</button></form>`);
  });
  await once(site.listen(0, "127.0.0.1"), "listening");
  t.after(() => site.close());
  await page.goto(`http://127.0.0.1:${site.address().port}`);
  const [response] = await Promise.all([page.waitForResponse("**/entries"), press(page, "Go")]);
  assert.equal(response.status(), 403);
  assert.equal((await node.topic("lobby")).entries, 0);
  assert.equal((await fetch(`${node.base}/v1/topics/lobby/ticket.svg`)).status, 401);
});
