// The SDKs take text as people supply it, and name the cause of each refusal.

import assert from "node:assert/strict";
import { type Cases, client, newName, nextOf, outcomes, ownTopic, stored } from "./support.js";

const HALF_AN_EMOJI = "hi \u{1F600}".slice(0, 4);

export const INPUT: Cases = {
  async "half an emoji becomes a replacement character"(t, subject) {
    const node = await client(t, subject);
    const topic = await node.createTopic(HALF_AN_EMOJI);
    assert.equal(topic.name, "hi \uFFFD");
    await node.publish(HALF_AN_EMOJI, HALF_AN_EMOJI, `\u{1F600}${HALF_AN_EMOJI}!`);
    await topic.sendEphemeral(HALF_AN_EMOJI);
    assert.deepEqual(await stored(topic), ["hi \uFFFD", "\u{1F600}hi \uFFFD!"]);
  },

  async "ids and hashes may end with a line end"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const other = await subject.owner(t);
    await topic.grant(`${other.id}\n`, { role: "writer" });
    await topic.revoke(`${other.id}\r\n`);
    const [hash] = await node.publish(`${topic.id}\n`, "text");
    assert.equal((await topic.message(`${hash}\n`)).text, "text");
    assert.deepEqual((await topic.messages({ after: `${hash}\n` })).messages, []);
    await topic.retract(`${hash}\n`);
    assert.deepEqual(await stored(topic), ["retracted"]);
  },

  async "bytes are decoded, whether or not they are text"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    await node.publish(topic.id, { $bytes: [0, 65] }, { $bytes: [0, 255] });
    const stream = await topic.follow();
    for (const bytes of [
      [0, 65],
      [0, 255],
    ]) {
      const { entry } = await nextOf(stream, "entry");
      assert.deepEqual(await subject.driver.contents(entry), [bytes]);
    }
    assert.deepEqual(await subject.driver.contents({ kind: 2, items: [{ text: "grant" }] }), []);
  },

  async "every refusal has a code"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    const owner = await subject.owner(t);
    const granted = await owner.createTopic(newName(), { writing: "granted" });
    const joined = await node.joinTopic(await granted.ticket());
    await nextOf(await joined.follow(), "history_synced");
    const results = await outcomes([
      joined.publish("one"),
      joined.publish("two"),
      joined.publish("three"),
      joined.retractAll(owner.id),
      topic.publish(17),
      topic.publish("text", { key: "" }),
      node.joinTopic("no ticket"),
      node.topic("no such topic"),
    ]);
    const expected = [...Array(3).fill("not_granted"), "not_permitted"];
    assert.deepEqual(results, [...expected, ...Array(3).fill("invalid_input"), "not_found"]);
  },
};
