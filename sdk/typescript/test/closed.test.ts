import assert from "node:assert/strict";
import { test } from "node:test";
import { type Roster, type SpaceHandle, type TopicHandle, texts } from "osier-client";
import { LIMIT, next, shown, start, until } from "./support.js";

test("people join a closed space, and are removed with all their devices", LIMIT, async (t) => {
  const [host, node, laptop, phone] = await Promise.all([start(t), start(t), start(t), start(t)]);
  const server = await host.serverToken({ expiresIn: "1d" });
  const club = await node.createSpace("club", { closed: true, server });
  assert.equal(club.me, node.id);

  await assert.rejects(
    club.saveRecoveryLink(() => Promise.reject(new Error("full"))),
    /full/,
  );
  await savedLink(club);
  assert.equal(await club.saveRecoveryLink(() => assert.fail("it is erased")), false);

  const general = await club.createTopic("general");
  await general.publish("welcome");
  const link = await club.invite({ uses: 10, expiresIn: "7d" });
  const joined = await laptop.joinSpace(`${link}\n`);
  const onPhone = await phone.joinSpace(await joined.deviceLink());
  assert.equal(onPhone.me, joined.me);
  assert.equal(roleOf(await club.setRole(joined.me, "admin"), joined.me), "admin");
  const staff = await club.createTopic("staff", { readers: [club.me, joined.me] });
  await staff.publish("private");
  await untilShown(await listed(joined, "staff"), ["private"]);

  const view = joined.topic("general").timeline({ newest: 50 });
  await onPhone.topic("general").publish("hello");
  await onPhone.topic("general").set("profile", "name", "Ann");
  await until("both show", () => view.status.proven && view.messages.length === 2);
  assert.deepEqual(
    view.messages.map(({ author, member }) => [author, member]),
    [
      [node.id, club.me],
      [phone.id, joined.me],
    ],
  );
  const profiles = general.values("profile");
  await until("the value has its member", () => profiles.values[0]?.member === joined.me);

  const entries = joined.topic("general").follow();
  await next(entries, (event) => event.type === "entry" && event.entry.member === joined.me);
  const hash = view.messages[1]?.hash ?? "";
  await general.retract(hash);
  await next(entries, (event) => event.type === "retracted" && event.hash === hash);

  const rosters = onPhone.followRoster();
  await next(rosters, (event) => event.type === "roster" && event.members.length === 2);
  const after = await club.remove(joined.me);
  assert.deepEqual([after.members.length, after.invites], [1, []]);
  await next(rosters, (event) => event.type === "roster" && event.membership === "removed");
  await until("the timeline says why", () => view.status.reason_code === "no_access");
  assert.equal(view.status.proven, false);
  await assert.rejects(laptop.joinSpace(link), { code: "link_closed" });
});

test("each action has its inverse, and a link says what it does", LIMIT, async (t) => {
  const [host, node, laptop, phone] = await Promise.all([start(t), start(t), start(t), start(t)]);
  const server = await host.serverToken({ spaces: 2, bytesMax: 1_000_000 });
  const club = await node.createSpace("club", { closed: true, server });
  const general = await club.createTopic("general");
  const link = await club.invite();
  const { kind, name } = await laptop.previewLink(link);
  assert.deepEqual([kind, name], ["invite", "club"]);

  const joined = await laptop.joinSpace(link);
  await phone.joinSpace(await joined.deviceLink());
  const { members } = await joined.removeDevice(phone.id);
  assert.deepEqual(members.find(({ id }) => id === joined.me)?.devices, [laptop.id]);
  await joined.topic("general").publish("spam");
  await untilShown(general, ["spam"]);
  await club.remove(joined.me, { retract: true });
  await untilShown(general, []);
  await club.removeTopic("general", { deleteHistory: true });
  await until("it is deleted", async () =>
    (await node.topics()).every((it) => it.id !== general.id),
  );

  const [token] = await host.serverTokens();
  assert(token);
  assert.deepEqual([token.spaces, token.bytes_max], [[club.id], 1_000_000]);
  assert.equal((await host.limitServerToken(token.id, null)).bytes_max, null);
  await host.withdrawServerToken(token.id);
  await assert.rejects(node.createSpace("second", { closed: true, server }), /withdrawn/);
});

test("admins manage invites and topics, and members their devices", LIMIT, async (t) => {
  const [node, laptop, phone] = await Promise.all([start(t), start(t), start(t)]);
  const open = await node.createSpace("open");
  assert.throws(() => open.me, { code: "not_found" });
  await assert.rejects(open.createTopic("staff", { readers: [] }), { code: "invalid_input" });

  const club = await node.createSpace("club", { closed: true });
  assert.equal((await club.status()).closed, true);
  const staff = await club.createTopic("staff", { readers: [] });
  const withdrawn = await club.invite();
  assert.deepEqual((await club.closeInvite(withdrawn)).invites, []);
  await assert.rejects(laptop.joinSpace(withdrawn), { code: "link_closed" });

  const joined = await laptop.joinSpace(await club.invite());
  assert.deepEqual(joined.topics(), []);
  await assert.rejects(joined.invite(), { code: "not_permitted" });
  await club.addReader("staff", joined.me);
  await listed(joined, "staff");
  await club.renameTopic("staff", "office");
  assert.equal(club.topic("office").id, staff.id);
  await listed(joined, "office");
  assert.deepEqual((await club.removeReader("office", joined.me)).topics[0]?.readers, [club.me]);
  await club.removeTopic("office");
  assert.deepEqual(club.topics(), []);

  const old = await savedLink(joined);
  await joined.replaceRecoveryLink(old);
  await assert.rejects(phone.joinSpace(old), { code: "link_closed" });
  const onPhone = await phone.joinSpace(await savedLink(joined));
  const kept = await onPhone.keepDevices([]);
  assert.deepEqual(kept.members.find(({ id }) => id === joined.me)?.devices, [phone.id]);
  assert.equal((await onPhone.quit()).membership, "removed");
  await onPhone.leave();
  await assert.rejects(onPhone.saveRecoveryLink(assert.fail), { code: "not_found" });
});

test("each stream of a space brings a rename to its list of topics", LIMIT, async (t) => {
  const [node, laptop] = await Promise.all([start(t), start(t)]);
  const club = await node.createSpace("club", { closed: true });
  await club.createTopic("general");
  const joined = await laptop.joinSpace(await club.invite());
  const names = () => joined.topics().map(({ name }) => name);

  const rosters = joined.followRoster();
  await next(rosters, (event) => event.type === "roster");
  await club.renameTopic("general", "square");
  await next(rosters, (event) => event.type === "roster" && event.topics[0]?.name === "square");
  assert.deepEqual(names(), ["square"]);
  await rosters.return();

  const events = joined.follow();
  await next(events, (event) => event.type === "state");
  await club.renameTopic("square", "hall");
  await next(events, (event) => event.type === "state" && names()[0] === "hall");
  await events.return();
});

test("a join at the start ends if the device was removed while it was off", LIMIT, async (t) => {
  const [node, laptop] = await Promise.all([start(t), start(t)]);
  const club = await node.createSpace("club", { closed: true });
  const link = await club.invite();
  const { me } = await laptop.joinSpace(link);
  await laptop.close();
  await club.remove(me);

  const again = await start(t, { dataDir: laptop.dataDir });
  // The code depends on whether the node hears of the removal before the call or during it.
  await assert.rejects(again.joinSpace(link), { code: /^(not_permitted|link_closed)$/ });
});

test("the owner changes the servers, and hands the space over", LIMIT, async (t) => {
  const [node, second, laptop] = await Promise.all([start(t), start(t), start(t)]);
  const club = await node.createSpace("club", { closed: true });
  const recoveryLink = await savedLink(club);
  await club.createTopic("general");
  const token = await second.serverToken({ spaces: 2 });
  assert((await club.addArchive(token)).archives.includes(second.id));
  assert.deepEqual((await club.removeArchive(second.id)).archives, [node.id]);
  await assert.rejects(club.move(token), { code: "not_permitted" });
  assert.equal((await club.move(token, { recoveryLink })).server, second.id);

  const early = await club.invite();
  const replaced = await node.replaceServer(recoveryLink, await node.serverToken());
  assert.equal((await replaced.acceptLosses({ recoveryLink })).server, node.id);
  const joined = await laptop.joinSpace(early, { addressesOf: await replaced.ticket() });
  assert.equal(roleOf(await replaced.handOver(joined.me, { recoveryLink }), joined.me), "owner");
});

test("members see a loss until the owner dismisses it", LIMIT, async (t) => {
  const [host, node, laptop] = await Promise.all([start(t), start(t), start(t)]);
  const club = await node.createSpace("club", { closed: true, server: await host.serverToken() });
  const general = await club.createTopic("general");
  const view = general.timeline();
  const early = general.replay(() => {});
  await early.complete;
  await host.close();
  await node.replaceServer(await savedLink(club), await node.serverToken());
  await until("the open timeline is told", () => view.status.lost_before !== undefined);
  const { lost_before } = view.status;
  assert.equal((await general.status()).lost_before, lost_before);
  assert.equal((await club.roster()).topics[0]?.lost_before, lost_before);

  const late = general.replay(() => {});
  await until("both replays are complete", () => early.status.complete && late.status.complete);
  assert.doesNotMatch(early.status.text, /whole/);
  assert.match(late.status.text, /may have been lost/);

  const joined = await laptop.joinSpace(await club.invite(), { role: "light" });
  const theirs = joined.topic("general").timeline();
  assert.equal((await theirs.loaded()).status.lost_before, lost_before);
  await assert.rejects(joined.dismissLoss(), { code: "not_permitted" });
  assert.equal((await club.dismissLoss()).topics[0]?.lost_before, undefined);
  await until("the notice ends", () => !view.status.lost_before && !theirs.status.lost_before);
});

test("an admin settles what a member brings of a removed device", LIMIT, async (t) => {
  const [node, author, peer] = await Promise.all([start(t), start(t), start(t)]);
  const founded = await node.createSpace("club", { closed: true });
  await founded.createTopic("general");
  const link = await founded.invite({ uses: 2 });
  const [theirs, witness] = [await author.joinSpace(link), await peer.joinSpace(link)];
  await theirs.topic("general").publish("in time");
  for (const space of [founded, witness]) await untilShown(space.topic("general"), ["in time"]);
  await node.close();
  await theirs.topic("general").publish("late");
  await until("the peer has it", async () => (await witness.topic("general").info()).entries === 2);
  await Promise.all([author.close(), peer.close()]);

  const club = await (await start(t, { dataDir: node.dataDir })).space("club");
  await club.remove(theirs.me);
  await (await start(t, { dataDir: peer.dataDir })).joinSpace(await club.ticket());
  await until("it is set aside", async () => (await club.roster()).set_aside?.length === 1);
  const setAside = (await club.roster()).set_aside?.[0] ?? assert.fail();
  await assert.rejects(club.settle({ ...setAside, entries: 2 }, { take: true }));
  const dismissed = await club.settle(setAside, { take: false });
  assert.deepEqual(dismissed.set_aside, [{ ...setAside, dismissed: true }]);
  assert.deepEqual((await club.settle(setAside, { take: true })).set_aside, []);
  await untilShown(club.topic("general"), ["in time", "late"]);
});

for (const role of ["peer", "light"] as const) {
  test(`a removed ${role} node keeps what was not delivered`, LIMIT, async (t) => {
    const [node, laptop] = await Promise.all([start(t), start(t)]);
    const founded = await node.createSpace("club", { closed: true });
    await founded.createTopic("general");
    const joined = await laptop.joinSpace(await founded.invite(), { role });
    await untilShown(joined.topic("general"), []);
    await node.close();
    await joined.topic("general").publish("too late");
    await laptop.close();
    const server = await start(t, { dataDir: node.dataDir });
    await (await server.space("club")).remove(joined.me);
    await server.close();

    // The timeline is open before the node learns of its removal.
    const general = await (await start(t, { dataDir: laptop.dataDir })).topic("general");
    const view = general.timeline();
    await until("it is pending", () => view.messages[0]?.pending === true);
    assert.equal(view.messages[0]?.undelivered, undefined);
    await start(t, { dataDir: node.dataDir });
    await until("it is counted", async () => (await general.status()).undelivered === 1);
    await until("the timeline is told", () => view.messages.every((it) => it.undelivered));
    const kept = role === "light" ? "too late" : "";
    await until("only a light node shows it", () => shown(view).join() === kept);
    assert.deepEqual((await general.undelivered()).flatMap(texts), ["too late"]);
    assert.equal(await general.discardUndelivered(), 1);
    assert.deepEqual(await general.undelivered(), []);
  });
}

test("an upgrade takes the owner's link, and leaving keeps an unsaved one", LIMIT, async (t) => {
  const [node, laptop] = await Promise.all([start(t), start(t)]);
  const club = await node.createSpace("club", { closed: true });
  await (await laptop.joinSpace(await club.invite())).leave();
  const links = async () => (await laptop.leftovers()).filter((kept) => kept.recovery_link);
  const [leftover] = await links();
  assert.equal(leftover?.id, club.id);
  await laptop.discardLeftover(club.id);
  assert.deepEqual(await links(), []);
  await assert.rejects(laptop.discardLeftover(club.id), { code: "not_found" });

  const recoveryLink = leftover.recovery_link ?? assert.fail("no link was kept");
  await assert.rejects(club.upgrade({ recoveryLink }), { code: "not_permitted" });
  assert.equal((await club.upgrade()).upgraded, true);
});

async function savedLink(space: SpaceHandle): Promise<string> {
  const saved: string[] = [];
  assert(await space.saveRecoveryLink((link) => saved.push(link)));
  return saved[0] ?? assert.fail("nothing was saved");
}

async function listed(space: SpaceHandle, name: string): Promise<TopicHandle> {
  await until(`${name} is listed`, async () => {
    return (await space.status()).topics.some((topic) => topic.name === name);
  });
  return space.topic(name);
}

async function untilShown(topic: TopicHandle, expected: string[]): Promise<void> {
  const view = topic.timeline({ newest: 50 });
  await until("it is shown", () => view.status.proven && view.messages.length === expected.length);
  assert.deepEqual(shown(view), expected);
  view.close();
}

function roleOf(roster: Roster, member: string): string | undefined {
  return roster.members.find(({ id }) => id === member)?.role;
}
