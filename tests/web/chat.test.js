// The chat example, started by its own command.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { Osier } from "../../sdk/typescript/dist/index.js";
import { Archive, binary } from "./support/archive.js";
import { chromiumOnly, visitor } from "./support/browser.js";
import {
  follow,
  openChat,
  pending,
  pressInMembers,
  say,
  takeLink,
  texts,
  untilLast,
  untilMembers,
  untilStatus,
} from "./support/chat.js";
import { emptyDir } from "./support/files.js";
import { WebServer } from "./support/server.js";
import { joinedTab, publish, site } from "./support/site.js";
import { LIMIT, until } from "./support/wait.js";

/**
 * @param {import("node:test").TestContext} t
 * @param {string} data
 * @param {number} count How many links the command must print.
 * @returns {Promise<{ links: string[], stop: () => Promise<void> }>}
 */
async function serve(t, data, count) {
  const script = fileURLToPath(new URL("../../sdk/chat/serve.js", import.meta.url));
  const child = spawn(process.execPath, [script, "--port=0", `--data=${data}`], {
    env: { ...process.env, OSIER_BIN: binary },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(child, "exit");
  const stop = async () => {
    child.kill();
    await ended;
  };
  t.after(stop);
  const links = [];
  for await (const line of createInterface(child.stdout)) {
    if (line.startsWith("http://127.0.0.1:")) links.push(line);
    if (links.length === count) return { links, stop };
  }
  return assert.fail(`the command has printed ${links.length} links`);
}

/** The space of the command that runs on a data directory. */
async function servedSpace(t, dataDir) {
  const node = await Osier.connect({ dataDir });
  t.after(() => node.close());
  return node.space("Osier chat");
}

/**
 * The same link on another origin. There a browser has another node, at less cost than a new browser.
 * @param {string} link
 */
function elsewhere(link) {
  return `${site.origin}/${new URL(link).hash}`;
}

function last(page) {
  return page.locator("#messages li").last();
}

async function press(page, name) {
  await last(page).locator("article").hover();
  await last(page).getByRole("button", { name }).click();
}

async function assertRefused(page, link, reason) {
  await follow(page, link);
  await page.locator("#status[data-state=failed]", { hasText: reason }).waitFor();
  await page.getByLabel("Paste your invite").waitFor();
}

async function assertAccessible(page) {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => window.axe.run());
  assert.deepEqual(
    violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
    [],
  );
  assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
}

test("the chat", LIMIT, async (t) => {
  const data = join(emptyDir(), "data");
  const { links, stop } = await serve(t, data, 2);
  const [ownerLink, invite] = links;
  const home = `${new URL(invite).origin}/`;
  const one = await openChat(await visitor(t), ownerLink);
  const narrow = { colorScheme: "dark", viewport: { width: 360, height: 640 } };
  const two = await openChat(await visitor(t, narrow), invite);

  await t.test("one link makes the owner's device, and the other a member", async () => {
    for (const page of [one, two]) {
      await untilMembers(page, ["owner, 2 devices", "member"]);
      assert.equal(page.url(), home);
    }
  });

  await t.test("the first message asks the browser to keep the data", async () => {
    const page = await openChat(one.context(), invite);
    assert.match(await page.textContent("#problem"), /link was not used/);
    await page.evaluate(() => {
      globalThis.requests = 0;
      navigator.storage.persist = async () => {
        requests += 1;
        return false;
      };
    });
    await page.getByRole("button", { name: "random" }).click();
    await say(page, "first");
    await say(page, "second");
    await until("it has asked", () => page.evaluate(() => requests > 0));
    assert.equal(await page.evaluate(() => requests), 1);
    await page.close();
    await two.locator("nav .unread", { hasText: "random" }).click();
    await untilLast(two, "second");
    await untilStatus(two, "proven");
    await two.getByRole("button", { name: "general" }).click();
    await untilStatus(two, "proven");
  });

  await t.test("two browsers talk through one node", async () => {
    assert.equal(await one.textContent("#start"), "This is the beginning of #general.");
    await say(one, "from browser one");
    await untilLast(two, "from browser one");
    await say(two, "from browser two");
    await untilLast(one, "from browser two");
    const authors = [await one.textContent("#me b"), await two.textContent("#me b")];
    assert.notEqual(authors[0], authors[1]);
    assert.deepEqual(await one.locator("#messages b").allTextContents(), authors);
  });

  await t.test("typing shows in the other browser", async () => {
    const expected = `${await two.textContent("#me b")} is typing…`;
    await until(expected, async () => {
      await two.press("#text", "x");
      return (await one.textContent("#typing")) === expected;
    });
    await until("it goes away", async () => (await one.textContent("#typing")) === "");
  });

  await t.test("markup stays text", async () => {
    const markup = '<img src="x" onerror="document.title = 1"><script>alert(1)</script> &amp;';
    await say(one, markup);
    await untilLast(two, markup);
    assert.equal(await two.locator("#messages .text *").count(), 0);
  });

  await t.test("a member retracts only its own messages, also with the keyboard", async () => {
    await say(one, "a mistake");
    await untilLast(two, "a mistake");
    const buttons = two.locator("#messages li").last().getByRole("button");
    assert.equal(await buttons.filter({ hasText: /Retract|Edit/ }).count(), 0);
    await one.keyboard.press("Shift+Tab");
    // A reaction meanwhile leaves the focus where it is.
    await two.locator("#messages li article").last().hover();
    await buttons.filter({ hasText: "😂" }).click();
    await one.getByRole("button", { name: "😂 1" }).waitFor();
    one.once("dialog", (dialog) => dialog.accept());
    await one.keyboard.press("Enter");
    await untilLast(one, "This message was retracted.");
    await untilLast(two, "This message was retracted.");
  });

  await t.test(
    "names, edits and reactions reach the other browser, and survive a reload",
    async () => {
      one.once("dialog", (dialog) => dialog.accept("<b>first</b>"));
      await one.getByRole("button", { name: "Set your name" }).click();
      await say(one, "on Monday");
      await until("it is archived", async () => (await pending(one)) === 0);
      one.once("dialog", (dialog) => dialog.accept("on Friday"));
      await press(one, "Edit");
      await untilLast(two, "on Friday");
      await press(two, "👍");
      await last(one).getByRole("button", { name: "👍 1", pressed: false }).waitFor();
      await press(one, "👍 1");

      await two.reload();
      await untilLast(two, "on Friday");
      await last(two).getByRole("button", { name: "👍 2", pressed: true }).waitFor();
      await until("the name is shown", async () => {
        return (await last(two).locator("b").textContent()) === "<b>first</b>";
      });
      await press(two, "👍 2");
      await last(one).getByRole("button", { name: "👍 1", pressed: true }).waitFor();
    },
  );

  await t.test("both layouts are accessible, and fit their windows", async () => {
    await assertAccessible(one);
    await assertAccessible(two);
    await pressInMembers(two, "Save your recovery link");
    await two.locator("#link").waitFor();
    await assertAccessible(two);
    await two.getByRole("button", { name: "Close" }).click();
  });

  await t.test("each channel has its own messages, and an unread count", async () => {
    await one.getByRole("button", { name: "ideas" }).click();
    await untilStatus(one, "proven");
    assert.deepEqual(await texts(one), []);
    await say(one, "an idea");
    await say(one, "another idea");
    await two.locator('nav [data-unread="2"]', { hasText: "ideas" }).waitFor();
    await two.reload();
    await two.locator('nav [data-unread="2"]', { hasText: "ideas" }).click();
    await untilLast(two, "another idea");
    assert.equal(await two.locator("nav .unread").count(), 0);
  });

  await t.test("a link that admits nobody says why", async () => {
    const page = await one.context().newPage();
    await assertRefused(page, `${site.origin}/#nonsense`, /Cannot join: .*(ticket|link)/);
    await assertRefused(page, elsewhere(ownerLink), /the link is used up/);
    await page.close();
  });

  await t.test("a member's devices share its name, messages and reactions", async () => {
    const phone = await openChat(two.context(), elsewhere(await takeLink(two, "Link another")));
    await untilMembers(one, ["owner, 2 devices", "member, 2 devices"]);
    phone.once("dialog", (dialog) => dialog.accept("second"));
    await phone.getByRole("button", { name: "Set your name" }).click();
    await phone.getByRole("button", { name: "ideas" }).click();
    await untilLast(phone, "another idea");
    await say(phone, "from the phone");
    await press(phone, "👍");
    await last(phone).getByRole("button", { name: "👍 1", pressed: true }).waitFor();
    await until("an archive has it", async () => (await pending(phone)) === 0);
    await last(one).getByRole("button", { name: "👍 1" }).waitFor();
    await phone.close();

    await last(two).getByRole("button", { name: "👍 1", pressed: true }).click();
    await last(one).getByRole("button", { name: "👍 1" }).waitFor({ state: "detached" });
    two.once("dialog", (dialog) => dialog.accept("edited on the laptop"));
    await press(two, "Edit");
    await untilLast(one, "edited on the laptop");
    two.once("dialog", (dialog) => dialog.accept());
    await press(two, "Retract");
    await untilLast(one, "This message was retracted.");
    await say(two, "from the laptop");
    await untilLast(one, "from the laptop");
    await last(one).locator("b", { hasText: "second" }).waitFor({ state: "attached" });
  });

  await t.test("a renamed channel has its new name at once, and keeps the profiles", async (t) => {
    const space = await servedSpace(t, data);
    await space.renameTopic("general", "square");
    await one.getByRole("button", { name: "square" }).waitFor();
    // A new visitor does not know where the profiles were.
    await two.evaluate(() => {
      const keys = Object.keys(localStorage).filter((key) => key.startsWith("profiles"));
      for (const key of keys) localStorage.removeItem(key);
    });
    await two.reload();
    await two.locator("#me b", { hasText: "second" }).waitFor({ state: "attached" });
    await untilLast(two, "from the laptop");
  });

  await t.test("the recovery link stays until the member has saved it", async () => {
    await pressInMembers(two, "Save your recovery link");
    const link = await two.locator("#link[open] input").inputValue();
    const saved = two.getByRole("button", { name: "I have saved it" });
    assert(await saved.isDisabled(), "it was not copied");
    await two.locator("#link input").press("ControlOrMeta+c");
    await saved.click();
    await two.locator("#progress", { hasText: "erased" }).waitFor();
    assert.match(link, /^\w+$/, "it is no address");
    await until("it is erased", async () => !(await takeLink(two, "Save your recovery link")));
  });

  await t.test("an admin retracts any message, removes a member, and invites", async () => {
    assert.equal(await two.locator("#members li button:not([hidden])").count(), 0);
    one.once("dialog", (dialog) => dialog.accept());
    await press(one, "Retract");
    await untilLast(two, "This message was retracted.");

    await pressInMembers(one, "Remove");
    await one.getByRole("button", { name: "Remove the member" }).click();
    await untilMembers(one, ["owner, 2 devices"]);
    await two.locator("#notice", { hasText: "has been removed" }).waitFor();
    assert(!(await two.isVisible("#text")));

    await say(one, "while you were out");
    await follow(two, await takeLink(one, "Invite somebody"));
    await two.getByText("while you were out").waitFor();
    await untilStatus(two, "proven");
    assert.equal(await two.textContent("#notice"), "");
  });

  await t.test("a tab that was frozen writes after the command has ended", async () => {
    await stop();
    await two.evaluate(() => {
      document.dispatchEvent(new Event("freeze"));
      document.dispatchEvent(new Event("resume"));
    });
    await say(two, "without a server");
  });

  await t.test("after a restart, the command invites to the same space", async (t) => {
    await serve(t, data, 2);
    const { members, invites } = await (await servedSpace(t, data)).roster();
    assert.equal(members.length, 2);
    assert.equal(invites.length, 1);
  });
});

test("the chat on a phone", LIMIT, async (t) => {
  const { node } = await Archive.of(t, 0);
  const club = await node.createSpace("club", { closed: true });
  const general = await club.createTopic("general");
  for (const name of ["ideas", "random"]) await club.createTopic(name);
  const question = await general.publish("Monday or Friday?");
  const phone = await visitor(t, { viewport: { width: 360, height: 640 } });
  await phone.grantPermissions(["clipboard-read", "clipboard-write"]);
  const page = await phone.newPage();
  const members = async () => (await club.roster()).members;

  await t.test("a link waits for a person, and can be used afterwards", async () => {
    const link = `${site.origin}/#${await club.invite({ uses: 1 })}`;
    await page.goto(link);
    await page.getByText("Join “club”?").waitFor();
    assert.equal(await page.textContent("#effect"), "This invite makes you a member.");
    await assertAccessible(page);
    await page.getByRole("link", { name: "Not now" }).click();
    await page.getByLabel("Paste your invite").waitFor();
    assert.equal((await members()).length, 1);

    await follow(page, link);
    await untilLast(page, "Monday or Friday?");
    assert.equal((await members()).length, 2);
  });

  await t.test("a newcomer is asked for a name, and sees each channel whole", async () => {
    await page.getByRole("textbox", { name: "Your name" }).fill("Newcomer");
    await assertAccessible(page);
    await page.getByRole("button", { name: "Save", exact: true }).click();
    await page.locator("#introduce").waitFor({ state: "hidden" });
    assert.equal(await page.textContent("#me b"), "Newcomer");
    const { x, width } = await page.getByRole("button", { name: "random" }).boundingBox();
    assert(x + width <= 360);
  });

  await t.test("both forms of an emoji count together", async () => {
    await general.set(question.hash, "reaction/\u2764", "1");
    await press(page, "❤️ 1");
    await last(page).getByRole("button", { name: "❤️ 2", pressed: true }).waitFor();
  });

  await t.test("a thread has its message, its replies and its own draft", async () => {
    await page.fill("#text", "for the channel");
    await press(page, "Reply");
    await page.locator("#thread", { hasText: "Monday or Friday?" }).waitFor();
    assert.equal(await page.inputValue("#text"), "");
    await say(page, "Friday");
    await general.publish("about something else");
    await general.publish("agreed", { replyTo: question.hash });
    await untilLast(page, "agreed");
    assert.deepEqual(await texts(page), ["Friday", "agreed"]);
    await assertAccessible(page);

    await page.getByRole("button", { name: "Back to the channel" }).click();
    assert.equal(await page.inputValue("#text"), "for the channel");
    await page.reload();
    await until(
      "the draft is back",
      async () => (await page.inputValue("#text")) === "for the channel",
    );
    await page.getByRole("button", { name: "2 replies" }).click();
    await general.retract(question.hash);
    await page.locator("#thread", { hasText: "This message was retracted." }).waitFor();
  });

  await t.test("a private draft goes nowhere else when its channel is closed", async () => {
    const { id } = (await members()).find(({ role }) => role === "member");
    await club.createTopic("staff", { readers: [id] });
    await page.getByRole("button", { name: "staff" }).click();
    await untilStatus(page, "proven");
    await page.fill("#text", "private");
    await club.removeReader("staff", id);
    await page.locator("#status", { hasText: "no longer read" }).waitFor();
    assert(await page.isDisabled("#text"));
    await page.getByRole("button", { name: "ideas" }).click();
    assert.equal(await page.inputValue("#text"), "");
  });

  await t.test("only a web address becomes a link, and an avatar shows an initial", async () => {
    const text = "see (https://example.com/a?b=1), not javascript:alert(1) or <b>this</b>";
    await say(page, text);
    await untilLast(page, text);
    const links = last(page).locator(".text a");
    assert.deepEqual(await links.allTextContents(), ["https://example.com/a?b=1"]);
    assert.equal(await links.getAttribute("href"), "https://example.com/a?b=1");
    assert.match(await last(page).locator(".avatar").textContent(), /^[A-Z]$/);
  });

  await t.test("a copied recovery link brings the member back, and is in no address", async (t) => {
    await pressInMembers(page, "Save your recovery link");
    await page.getByRole("button", { name: "Copy" }).click();
    await page.getByRole("button", { name: "Copied" }).waitFor();
    const link = await page.evaluate(() => navigator.clipboard.readText());

    const replacement = await phone.newPage();
    const visited = [];
    replacement.on("framenavigated", (frame) => visited.push(frame.url()));
    await replacement.goto((await WebServer.of(t)).origin);
    await replacement.getByLabel("Paste your invite").fill(link);
    await replacement.getByText("This recovery link signs this device in").waitFor();
    await replacement.getByRole("button", { name: "Join" }).click();
    await replacement.locator("#me b", { hasText: "Newcomer" }).waitFor({ state: "attached" });
    assert(!(await replacement.isVisible("#introduce")));
    assert(visited.every((address) => !address.includes(link)));

    replacement.once("dialog", (dialog) => dialog.accept());
    await pressInMembers(replacement, "Sign out my other devices");
    await replacement.locator("#progress", { hasText: "are signed out" }).waitFor();
    await page.locator("#notice", { hasText: "has been removed" }).waitFor();

    await page.keyboard.press("Escape");
    await page.keyboard.press("Escape");
    await page.getByRole("link", { name: "Paste a link to return" }).click();
    await page.getByLabel("Paste your invite").fill(link);
    await page.getByRole("button", { name: "Join" }).click();
    await untilStatus(page, "proven");
    assert.equal(await page.textContent("#notice"), "");
  });

  await t.test("a moderator removes a spammer with its 5,000 messages", async (t) => {
    const { node: spammer } = await Archive.of(t, 0);
    const spammed = await spammer.joinSpace(await club.invite());
    await spammed.topic("general").set("profile", "name", "Spammer");
    const bait = await spammed.topic("ideas").publish("bait");
    await page.getByRole("button", { name: "ideas" }).click();
    await untilLast(page, "bait");
    await club.topic("ideas").publish("please stop", { replyTo: bait.hash });
    await page.getByRole("button", { name: "In a thread" }).click();
    await spammer.publish(spammed.topic("general").id, ...Array(5000).fill("spam"));
    const moderator = await phone.newPage();
    await follow(moderator, `${(await WebServer.of(t)).origin}/#${await club.deviceLink()}`);
    await untilLast(moderator, "spam");

    await moderator.click("#show-members");
    await moderator.locator("#members li", { hasText: "Spammer" }).getByRole("button").click();
    await moderator.getByLabel("Delete all that they have written").check();
    await assertAccessible(moderator);
    await moderator.getByRole("button", { name: "Remove the member" }).click();
    await untilLast(moderator, "agreed");
    await untilStatus(moderator, "proven");
    assert(!(await texts(moderator)).includes("spam"));
    await page.locator("#thread", { hasText: "The first message has been deleted." }).waitFor();
  });
});

test("the chat takes nothing for granted", LIMIT, async (t) => {
  const { node } = await Archive.of(t, 0);
  const club = await node.createSpace("club", { closed: true });
  const general = await club.createTopic("general");
  await club.createTopic("ideas");
  await general.publish("read");
  const page = await openChat(await visitor(t), `${site.origin}/#${await club.invite()}`);

  await t.test("what a hidden tab has shown stays unread", async () => {
    await untilLast(page, "read");
    await page.getByRole("button", { name: "ideas" }).click();
    await page.locator("nav .unread").waitFor({ state: "detached" });
    await page.getByRole("button", { name: "general" }).click();
    await untilLast(page, "read");
    await untilStatus(page, "proven");

    // Playwright keeps every tab visible.
    await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true }));
    for (const text of ["one", "two", "three"]) await general.publish(text);
    await untilLast(page, "three");
    await untilStatus(page, "proven");
    await page.getByRole("button", { name: "ideas" }).click();
    await untilStatus(page, "proven");
    await page.reload();
    await page.locator('nav [data-unread="3"]', { hasText: "general" }).waitFor();
  });

  await t.test("another member's device link is refused in a browser's terms", async () => {
    const link = `${site.origin}/#${await club.deviceLink()}`;
    await assertRefused(page, link, /another member.* a browser without this site's data/);
  });
});

/** Opens a button's dialog again, and looks at what a finger would hit in that moment. */
function takesTapAtOnce(button) {
  return button.evaluate((element) => {
    const dialog = element.closest("dialog");
    dialog.style.display = "none";
    dialog.getBoundingClientRect();
    dialog.style.display = "";
    const { x, y, width, height } = element.getBoundingClientRect();
    return document.elementFromPoint(x + width / 2, y + height / 2) === element;
  });
}

/** Hides a button's dialog, and looks at whether a finger would hit the page in that moment. */
function takesTapAfterClosing(button) {
  return button.evaluate((element) => {
    const dialog = element.closest("dialog");
    const { x, y } = element.getBoundingClientRect();
    const { onclose } = dialog;
    dialog.onclose = null;
    dialog.close();
    const hit = document.elementFromPoint(x, y);
    dialog.addEventListener("close", () => setTimeout(() => Object.assign(dialog, { onclose })), {
      once: true,
    });
    dialog.showModal();
    return hit !== document.body;
  });
}

const TOUCH = chromiumOnly("a tap by Firefox's protocol gives a page no events");

test("the chat under a finger", TOUCH, async (t) => {
  const { node } = await Archive.of(t, 0);
  const club = await node.createSpace("club", { closed: true });
  const general = await club.createTopic("general");
  const name = "W".repeat(32);
  await general.set("profile", "name", name);
  await general.publish("welcome");
  const { node: spammer } = await Archive.of(t, 0);
  const spammed = (await spammer.joinSpace(await club.invite())).topic("general");
  await spammed.set("profile", "name", name);
  await spammer.publish(spammed.id, ...Array(200).fill("spam"));
  const phone = await visitor(t, { viewport: { width: 360, height: 640 }, hasTouch: true });
  const page = await openChat(phone, `${site.origin}/#${await club.deviceLink()}`);
  const questions = [];
  page.on("dialog", (dialog) => {
    questions.push(dialog.message());
    return dialog.dismiss();
  });
  await untilLast(page, "spam");

  await t.test("the newest message stays in view when long names arrive", async () => {
    await page.reload();
    await page
      .locator("#messages b", { hasText: `${name} (` })
      .last()
      .waitFor({ state: "attached" });
    await general.publish("the newest");
    await untilLast(page, "the newest");
    const toEnd = (list) => list.scrollHeight - list.scrollTop - list.clientHeight;
    await until("it is in view", async () => (await page.locator("#history").evaluate(toEnd)) < 4);
  });

  await t.test("a tap only selects a message, and a retraction asks first", async () => {
    // The page takes no taps in its first moment.
    await last(page).locator(".text").click({ trial: true });
    const { x, y, width, height } = await last(page).locator(".retract").boundingBox();
    await page.touchscreen.tap(x + width / 2, y + height / 2);
    await page.locator(".selected").waitFor();
    assert.deepEqual(questions, []);
    await assertAccessible(page);
    await last(page).getByRole("button", { name: "Retract" }).tap();
    await until("it has asked", () => questions.length === 1);
    await untilLast(page, "the newest");
  });

  await t.test("a message leads to its author, also after that was removed", async () => {
    const spam = page.locator("#messages li", { hasText: "spam" }).last();
    await spam.locator(".text").tap();
    await spam.getByRole("button", { name: "Remove author" }).tap();
    assert.equal(await page.textContent("#removal blockquote"), "spam");
    const remove = page.getByRole("button", { name: "Remove the member" });
    assert(!(await takesTapAtOnce(remove)), "a double tap would confirm");
    assert(!(await takesTapAfterClosing(remove)), "a double tap would reach the page");
    await remove.tap();
    await untilMembers(page, ["owner, 2 devices"]);
    await page.locator("#progress", { hasText: "has been removed" }).waitFor();

    if (!(await spam.evaluate((row) => row.matches(".selected"))))
      await spam.locator(".text").tap();
    await spam.getByRole("button", { name: "Remove author" }).tap();
    const deletion = page.getByRole("button", { name: "Delete the messages" });
    await deletion.tap();
    assert(await deletion.isVisible(), "nothing is deleted without the tick");
    await page.getByLabel("Delete all that they have written").tap();
    await deletion.tap();
    await until(
      "the spam is gone",
      async () => (await texts(page)).join() === "welcome,the newest",
    );
  });
});

test("the chat folds messages from the future into one line", LIMIT, async (t) => {
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  const wrongClock = await WebServer.of(t);
  wrongClock.inWorkers(() => {
    const { now } = Date;
    Date.now = () => now() + 365 * 24 * 3_600_000;
  });
  const ahead = await joinedTab(browser, archive.ticket, wrongClock.origin);
  for (let count = 1; count <= 40; count += 1) await publish(ahead, `ahead ${count}`);
  await until("the archive has them", async () => (await archive.general.info()).entries >= 43);

  const page = await openChat(browser, `${(await WebServer.of(t)).origin}/#${archive.ticket}`);
  await say(page, "now");
  assert.deepEqual(await texts(page), ["1", "2", "3", "now"]);
  const line = page.getByRole("button", { name: "Show 40 messages dated in the future" });
  await line.click();
  await untilLast(page, "ahead 40");
  await page.getByRole("button", { name: "Hide 40 messages dated in the future" }).click();
  await untilLast(page, "now");
  assert(!(await page.isVisible("#members")));

  await t.test("the command goes on with the open space of an earlier version", async (t) => {
    await archive.node.close();
    const { links } = await serve(t, archive.node.dataDir, 1);
    const space = await servedSpace(t, archive.node.dataDir);
    assert.equal(space.id, archive.space.id);
    assert.equal(new URL(links[0]).hash, `#${await space.ticket()}`);
  });
});

test("a channel shows a declared loss with its time, and no beginning", LIMIT, async (t) => {
  const { node } = await Archive.of(t, 0);
  const dataDir = join(emptyDir(), "data");
  const lost = await Osier.start({ dataDir, binary, listenP2p: "127.0.0.1:0" });
  t.after(() => lost.close());
  const club = await node.createSpace("club", { closed: true, server: await lost.serverToken() });
  await club.createTopic("general");
  await lost.close();
  const token = await node.serverToken();
  await club.saveRecoveryLink((link) => node.replaceServer(link, token));

  const page = await openChat(await visitor(t), `${site.origin}/#${await club.invite()}`);
  await page.getByText("Nothing earlier is left of #general.").waitFor();
  const time = await page.evaluate(
    (ms) => new Date(ms).toLocaleString(undefined, { dateStyle: "long", timeStyle: "short" }),
    (await club.roster()).topics[0].lost_before,
  );
  await page.locator("#loss", { hasText: `from before ${time} may have been lost` }).waitFor();

  await club.dismissLoss();
  await page.getByText("This is the beginning of #general.").waitFor();
  assert.equal(await page.textContent("#loss"), "");
});

test("a message that a removal has kept from the server is not delivered", LIMIT, async (t) => {
  const archive = await Archive.start(1, 0, true);
  t.after(() => archive.close());
  const page = await openChat(await visitor(t), `${site.origin}/#${archive.ticket}`);
  const marked = page.locator("#messages li:has(.undelivered:not([hidden])) .text");
  archive.network.cut();
  await say(page, "too late");
  assert.deepEqual([await pending(page), await marked.count()], [1, 0]);

  const { members } = await archive.space.roster();
  await archive.space.remove(members.find(({ role }) => role === "member").id);
  archive.network.mend();
  await marked.waitFor();
  assert.deepEqual([await pending(page), await marked.allTextContents()], [0, ["too late"]]);
});
