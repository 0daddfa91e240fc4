import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { texts } from "osier-client";
import { collectLive, LIMIT, next, numbers, runFile, shown, start, until } from "./support.js";

describe("timelines and messages", LIMIT, () => {
  test("a member gets the newest messages, pages back and sees new ones", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const topic = await owner.createTopic("chat");
    await owner.publish(topic.id, ...numbers(1, 120));
    const view = (await member.joinTopic(await topic.ticket())).timeline({ newest: 50 });
    const live = collectLive(view);
    assert(view.status.loading && !view.status.proven);
    const { status } = await view.loaded();
    assert(status.proven && status.has_older, status.text);
    assert.deepEqual(shown(view), numbers(71, 120));
    assert.deepEqual(shown(await view.older(30)), numbers(41, 120));
    assert.deepEqual(shown(await view.older(100)), numbers(1, 120));
    assert(!view.status.has_older);
    await until("the topic is complete", () => view.status.complete);
    await topic.publish("new");
    await until("the new message is shown", () => shown(view).at(-1) === "new");
    await until("it is reported as live", () => live.length > 0);
    assert.deepEqual(live, ["new"]);
  });

  test("a window around a message pages both ways, and so do single pages", async (t) => {
    const node = await start(t);
    const topic = await node.createTopic("chat");
    const around = (await node.publish(topic.id, ...numbers(1, 40)))[19] as string;
    const view = topic.timeline({ around, size: 2 });
    const first = shown(await view.loaded()).map(Number);
    assert(first.includes(20) && first.length <= 5 && view.status.has_newer, `${first}`);
    await Promise.all([view.older(3), view.newer(4)]);
    assert.deepEqual(shown(view), numbers(Math.min(...first) - 3, Math.max(...first) + 4));
    assert.deepEqual(shown(await topic.messages({ limit: 2 })), ["39", "40"]);
    assert.deepEqual(shown(await topic.messages({ limit: 2, before: around })), ["18", "19"]);
    assert.deepEqual(shown(await topic.messages({ limit: 2, after: around })), ["21", "22"]);
  });

  test("a retracted message loses its text on every node", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const topic = await owner.createTopic("chat");
    const joined = await member.joinTopic(await topic.ticket());
    const view = joined.timeline();
    const { hash } = await topic.publish("oops");
    await until("it has arrived", () => shown(view).includes("oops"));
    assert.equal((await joined.message(hash))?.text, "oops");
    await assert.rejects(joined.retract(hash), { status: 400 });
    await topic.retract(hash);
    await until("it is retracted", () => view.messages[0]?.removed === "retracted");
    assert.deepEqual(shown(view), [null]);
    const message = await joined.message(hash);
    assert.deepEqual([message?.removed, message?.text, message?.bytes], ["retracted", null, null]);
  });

  test("bytes arrive unchanged, and records are no messages", async (t) => {
    const [node, other] = await Promise.all([start(t), start(t)]);
    const topic = await node.createTopic("chat");
    await topic.grant(other.id, { role: "writer" });
    const record = await next(topic.follow(), ({ type }) => type === "entry");
    assert(record.type === "entry");
    assert.equal(await topic.message(record.entry.hash), null);
    assert.equal(await topic.message("0".repeat(64)), null);
    assert.deepEqual(texts({ kind: 86, items: [{ text: "{}" }] }), []);
    const bytes = Uint8Array.from({ length: 500_000 }, (_, index) => index % 256).subarray(3);
    await topic.publish(bytes);
    await topic.publish("🌿");
    const [binary, text, excess] = (await topic.timeline().loaded()).messages;
    assert.deepEqual([binary?.text, binary?.bytes, binary?.removed], [null, bytes, null]);
    assert.deepEqual([text?.bytes, excess], [Uint8Array.of(240, 159, 140, 191), undefined]);
    await assert.rejects(topic.publish({ text: "x" } as never), /JSON.stringify/);
  });

  test("without its node a timeline is not proven, and it resumes in place", async (t) => {
    const node = await start(t);
    const topic = await node.createTopic("chat");
    const hashes = await node.publish(topic.id, ...numbers(1, 30));
    const view = topic.timeline({ newest: 5 });
    assert((await view.older(10)).status.proven);
    process.kill(runFile(node.dataDir).pid, "SIGKILL");
    await until("the loss is noticed", () => !view.status.proven);
    assert(!view.status.complete && !view.status.loading);
    assert.equal(view.status.code, "disconnected");
    assert.match(view.status.reason ?? "", /^Reconnecting to the node: ./);
    assert.deepEqual(shown(view), numbers(16, 30));
    await assert.rejects(view.older(), { name: "OsierError" });
    const again = await start(t, { dataDir: node.dataDir });
    await (await again.topic("chat")).retract(hashes[29] as string);
    await until("it is back", () => view.status.proven && shown(view).at(-1) === null);
    assert.deepEqual(shown(await view.older(5)), [...numbers(11, 29), null]);
  });

  test("a timeline that cannot be proven says why", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const ticket = await (await owner.createTopic("chat")).ticket();
    await owner.close();
    const { status } = await (await member.joinTopic(ticket)).timeline().loaded();
    assert(!status.proven && !status.complete && status.reason, status.text);
  });

  test("a timeline ends with a wrong request, its topic, or close", async (t) => {
    const node = await start(t);
    const topic = await node.createTopic("chat");
    await assert.rejects(topic.timeline({ newest: 0 }).loaded(), { status: 400 });
    const closed = topic.timeline();
    const waiting = closed.older();
    closed.close();
    await assert.rejects(waiting, { code: "closed" });
    const view = topic.timeline();
    await view.loaded();
    await topic.leave();
    await until("it has ended", () => view.status.code === "ended");
    await assert.rejects(topic.message("0".repeat(64)), { status: 404 });
  });

  test("ephemeral items reach a member and are not stored", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const topic = await owner.createTopic("chat");
    const stream = (await member.joinTopic(await topic.ticket())).ephemeral();
    assert.deepEqual((await stream.next()).value, { type: "listening" });
    let received: unknown;
    void stream.next().then(({ value }) => {
      received = value;
    });
    // They are lost until the nodes are connected.
    await until("one arrives", async () => (await topic.sendEphemeral("hi")) && !!received);
    assert.deepEqual(received, { type: "ephemeral", text: "hi", bytes: Uint8Array.of(104, 105) });
    assert.equal((await topic.info()).entries, 0);
  });
});
