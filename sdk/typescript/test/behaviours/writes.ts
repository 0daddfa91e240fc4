// Writes are ordered, happen once, and say truthfully how they have ended.

import assert from "node:assert/strict";
import { numbers } from "../wait.js";
import type { Fault } from "./subject.js";
import { type Cases, client, newName, outcomes, ownTopic, stored } from "./support.js";

/** More lost replies in a row than an SDK puts up with. */
const ALL_CUT: Fault[] = Array(20).fill("cut");

export const WRITES: Cases = {
  async "writes keep the order of the calls, through any handle or name"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const again = await node.topic(topic.name);
    const ways = [
      (text: string) => node.publish(topic.name, text),
      (text: string) => topic.publish(text),
      (text: string) => node.publish(topic.id.slice(0, 12), text),
      (text: string) => again.publish(text, { key: text }),
      (text: string) => node.publish(topic.id, text),
    ];
    const texts = numbers(1, 100);
    const sent = await Promise.all(texts.map((text, index) => ways[index % ways.length]?.(text)));
    assert.deepEqual(await stored(topic), texts);
    const { messages } = await topic.messages({ limit: 100 });
    assert.deepEqual(
      sent.map((result) => result.hash ?? result[0]),
      messages.map((message: { hash: string }) => message.hash),
    );
  },

  async "a retraction of an author takes the earlier calls, and spares the later"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    await Promise.all([
      ...numbers(1, 3).map((text) => node.publish(topic.name, text)),
      topic.retractAll(node.id),
      topic.publish("later"),
    ]);
    assert.deepEqual(await stored(topic), ["retracted", "retracted", "retracted", "later"]);
  },

  async "a failed write is not stored, and does not block later ones"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const results = await outcomes([
      topic.publish("a"),
      topic.publish("x".repeat(1024 * 1024 + 1)),
      node.publish("no such topic", "x"),
      topic.publish("b"),
      topic.retract("0".repeat(64)),
      topic.publish("c"),
    ]);
    assert.deepEqual(results, ["ok", "too_large", "not_found", "ok", "not_found", "ok"]);
    assert.deepEqual(await node.publish(topic.id), []);
    assert.deepEqual(await stored(topic), ["a", "b", "c"]);
  },

  async "a write whose reply is lost is stored once"(t, subject) {
    const { topic } = await ownTopic(t, subject);
    await subject.plan(["cut", "kill"]);
    const { hash } = await topic.publish("once");
    assert.equal(await subject.faultsLeft(), 0);
    assert.deepEqual(await stored(topic), ["once"]);
    await subject.plan(["cut"]);
    await topic.retract(hash);
    assert.deepEqual(await stored(topic), ["retracted"]);
    assert.equal((await topic.info()).entries, 2);
  },

  async "a write in doubt says so, is not overtaken, and its key settles it"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    await subject.plan(ALL_CUT);
    const results = await outcomes([
      topic.publish("first", { key: "order-17" }),
      topic.publish("second"),
      node.publish(topic.name, "third"),
    ]);
    assert.deepEqual(results, ["unknown_outcome", "not_sent", "not_sent"]);
    await subject.plan([]);
    const { hash } = await topic.publish("first", { key: "order-17" });
    assert.deepEqual(await node.publish(topic.id, "first", { key: "order-17" }), [hash]);
    await assert.rejects(topic.publish("other", { key: "order-17" }), { code: "key_reused" });
    assert.deepEqual(await stored(topic), ["first"]);
  },

  async "a change that is not safe to repeat is reported as in doubt"(t, subject) {
    const node = await client(t, subject);
    const name = newName();
    await subject.plan(["cut"]);
    await assert.rejects(node.createTopic(name), { code: "unknown_outcome" });
    const topics: { name: string }[] = await node.topics();
    assert.equal(topics.filter((topic) => topic.name === name).length, 1);
  },

  async "close finishes the writes before it, and refuses later ones"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const texts = numbers(1, 50);
    await subject.plan(["cut"]);
    const results = await outcomes([...texts.map((text) => topic.publish(text)), node.close()]);
    assert.deepEqual(new Set(results), new Set(["ok"]));
    await assert.rejects(topic.publish("too late"), { code: "closed" });
    await assert.rejects(node.topics(), { code: "closed" });
    assert.deepEqual(await stored(await (await client(t, subject)).topic(topic.id)), texts);
  },

  async "10,000 writes survive cut connections and killed nodes, once and in order"(t, subject) {
    const { topic } = await ownTopic(t, subject);
    const faults: Fault[] = ["cut", "kill_early", "cut", "kill", "cut", "kill_early", "cut", "cut"];
    await subject.plan(faults.flatMap((fault) => ["none", "none", "none", fault]));
    const texts = numbers(1, 10_000);
    const results = await outcomes(texts.map((text) => topic.publish(text)));
    assert.equal(await subject.faultsLeft(), 0);
    assert.deepEqual(new Set(results), new Set(["ok"]));
    assert.deepEqual(await stored(topic), texts);
    const { entries, forks } = await topic.info();
    assert.deepEqual([entries, forks], [10_000, []]);
  },
};
