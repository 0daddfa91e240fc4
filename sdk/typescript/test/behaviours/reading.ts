// An app learns when it has everything, and when it has missed something.

import assert from "node:assert/strict";
import { numbers, until } from "../wait.js";
import type { Remote } from "./subject.js";
import { type Cases, client, newName, nextOf, ownTopic, ref } from "./support.js";

/** More entries than a light or replay node of the suite keeps. */
const MANY = numbers(1, 2500);

export const READING: Cases = {
  async "a replay of a synced topic is complete only after its last message"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const empty = await subject.driver.record(ref(topic));
    assert.deepEqual(await empty.complete(), []);
    await empty.close();

    const [mistake] = await node.publish(topic.id, "mistake", ...numbers(1, 300), "slow");
    await topic.retract(mistake);
    const replay = await subject.driver.record(ref(topic));
    assert.deepEqual(await replay.complete(), [...numbers(1, 300), "slow"]);
    assert((await replay.status()).complete);

    await subject.plan(["kill"]);
    await topic.publish("live");
    await until("the replay is complete again", async () => {
      return (await replay.seen()).includes("live") && (await replay.status()).complete;
    });
    assert.deepEqual(await replay.seen(), [...numbers(1, 300), "slow", "live"]);
    const statuses: { complete: boolean; code: string }[] = await replay.statuses();
    assert(statuses.some(({ complete, code }) => !complete && code === "disconnected"));
    assert.deepEqual(await empty.seen(), []);
  },

  async "a replay on a light node has the whole history"(t, subject) {
    const owner = await subject.owner(t);
    const original = await owner.createTopic(newName());
    await owner.publish(original.id, ...MANY);
    const node = await client(t, subject);
    const topic = await node.joinTopic(await original.ticket(), { role: "light" });
    await nextOf(await topic.follow({ after: "now" }), "history_synced");
    assert(!(await topic.status()).complete);
    const seen: string[] = await (await subject.driver.record(ref(topic))).complete();
    assert.deepEqual(
      seen.sort((one, other) => Number(one) - Number(other)),
      MANY,
    );
  },

  async "a replay ends when its topic is made light, which then holds"(t, subject) {
    const owner = await subject.owner(t);
    const original = await owner.createTopic(newName());
    await owner.publish(original.id, ...MANY);
    const [node, ticket] = [await client(t, subject), await original.ticket()];
    const topic = await node.joinTopic(ticket, { role: "light" });
    const replay = await subject.driver.record(ref(topic));
    await replay.complete();

    await node.joinTopic(ticket, { role: "light" });
    await until("it has ended", async () => {
      assert.equal((await topic.info()).role, "replay");
      return (await replay.status()).code === "ended";
    });
    assert.equal(await replay.errorCode(), "conflict");
    assert.equal((await topic.info()).role, "replay");
    assert.equal((await replay.seen()).length, MANY.length);
  },

  async "a replay in a light space outlasts a restart"(t, subject) {
    const original = await (await subject.owner(t)).createSpace(newName());
    const { id } = await original.createTopic(newName());
    const node = await client(t, subject);
    const space = await node.joinSpace(await original.ticket(), { role: "light" });
    const topic = await space.topic(id);
    const replay = await subject.driver.record(ref(topic));
    await replay.complete();
    await subject.plan(["kill"]);
    await topic.publish("live");
    await until("it has gone on", async () => (await replay.seen()).includes("live"));
  },

  async "a replay without its archive waits, and says why"(t, subject) {
    const owner = await subject.owner(t);
    const ticket = await (await owner.createTopic(newName())).ticket();
    const archive = owner.id.slice(0, 8);
    await owner.close();
    const topic = await (await client(t, subject)).joinTopic(ticket, { role: "light" });
    const replay = await subject.driver.record(ref(topic));
    await until("it names the archive", async () => {
      return (await replay.status()).details.includes(archive);
    });
    await until("it has failed", async () => (await topic.status()).code === "unreachable");
    for (const { text } of [await replay.status(), await topic.status()]) {
      assert.doesNotMatch(text, /\d|node|archive|provider/);
    }
    const { messages, status } = await topic.messages({ local: true });
    assert.deepEqual([messages, status.proven], [[], false]);
    await replay.close();
    await assert.rejects(replay.complete(), { code: "closed" });
    const statuses: { complete: boolean }[] = await replay.statuses();
    assert(statuses.length > 1 && statuses.every(({ complete }) => !complete));
    await topic.leave();
  },

  async "a replay ends with a failure of its callback, or with its topic"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    await node.publish(topic.id, "1", "2", "3");
    const failing = await subject.driver.record(ref(topic), "2");
    await assert.rejects(failing.complete(), /the app fails at 2/);
    assert.deepEqual(await failing.seen(), ["1"]);

    const replay = await subject.driver.record(ref(topic));
    await replay.complete();
    await topic.leave({ deleteHistory: true });
    await until("it has ended", async () => /^Not updated any/.test((await replay.status()).text));
    assert(!(await replay.status()).complete);
  },

  async "a resumed stream reports the entries that it has missed"(t, subject) {
    const owner = await subject.owner(t);
    const original = await owner.createTopic(newName());
    await original.publish("before");
    const node = await client(t, subject);
    const topic = await node.joinTopic(await original.ticket(), { role: "replay" });
    const { cursor } = await nextOf(await topic.follow(), "entry");
    await node.close();
    await subject.stop();
    await owner.publish(original.id, ...MANY);

    const again = await (await client(t, subject)).topic(topic.id);
    await until("the node has pruned", async () => {
      const { phase, coverage } = await again.info();
      return phase === "synced" && coverage !== "complete";
    });
    const first = await nextOf(await again.follow({ after: cursor }), "gap", "entry");
    assert.equal(first.type, "gap");
  },

  async "a space's stream reports retractions, and resumes where it was"(t, subject) {
    const space = await (await client(t, subject)).createSpace(newName());
    const topic = await space.createTopic(newName());
    await topic.publish("old");
    const stream = await space.follow();
    await nextOf(stream, "state");
    const { hash } = await topic.publish("one");
    const one = await nextOf(stream, "entry");
    assert.equal(textOf(one), "one");

    // The stream is lost with the node, and this message is stored before it is back.
    await subject.plan(["kill"]);
    await topic.publish("two");
    await topic.retract(hash);
    for (const resumed of [stream, await space.follow({ after: one.cursor })]) {
      assert.equal(textOf(await nextOf(resumed, "entry", "retracted")), "two");
      const event = await nextOf(resumed, "entry", "retracted");
      assert.deepEqual([event.type, event.hash, event.topic], ["retracted", hash, topic.id]);
    }
    assert.equal(textOf(await nextOf(await space.follow({ after: "start" }), "entry")), "old");
  },
};

function textOf(event: Remote): string {
  return event.entry.items[0].text;
}
