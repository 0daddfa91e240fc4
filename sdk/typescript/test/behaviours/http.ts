// What only the SDKs that reach their node over HTTP can meet.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { binary, emptyDir } from "../support.js";
import { numbers, until } from "../wait.js";
import type { Served } from "./served.js";
import { type Cases, client, newName, nextOf, outcomes, ownTopic, ref, stored } from "./support.js";

export const HTTP: Cases<Served> = {
  async "no call passes the environment's proxy"(t, subject) {
    const seen: unknown[] = [];
    const proxy = createServer((_, response) => response.writeHead(502).end());
    proxy.on("connection", (socket) => seen.push(socket.remotePort));
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    t.after(() => proxy.close());
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const variables = { NODE_USE_ENV_PROXY: "1", NO_PROXY: "localhost", no_proxy: "localhost" };
    const proxies = { HTTP_PROXY: url, http_proxy: url, ALL_PROXY: url };
    const node = await subject.another(t, binary, { ...variables, ...proxies }).open();
    await node.publish("lobby", "secret");
    await nextOf(await node.follow("lobby"), "entry");
    assert.deepEqual(seen, []);
  },

  async "a request over the node's limit is refused, and leaves no doubt"(t, subject) {
    await subject.start();
    // The line would lose a reply that comes before the end of the request.
    const node = await subject.driver.open(subject.dataDir);
    t.after(() => node.close());
    const entries = Array(17).fill("x".repeat(1_000_000));
    await assert.rejects(node.publish("lobby", ...entries), { code: "too_large" });
    assert.deepEqual(await stored(await node.topic("lobby")), []);
  },

  async "writes to a node that is down fail, and are not stored"(t, subject) {
    const { node, topic } = await ownTopic(t, subject);
    await subject.stop();
    const calls = [topic.publish("a"), topic.publish("b"), node.publish(topic.name, "c")];
    assert.deepEqual(await outcomes(calls), Array(3).fill("unreachable"));
    await subject.start();
    await topic.publish("d");
    assert.deepEqual(await stored(topic), ["d"]);
  },

  async "a replay says that an archive is away"(t, subject) {
    const [owner, archive] = [await subject.owner(t), await subject.owner(t)];
    const original = await owner.createTopic(newName());
    await original.grant(archive.id, { role: "archive" });
    const copy = await archive.joinTopic(await original.ticket(), { role: "archive" });
    await until("the archive has synced", async () => (await copy.status()).complete);
    const topic = await (await client(t, subject)).joinTopic(await original.ticket());
    const earlier = await subject.driver.record(ref(topic));
    await until("both archives are in reach", async () => {
      return (await earlier.status()).text === "The history is up to date.";
    });

    await archive.close();
    let text = "";
    await until("the topic misses the archive", async () => {
      const status = await topic.status();
      text = status.text;
      return status.complete && status.away.length > 0;
    });
    const later = await subject.driver.record(ref(topic));
    await later.complete();
    assert.equal((await later.status()).text, text);
    await until("the open replay says so too", async () => (await earlier.status()).text === text);
  },

  async "after a restore, a stream says what it cannot resume"(t, subject) {
    const restored = subject.another(t);
    const space = await (await restored.open()).createSpace("club");
    const topic = await space.createTopic("general");
    const backup = join(emptyDir(), "backup");
    restored.command("backup", backup);
    const news = await space.follow();
    await nextOf(news, "state");
    await topic.publish("lost");
    const { cursor } = await nextOf(news, "entry");
    const replay = await restored.driver.record(ref(topic));
    await replay.complete();
    await restored.stop();
    restored.command("restore", backup, "--replace");
    await restored.start();

    assert.equal((await nextOf(news, "gap")).topic, topic.id);
    await topic.publish("new", { force: true });
    assert.deepEqual((await nextOf(news, "entry")).entry.items, [{ text: "new" }]);
    await assert.rejects((await space.follow({ after: cursor })).next(), { code: "start_over" });
    await until("it has ended", async () => /^Not updated any/.test((await replay.status()).text));
  },
};

/** The cases for a node of release 0.2.0, whose program is `released`. */
export function againstRelease(released: string): Cases<Served> {
  return {
    async "a node of release 0.2.0 takes writes in order, and never twice"(t, subject) {
      const old = subject.another(t, released);
      const space = await (await old.open()).createSpace("club");
      const topic = await space.createTopic("general");
      const stream = await space.follow();
      await nextOf(stream, "state");
      const texts = numbers(1, 50);
      await Promise.all(texts.map((text) => topic.publish(text)));
      assert.deepEqual((await nextOf(stream, "entry")).entry.items, [{ text: "1" }]);

      // The first request has a key, which this node refuses.
      await old.plan(["none", "cut"]);
      await assert.rejects(topic.publish("in doubt"), { code: "unknown_outcome" });
      assert.deepEqual(await stored(topic), [...texts, "in doubt"]);

      const replay = await old.driver.record(ref(topic));
      const resumed = await space.follow({ after: "start" });
      const results = await outcomes([
        topic.publish("keyed", { key: "order-17" }),
        replay.complete(),
        resumed.next(),
        topic.messages({ local: true }),
      ]);
      assert.deepEqual(results, Array(4).fill("unsupported"));
    },
  };
}
