import assert from "node:assert/strict";
import { test } from "node:test";
import { Osier } from "osier-client";
import { emptyDir, LIMIT, start } from "./support.js";

/** Passes options as JavaScript does, without a check of their type. */
function untyped(options: object): never {
  return options as never;
}

test("a call that changes something refuses a mistyped option", LIMIT, async (t) => {
  const [node, other] = [await start(t), await start(t)];
  const space = await node.createSpace("club", { closed: true });
  const topic = await node.createTopic("news");
  const open = await node.createSpace("open");
  await assert.rejects(space.createTopic("secret", untyped({ reader: [] })), {
    code: "invalid_input",
    message: 'unknown option "reader"; did you mean readers?',
  });

  const grant = untyped({ role: "writer", ranks: 1 });
  const link = untyped({ recovery_link: "link" });
  const deletion = untyped({ deleteHistroy: true });
  const calls = [
    () => start(t, untyped({ listenP2P: "127.0.0.1:0" })),
    () => node.createTopic("other", untyped({ writting: "granted" })),
    () => node.createSpace("other", untyped({ close: true })),
    () => node.joinTopic("ticket", untyped({ roles: "light" })),
    () => node.joinSpace("ticket", untyped({ addressOf: "ticket" })),
    () => node.serverToken(untyped({ space: 1 })),
    () => topic.publish("text", untyped({ reply_to: "hash" })),
    () => topic.grant(other.id, grant),
    () => topic.revoke(other.id, untyped({ After: "none" })),
    () => topic.leave(deletion),
    () => open.grant(other.id, grant),
    () => open.leave(deletion),
    () => space.removeTopic("secret", deletion),
    () => space.invite(untyped({ expires: "1d" })),
    () => space.remove(other.id, untyped({ retracts: true })),
    () => space.move("token", link),
    () => space.handOver(other.id, link),
    () => space.acceptLosses(link),
    () => space.upgrade(link),
    () => space.settle(untyped({}), untyped({ taken: true })),
  ];
  const refusal = { code: "invalid_input", message: /^unknown option/ };
  // An error that is thrown at once fails this too, because an app's `catch` would miss it.
  for (const call of calls) await assert.rejects(call(), refusal, String(call));
  assert.deepEqual((await space.status()).topics, []);
  assert.equal((await node.spaces()).length, 2);

  await node.createTopic("unrelated", untyped({ writting: undefined, title: "News" }));
  assert.deepEqual((await topic.messages()).messages, []);
});

test("a mistyped data directory does not select the default node", LIMIT, async (t) => {
  process.env.OSIER_DATA_DIR = emptyDir();
  t.after(() => delete process.env.OSIER_DATA_DIR);
  const { dataDir } = await start(t);
  await assert.rejects(Osier.connect(untyped({ datadir: dataDir })), /unknown option "datadir"/);
  await (await Osier.connect(untyped({ dataDir, settings: {} }))).close();
});
