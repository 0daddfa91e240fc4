// Closed spaces in the dashboard: inviting, joining, roles, removal and a lost server.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { launch } from "./support/browser.js";
import {
  audit, logIn, message, openSpace, openTab, openTopic, press, send,
} from "./support/dashboard.js";
import { Node, lines } from "./support/node.js";
import { until } from "./support/wait.js";

let browser;
before(async () => {
  browser = await launch();
});
after(async () => {
  await browser?.close();
});

const NAME = "<b>club</b>";
const PHONE = { viewport: { width: 360, height: 700 }, colorScheme: "dark" };

/** A node that owns and serves a closed space with the topic "general". */
async function found(t) {
  const owner = await Node.start(t);
  const { id } = await owner.api("POST", "/v1/spaces", { name: NAME, closed: true });
  const path = `/v1/spaces/${id}`;
  await owner.api("POST", `${path}/topics`, { name: "general" });
  return { owner, path };
}

async function join(page, link) {
  await press(page, "Join a topic");
  await page.keyboard.insertText(link);
  await page.keyboard.press("Enter");
}

/** A newcomer's first write can arrive seconds after its second, and the page looks only once. */
function untilNameArrives(node, topic) {
  const names = async () => (await node.api("GET", `${topic}/values?subject=profile`)).values;
  return until("the name has arrived", async () => (await names()).length === 1);
}

const controls = (page) => page.locator("#roster").getByRole("button").allTextContents();

test("an owner invites a person, changes their role, and removes them", async (t) => {
  const [{ owner, path }, guest] = await Promise.all([found(t), Node.start(t)]);
  const id = guest.id.slice(0, 8);
  const mine = await logIn(t, browser, owner, { permissions: ["clipboard-read", "clipboard-write"] });
  const theirs = await logIn(t, browser, guest, PHONE);
  assert.deepEqual(await mine.locator("#topics .name").allTextContents(), ["lobby"]);
  assert.deepEqual(await mine.locator("#spaces .name").allTextContents(), [NAME, "general"]);

  await openSpace(mine, NAME);
  await mine.getByLabel("How many people").fill("3");
  await press(mine, "Make invite");
  await press(mine, "Copy invite");
  await mine.locator("#invite-made").getByText("Copied.").waitFor();
  const link = await mine.evaluate(() => navigator.clipboard.readText());
  await join(theirs, link);
  await theirs.getByRole("heading", { name: "Save your recovery link" }).waitFor();
  assert.deepEqual(await controls(theirs), []);
  await mine.locator("#invites").getByText("1 of 3 used; expires").waitFor();
  await audit(mine, "closed-owner");

  await press(theirs, "Show recovery link");
  await theirs.getByText((await guest.api("GET", `${path}/recovery-link`)).link).waitFor();
  await audit(theirs, "closed-member-phone");
  await press(theirs, "Erase it here");
  await press(theirs, "Erase");
  await theirs.locator("#recovery").waitFor({ state: "hidden" });
  assert.equal((await guest.api("GET", `${path}/recovery-link`)).code, "not_found");

  await press(mine, `Make admin: ${id}`);
  await press(mine, "Change role");
  await theirs.getByRole("button", { name: "Make invite" }).waitFor();
  assert.deepEqual(await controls(theirs), ["Make invite", "Close invite"]);
  await press(mine, `Make ordinary member: ${id}`);
  await press(mine, "Change role");
  await theirs.locator("#new-invite").waitFor({ state: "hidden" });

  await press(mine, `Remove: ${id}`);
  await mine.getByRole("dialog").getByText("They keep the history that they have.").waitFor();
  assert.equal((await owner.api("GET", `${path}/roster`)).members.length, 2);
  await press(mine, "Remove");
  await mine.locator("#invites-none").waitFor();
  assert.equal(await mine.locator("#members li").count(), 1);
  assert.equal(await mine.locator("#invite-link").textContent(), "", "the invite is closed");
  await theirs.getByRole("alert").getByText("no longer in the space").waitFor();

  await theirs.getByRole("link", { name: "All topics" }).click();
  await theirs.locator("#spaces").getByRole("link", { name: /^general/ }).click();
  await theirs.locator("#verdict").getByText("no longer in the space").waitFor();
});

test("an admin knows a spammer by its name and its words, and deletes those", async (t) => {
  const [{ owner, path }, guest] = await Promise.all([found(t), Node.start(t)]);
  await owner.api("POST", `${path}/topics`, { name: "staff", readers: [] });
  const { link } = await owner.api("POST", `${path}/links`, { kind: "invite" });
  await guest.api("POST", "/v1/spaces", { ticket: link });
  const general = "/v1/topics/general";
  const value = { subject: "profile", key: "name", value: { text: "<i>Watches</i>" } };
  await until("it has the topic", async () => (await guest.api("GET", general)).may_write);
  await guest.api("POST", `${general}/values`, value);
  await guest.api("POST", `${general}/entries`, { entries: ["buy now"] });
  const texts = async () => (await owner.api("GET", `${general}/messages`)).messages.length;
  await until("the spam has arrived", async () => (await texts()) === 1);
  await untilNameArrives(owner, general);

  const page = await logIn(t, browser, owner, PHONE);
  assert.deepEqual(await page.locator("[data-mark=private]").allTextContents(), ["staff"]);
  await openSpace(page, NAME);
  await page.locator("#members").getByText("Calls itself “<i>Watches</i>”").waitFor();
  await audit(page, "closed-members-phone");
  await press(page, `Remove: ${guest.id.slice(0, 8)}`);
  await page.getByRole("dialog").getByText("Last wrote “buy now” in general").waitFor();
  await page.getByLabel("Also delete all that it has written").check();
  await audit(page, "closed-remove-phone");
  await press(page, "Remove");
  await until("the spam is gone", async () => (await texts()) === 0);
});

test("a member is looked for in all topics, and the dialog says how far that is", async (t) => {
  const [{ owner, path }, guest] = await Promise.all([found(t), Node.start(t)]);
  for (const name of lines(19, "topic")) await owner.api("POST", `${path}/topics`, { name });
  const { link } = await owner.api("POST", `${path}/links`, { kind: "invite" });
  await guest.api("POST", "/v1/spaces", { ticket: link });
  const { topics } = await owner.api("GET", `${path}/roster`);
  const last = `/v1/topics/${topics.at(-1).id}`;
  await until("it has the topic", async () => (await guest.api("GET", last)).may_write);
  const page = await logIn(t, browser, owner);
  await openSpace(page, NAME);
  await page.locator("#members li").nth(1).waitFor();
  await page.locator("#members-search").waitFor({ state: "hidden" });

  // The member writes only now, which does not change the roster.
  const value = { subject: "profile", key: "name", value: { text: "Ada" } };
  await guest.api("POST", `${last}/values`, value);
  await guest.api("POST", `${last}/entries`, { entries: ["still here"] });
  await until("it has arrived", async () => (await owner.api("GET", `${last}/messages`)).messages[0]);
  await untilNameArrives(owner, last);
  let release;
  const released = new Promise((done) => {
    release = done;
  });
  let held = 0;
  await page.route("**/values?*", async (route) => {
    held += 1;
    await released;
    await (route.request().url().includes(topics[0].id) ? route.abort() : route.fallback());
  });
  await press(page, `Remove: ${guest.id.slice(0, 8)}`);
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Still looking for names and messages: 0 of 20 topics").waitFor();
  await until("the search has begun", () => held > 0);
  assert.ok(held <= 2, `${held} topics are read at once`);
  release();
  await dialog.getByText("Calls itself “Ada”. Last wrote “still here”").waitFor();
  await dialog.getByText("could not read all of 1 topic").waitFor();
  await dialog.getByText("Still looking").waitFor({ state: "hidden" });
});

test("a closed topic offers no ticket and no grant, but leads to the invites", async (t) => {
  const { owner, path } = await found(t);
  const page = await logIn(t, browser, owner);
  await openTopic(page, "general");
  await send(page, "hello");
  await message(page, "hello").waitFor();
  await page.getByText("members who read it").waitFor();
  await openTab(page, "Access");
  await page.locator("#trusted-wait").waitFor({ state: "hidden" });
  assert.doesNotMatch(await page.locator("#detail").innerText(), /grant|ticket/i);
  await openTab(page, "Invite");
  assert.doesNotMatch(await page.locator("#detail").innerText(), /grant|ticket/i);

  await page.getByRole("link", { name: "the space's page" }).click();
  await press(page, "Make invite");
  await page.locator("#invite-link", { hasText: "osier1" }).waitFor();
  await page.getByRole("button", { name: "Close invite" }).click();
  await page.locator("#invites-none").waitFor();
  assert.deepEqual((await owner.api("GET", `${path}/roster`)).invites, []);

  await owner.api("DELETE", `${path}/topics/general`);
  await page.locator("#topics a", { hasText: "general" }).click();
  await page.getByText("Only the members of its closed space").waitFor();
  assert.doesNotMatch(await page.locator("#detail").innerText(), /grant|ticket/i);
});

test("an owner with a server is not called a member", async (t) => {
  const [server, owner] = await Promise.all([Node.start(t), Node.start(t)]);
  const { token } = await server.api("POST", "/v1/server-tokens", {});
  const { id } = await owner.api("POST", "/v1/spaces", { name: NAME, closed: true, server: token });
  await owner.api("POST", `/v1/spaces/${id}/topics`, { name: "general" });
  const page = await logIn(t, browser, owner);
  await openTopic(page, "general");
  const role = page.locator("dt", { hasText: "this node's role" }).locator("+ dd");
  assert.equal(await role.textContent(), "peer");
});

test("a halted space says why, and offers only what can end the halt", async (t) => {
  const { owner, path } = await found(t);
  const real = await owner.api("GET", `${path}/roster`);
  const other = "ab".repeat(32);
  const roster = {
    ...real,
    members: [...real.members, { id: other, role: "member", devices: [other] }],
    halt: "lost_removal",
    details: "A removal was lost.",
    lost: [{ text: "removed <i>abababab</i>", removal: true }],
  };
  const page = await logIn(t, browser, owner);
  // Each answer ends the stream, so the page reconnects and gets the present `roster`.
  await page.route("**/roster/events", (route) =>
    route.fulfill({ contentType: "text/event-stream", body: `data: ${JSON.stringify(roster)}\n\n` }),
  );
  await openSpace(page, NAME);
  await page.getByRole("alert").getByText(roster.details).waitFor();
  await page.getByText("removed <i>abababab</i>").waitFor();
  await page.getByText("The members may have changed").waitFor();
  assert.deepEqual(await controls(page), ["Remove"]);
  Object.assign(roster, { halt: "forked", details: "The roster has forked." });
  await page.getByRole("alert").getByText(roster.details).waitFor();
  assert.deepEqual(await controls(page), []);
});

test("a loss shows on the space and the topic, and an admin settles what is set aside", async (t) => {
  const [{ owner: lost, path }, laptop, peer] = await Promise.all([
    found(t), Node.start(t), Node.start(t),
  ]);
  const topic = "<i>news</i>";
  const { id } = await lost.api("POST", `${path}/topics`, { name: topic });
  const { link } = await lost.api("GET", `${path}/recovery-link`);
  await peer.osier("space", "join", await lost.osier("space", "invite", NAME));
  await laptop.osier("space", "join", link);
  await laptop.end();
  await lost.publish(id, ["one", "two"]);
  await until("the peer has both", async () => (await peer.topic(id)).entries === 2);
  await Promise.all([peer.end(), lost.end()]);
  await laptop.run();
  await laptop.osier("space", "replace-server", link, await laptop.osier("space", "server-token"));
  await laptop.osier("space", "keep-devices", NAME);
  await peer.run();
  await peer.osier("space", "join", await laptop.osier("space", "ticket", NAME));

  const loss = /Messages from before .*\d\d:\d\d:\d\d may have been lost/;
  const page = await logIn(t, browser, laptop);
  await openTopic(page, topic);
  await page.locator("#verdict").getByText(loss).waitFor();
  await page.locator("#strip-mid").getByText("all that is left").waitFor();
  await page.getByText("No messages are here.").waitFor();
  assert.equal(await page.isVisible("#topic-loss"), false);

  const theirs = await logIn(t, browser, peer);
  await openSpace(theirs, NAME);
  await theirs.getByText(`2 entries in ${topic}`).waitFor();
  assert.deepEqual(await controls(theirs), []);

  await openSpace(page, NAME);
  await page.locator("#space-loss").getByText(loss).waitFor();
  const what = `2 entries in ${topic}, by ${lost.id.slice(0, 8)}`;
  await press(page, `Dismiss: ${what}`);
  await press(page, "Dismiss");
  await page.locator("#set-aside").getByText("dismissed").waitFor();
  await press(page, `Take: ${what}`);
  await press(page, "Take");
  await page.locator("#set-aside-card").waitFor({ state: "hidden" });
  await openTopic(theirs, topic);
  await message(theirs, "two").waitFor();

  await laptop.osier("space", "dismiss-loss", NAME);
  await page.locator("#space-loss").waitFor({ state: "hidden" });
  await theirs.locator("#strip-mid").getByText("whole history").waitFor();
});

test("a removed light node counts and marks what was not delivered", async (t) => {
  const [{ owner }, guest] = await Promise.all([found(t), Node.start(t)]);
  await guest.osier("space", "join", await owner.osier("space", "invite", NAME), "--role", "light");
  await guest.untilPhase("general", "synced");
  await guest.end();
  await guest.publish("general", ["too late"]);
  await owner.osier("space", "remove-member", NAME, guest.id);
  await guest.run();
  const page = await logIn(t, browser, guest);
  await page.locator("#spaces").getByRole("link", { name: /^general/ }).click();
  await page.locator("#facts > *", { hasText: /not delivered\s*1\s*$/ }).waitFor();
  await page.locator("#messages li", { hasText: "too late" }).getByText("not delivered").waitFor();
  await audit(page, "closed-undelivered");
});

test("a space lists suspensions and outdated nodes, and only readers settle", async (t) => {
  const { owner, path } = await found(t);
  const real = await owner.api("GET", `${path}/roster`);
  const other = "ab".repeat(32);
  const topics = [...real.topics, { id: other, name: "staff", readers: [other], lost_before: 1e12 }];
  const aside = { device: other, member: other, entries: 1, erases: [], dismissed: false };
  const roster = {
    ...real,
    topics,
    suspended: [{ text: `removed <i>${other}</i>`, removal: true }],
    set_aside: topics.map(({ id }) => ({ ...aside, topic: id })),
    outdated: [other],
  };
  const page = await logIn(t, browser, owner, PHONE);
  await page.route("**/roster/events", (route) =>
    route.fulfill({ contentType: "text/event-stream", body: `data: ${JSON.stringify(roster)}\n\n` }),
  );
  await openSpace(page, NAME);
  await page.locator("#suspended").getByText(roster.suspended[0].text).waitFor();
  await page.locator("#outdated").getByText(other).waitFor();
  await page.getByText("1 entry in staff").waitFor();
  assert.deepEqual(await controls(page), ["Take", "Dismiss", "Make invite"]);
  await audit(page, "closed-lost-server-phone");
});
