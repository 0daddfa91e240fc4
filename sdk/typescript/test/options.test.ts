import assert from "node:assert/strict";
import { test } from "node:test";
import { Osier } from "osier-client";
import { emptyDir, LIMIT, start } from "./support.js";

/** Passes options as JavaScript does, without a check of their type. */
function untyped(options: object): never {
  return options as never;
}

test("a call that changes something refuses an unknown option", LIMIT, async (t) => {
  const [node, other] = [await start(t), await start(t)];
  const space = await node.createSpace("club", { closed: true });
  const topic = await node.createTopic("news");
  const open = await node.createSpace("open");
  await assert.rejects(space.createTopic("secret", untyped({ reader: [] })), {
    code: "invalid_input",
    message: 'unknown option "reader"; this call takes writing, readers',
  });

  const mistyped = untyped({ mistyped: true });
  const grant = untyped({ role: "writer", mistyped: true });
  const calls = [
    () => start(t, mistyped),
    () => node.createTopic("other", mistyped),
    () => node.createSpace("other", mistyped),
    () => node.joinTopic("ticket", mistyped),
    () => node.joinSpace("ticket", mistyped),
    () => node.serverToken(mistyped),
    () => topic.publish("text", mistyped),
    () => topic.grant(other.id, grant),
    () => topic.revoke(other.id, mistyped),
    () => topic.leave(mistyped),
    () => open.grant(other.id, grant),
    () => open.leave(mistyped),
    () => space.removeTopic("secret", mistyped),
    () => space.invite(mistyped),
    () => space.remove(other.id, mistyped),
    () => space.move("token", mistyped),
    () => space.handOver(other.id, mistyped),
    () => space.acceptLosses(mistyped),
    () => space.upgrade(mistyped),
    () => space.settle(untyped({}), mistyped),
  ];
  const refusal = { code: "invalid_input", message: /^unknown option "mistyped"/ };
  // An error that is thrown at once fails this too, because an app's `catch` would miss it.
  for (const call of calls) await assert.rejects(call(), refusal, String(call));
  assert.deepEqual((await space.status()).topics, []);
  assert.equal((await node.spaces()).length, 2);

  await node.createTopic("unset", untyped({ mistyped: undefined }));
  assert.deepEqual((await topic.messages(mistyped)).messages, []);
});

test("a mistyped data directory does not select the default node", LIMIT, async (t) => {
  process.env.OSIER_DATA_DIR = emptyDir();
  t.after(() => delete process.env.OSIER_DATA_DIR);
  const { dataDir } = await start(t);
  await assert.rejects(Osier.connect(untyped({ datadir: dataDir })), /unknown option "datadir"/);
  await (await Osier.connect(untyped({ dataDir, settings: {} }))).close();
});
