// An app keeps its state in values.

import assert from "node:assert/strict";
import type { TimelineMessage, Unread, Value } from "osier-client";
import { numbers, until } from "../wait.js";
import type { Remote } from "./subject.js";
import { type Cases, client, newName, outcomes, ownTopic } from "./support.js";

function pairs(values: Value[]): string[] {
  return values.map(({ key, text }) => `${key}=${text}`);
}

/** Waits until a view is proven with these values, and returns it. */
async function untilShown(view: Remote, expected: string[]): Promise<Remote> {
  let shown: Remote;
  await until(`the values are ${expected}`, async () => {
    shown = await view.loaded().catch(() => undefined);
    return shown?.status.proven && String(pairs(shown.values)) === String(expected);
  });
  return shown;
}

async function untilCounted(view: Remote, expected: string[]): Promise<void> {
  await until(`the counts are ${expected}`, async () => {
    const { topics, status } = await view.loaded();
    const counts = topics.map(({ name, count }: Unread) => `${name}=${count}`);
    return status.proven && String(counts.sort()) === String(expected);
  });
}

/** Waits until a timeline is proven, and `show` gives these lines for its messages. */
async function untilLines(
  timeline: Remote,
  show: (message: TimelineMessage) => string | string[],
  expected: string[],
): Promise<void> {
  await until(`the timeline has ${expected}`, async () => {
    const shown = await timeline.loaded().catch(() => undefined);
    return shown?.status.proven && String(shown.messages.flatMap(show)) === String(expected);
  });
}

function withCounts({ text, replies, reactions }: TimelineMessage): string {
  const counted = reactions?.map(({ name, count, own }) => `${name}=${count}${own ? "*" : ""}`);
  return [text, replies, ...(counted ?? ["uncounted"])].join(" ");
}

function asEdited({ text, removed, values }: TimelineMessage): string {
  return values?.find(({ key }) => key === "edit")?.text ?? text ?? `(${removed})`;
}

export const VALUES: Cases = {
  async "a reply is a message, and a timeline counts replies and reactions"(t, subject) {
    const owner = await subject.owner(t);
    const space = await owner.createSpace(newName(), { closed: true });
    const original = await space.createTopic("general");
    const { hash } = await original.publish("question");
    await original.set(`thread/${hash}`, "an id", "as release 0.3.0 replies");
    await original.set(hash, "reaction/yes", "1");
    await owner.publish(original.id, ...numbers(1, 1500));
    const first = await original.publish("Monday", { replyTo: hash });

    const node = await client(t, subject);
    const joined = await node.joinSpace(await space.invite(), { role: "light" });
    const topic = await joined.topic("general");
    const channel = await topic.timeline({ around: hash, size: 1, values: true });
    await untilLines(channel, withCounts, ["question 1 yes=1", "1 0"]);
    const thread = await topic.timeline({ thread: hash });
    await untilLines(thread, asEdited, ["Monday"]);
    await topic.markRead((await topic.messages()).read_mark);

    // A window that has lost its connection may return with more messages.
    const ofQuestion = (message: TimelineMessage) =>
      message.hash === hash ? withCounts(message) : [];
    await subject.plan(["cut"]);
    const writes = [
      topic.publish("mine", { replyTo: hash }),
      topic.publish("not in the thread", {}),
      topic.set(hash, "reaction/yes", "1"),
      topic.set(hash, "reaction/no", "1"),
    ];
    assert.deepEqual(await outcomes(writes), ["ok", "ok", "ok", "ok"]);
    await untilLines(thread, asEdited, ["Monday", "mine"]);
    await until("the owner has it", async () => {
      return (await original.messages({ thread: hash })).messages.length === 2;
    });
    const last = await original.publish("last", { replyTo: hash });
    await original.set(first.hash, "edit", "Friday");
    await untilLines(thread, asEdited, ["Friday", "mine", "last"]);
    await untilLines(channel, ofQuestion, ["question 3 yes=2* no=1*"]);
    assert.equal((await topic.unread()).count, 1);
    const { reply_to, items } = await topic.message(last.hash);
    assert.deepEqual([reply_to, items], [hash, [{ text: "last" }]]);

    await topic.set(last.hash, "reaction/yes", "1");
    await original.retract(first.hash);
    await untilLines(thread, withCounts, [" 0", "mine 0", "last 0 yes=1*"]);
    await untilLines(channel, ofQuestion, ["question 2 yes=2* no=1*"]);
    const older = await topic.messages({ thread: hash, before: last.hash, limit: 1 });
    assert.deepEqual([older.messages.map(asEdited), older.status.has_older], [["mine"], true]);

    const earlier = await topic.values(`thread/${hash}`);
    await untilShown(earlier, ["an id=as release 0.3.0 replies"]);
    for (const view of [channel, thread, earlier]) await view.close();
    const refused = ["nonsense", "0".repeat(64)].map((replyTo) => topic.publish("x", { replyTo }));
    assert.deepEqual(await outcomes(refused), ["invalid_input", "not_found"]);
  },

  async "values follow the order of the calls, through lost replies"(t, subject) {
    const { topic } = await ownTopic(t, subject);
    const view = await topic.values("list");
    await untilShown(view, []);
    await subject.plan(["none", "cut", "none", "kill"]);
    const writes = [
      topic.set("list", "milk", "open"),
      topic.set("list", "eggs", "open"),
      topic.set("list", "empty", ""),
      topic.set("list", "milk", "done"),
      topic.set("list", "eggs", null),
    ];
    assert.deepEqual(await outcomes(writes), ["ok", "ok", "ok", "ok", "ok"]);
    await untilShown(view, ["empty=", "milk=done"]);
    assert.deepEqual((await topic.messages()).messages, []);

    await topic.set("list", "bytes", { $bytes: [0, 255] }, {});
    const { values } = await untilShown(view, ["empty=", "milk=done", "bytes=null"]);
    assert.deepEqual(values[2].bytes, [0, 255]);
    await view.close();
    const refused = [topic.set("list", "", "text"), topic.set("", "key", "text")];
    assert.deepEqual(await outcomes(refused), ["invalid_input", "invalid_input"]);
  },

  async "a person is one member on two devices"(t, subject) {
    const laptop = await subject.owner(t);
    const space = await laptop.createSpace(newName(), { closed: true });
    const onLaptop = await space.createTopic("general");
    await onLaptop.set("profile", "name", "old");
    const { hash } = await onLaptop.publish("Monday");
    await laptop.publish(onLaptop.id, ...numbers(1, 1500));
    const profile = onLaptop.values("profile", { members: [space.me] });
    await untilShown(profile, ["name=old"]);

    const phone = await client(t, subject);
    const joined = await phone.joinSpace(await space.deviceLink(), { role: "light" });
    const onPhone = await joined.topic("general");
    await onPhone.set("profile", "name", "new");
    await untilShown(profile, ["name=new"]);
    await onLaptop.set("profile", "name", null);
    await untilShown(profile, []);
    profile.close();

    await onPhone.set(hash, "edit", "Friday");
    const timeline = await onPhone.timeline({ around: hash, size: 1, values: true });
    const { messages, status } = await timeline.loaded();
    const [{ author, person, own, values }] = messages;
    assert.deepEqual([status.code, person, own], ["proven", space.me, true]);
    assert.deepEqual([values[0].person, values[0].author === author], [person, false]);
    await timeline.close();
  },

  async "a space's unread counts follow its messages, its list and the marks"(t, subject) {
    const owner = await subject.owner(t);
    const space = await owner.createSpace(newName(), { closed: true });
    const general = await space.createTopic("general");
    await owner.publish(general.id, ...numbers(1, 1500));
    const node = await client(t, subject);
    const joined = await node.joinSpace(await space.invite(), { role: "light" });
    const topic = await joined.topic("general");
    const counts = await joined.unreadCounts({ limit: 99 });
    await untilCounted(counts, ["general=99"]);

    const first = (await topic.messages()).read_mark;
    await topic.markRead(first);
    await untilCounted(counts, ["general=0"]);
    await topic.publish("my own");
    const { hash } = await general.publish("one");
    await general.publish("two");
    await untilCounted(counts, ["general=2"]);
    await general.retract(hash);
    const ideas = await space.createTopic("ideas");
    await ideas.publish("an idea");
    await space.renameTopic(general.id, "square");
    await untilCounted(counts, ["ideas=1", "square=1"]);

    const latest = await topic.markRead((await topic.messages()).read_mark);
    assert.equal(await topic.markRead(first), latest);
    const ofIdeas = (await ideas.messages()).read_mark;
    await space.removeTopic(ideas.id);
    await untilCounted(counts, ["square=0"]);
    assert.equal((await topic.unread()).count, 0);
    await counts.close();
    const refused = [topic.markRead("nonsense"), topic.markRead(ofIdeas), topic.unread(ofIdeas)];
    assert.deepEqual(await outcomes(refused), ["invalid_input", "invalid_input", "invalid_input"]);
  },

  async "a light node gets old profiles, edits, threads and unread counts"(t, subject) {
    const owner = await subject.owner(t);
    const space = await owner.createSpace(newName());
    const original = await space.createTopic("general");
    await original.set("profile", "name", "the owner");
    const { hash } = await original.publish("Monday");
    await owner.publish(original.id, ...numbers(1, 1500));
    await original.set(hash, "edit", "Friday");
    for (const reply of numbers(1, 3)) await original.set(hash, `reply/${reply}`, reply);

    const node = await client(t, subject);
    const joined = await node.joinSpace(await space.ticket(), { role: "light" });
    const topic = await joined.topic("general");
    const profiles = await topic.values("profile", { members: [owner.id] });
    await untilShown(profiles, ["name=the owner"]);
    await original.set("profile", "name", "renamed");
    await untilShown(profiles, ["name=renamed"]);
    await profiles.close();

    const timeline = await topic.timeline({ around: hash, size: 1, values: true });
    const { messages, status } = await timeline.loaded();
    assert(status.proven);
    assert.equal(pairs(messages[0].values)[0], "edit=Friday");
    assert.equal(messages[0].value_totals.count, 4);
    await timeline.close();

    const newest = await topic.values(hash, { limit: 2 });
    const { totals } = await untilShown(newest, ["reply/2=2", "reply/3=3"]);
    assert(totals.has_more);
    const older = await topic.values(hash, { limit: 2, upto: totals.older });
    await untilShown(older, ["edit=Friday", "reply/1=1"]);
    await original.retract(hash);
    for (const page of [newest, older]) {
      await untilShown(page, []);
      await page.close();
    }

    const { read_mark } = await topic.messages();
    await owner.publish(original.id, "new", "newer");
    const [counted] = await joined.unread({ [topic.id]: read_mark }, {});
    assert.deepEqual([counted.count, counted.proven, counted.by_date], [2, true, false]);
    const all = await topic.unread(null, { limit: 100 });
    assert.deepEqual([all.count, all.has_more], [100, true]);
  },
};
