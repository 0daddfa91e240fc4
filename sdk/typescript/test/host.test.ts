// What the program around the SDK may do to it. `behaviours` has what all SDKs share.

import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { reactive, ref } from "@vue/reactivity";
import { Osier } from "osier-client";
import { outcomes } from "./behaviours/support.js";
import { emptyDir, LIMIT, runFile, shown, start } from "./support.js";

describe("the SDK in a program", LIMIT, () => {
  test("handles work in Vue's reactive state", async (t) => {
    const node = ref(await start(t)).value;
    const space = ref(await node.createSpace("club")).value;
    const state = reactive({ topics: [await space.createTopic("general")] });
    const topic = state.topics[0] ?? assert.fail();
    await topic.publish("hello");
    assert.deepEqual(shown(await ref(topic.timeline()).value.loaded()), ["hello"]);
    const replay = ref(topic.replay(() => {})).value;
    await replay.complete;
    assert(replay.status.complete);
    assert.equal((await ref(topic.follow()).value.next()).value?.type, "state");
  });

  test("no call passes a proxy that the program has set for all requests", async (t) => {
    let connections = 0;
    const proxy = createServer((socket) => {
      connections += 1;
      socket.destroy();
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = proxy.address() as AddressInfo;
    const agent = Object.assign(new http.Agent(), {
      createConnection: () => connect(port, "127.0.0.1"),
    });
    const { globalAgent, request } = http;
    const forced = (url: string, options: object) => request(url, { ...options, agent });
    Object.assign(http, { globalAgent: agent, request: forced });
    syncBuiltinESMExports();
    t.after(() => {
      Object.assign(http, { globalAgent, request });
      syncBuiltinESMExports();
      proxy.close();
    });
    await (await start(t)).publish("lobby", "secret");
    assert.equal(connections, 0);
  });

  test("the queue of writes has a limit in number and in size", async () => {
    const node = new Osier(emptyDir());
    for (const [text, limit] of [
      ["x", 65_536],
      ["x".repeat(1024 * 1024), 256],
    ] as const) {
      const calls = Array.from({ length: limit + 1 }, () => node.publish("lobby", text));
      const results = await outcomes(calls);
      assert.deepEqual(results.slice(-2), ["unreachable", "queue_full"]);
    }
  });

  test("close does not wait for a paused node, and tells sent writes from others", async (t) => {
    const node = await start(t);
    const client = await Osier.connect({ dataDir: node.dataDir });
    const topic = await client.topic("lobby");
    const { pid } = runFile(node.dataDir);
    process.kill(pid, "SIGSTOP");
    const results = outcomes([topic.publish("sent"), topic.publish("waiting")]);
    await client.close().finally(() => process.kill(pid, "SIGCONT"));
    assert.deepEqual(await results, ["unknown_outcome", "closed"]);
    await node.publish("lobby", "last");
    assert(!shown(await (await node.topic("lobby")).messages()).includes("waiting"));
  });

  test("a timeline stops being proven long before a call to its paused node fails", async (t) => {
    const node = await start(t);
    const topic = await node.topic("lobby");
    const { pid } = runFile(node.dataDir);
    const view = topic.timeline();
    assert((await view.loaded()).status.proven);
    process.kill(pid, "SIGSTOP");
    try {
      await sleep(25_000);
      assert(!view.status.proven);
      assert.match(view.status.reason ?? "", /paused/);
    } finally {
      process.kill(pid, "SIGCONT");
    }
  });

  test("a timeline that has grown very large reopens with a size that the node takes", async (t) => {
    const { reopening, OPENING } = await import(
      new URL("../../dist/window.js", import.meta.url).href
    );
    const topic = await (await start(t)).topic("lobby");
    await topic.publish("middle");
    const messages = Array(30_000).fill((await topic.messages()).messages[0]);
    const options = reopening({}, messages, { ...OPENING, has_newer: true });
    assert.deepEqual(shown(await topic.timeline(options).loaded()), ["middle"]);
  });
});
