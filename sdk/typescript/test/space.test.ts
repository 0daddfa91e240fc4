import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { texts } from "osier-client";
import { LIMIT, next, numbers, runFile, shown, start, until } from "./support.js";

describe("spaces", LIMIT, () => {
  test("a newcomer completes twenty topics through an archive that was granted once", async (t) => {
    const [owner, archive, newcomer] = await Promise.all([start(t), start(t), start(t)]);
    const space = await owner.createSpace("guild");
    await space.grant(archive.id, { role: "archive" });
    const kept = await archive.joinSpace(await space.ticket(), { role: "archive" });
    for (const name of numbers(1, 20)) await (await space.createTopic(name)).publish(`in ${name}`);
    await until("the archive has everything", async () => {
      const { complete, topics } = await kept.status();
      const pages = await Promise.all(kept.topics().map((topic) => topic.messages()));
      return complete && topics.length === 20 && pages.every((page) => page.messages.length === 1);
    });
    const ticket = await space.ticket();
    await owner.close();

    const joined = await newcomer.joinSpace(ticket);
    assert.equal(joined.topics().length, 20);
    assert.deepEqual(shown(await joined.topic("20").timeline().loaded()), ["in 20"]);
    await next(joined.follow(), (event) => event.type === "state" && event.complete);
  });

  test("a light member shows and writes, and keeps one topic whole", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const space = await owner.createSpace("guild");
    const general = await space.createTopic("general");
    await general.publish("hello");
    const rules = await space.createTopic("rules");
    const joined = await member.joinSpace(await space.ticket(), { role: "light" });
    const whole = await member.joinTopic(await rules.ticket(), { role: "peer" });
    assert.equal((await whole.info()).role, "peer");
    const channel = joined.topic("general");
    assert.equal((await channel.info()).light, true);
    assert.deepEqual(shown(await channel.timeline().loaded()), ["hello"]);
    await channel.publish("hello back");
    await until("it has arrived", async () => shown(await general.messages()).length === 2);
  });

  test("a join with useRelay connects to the ticket's relay", async (t) => {
    const settings = { "discovery.serve_relay": true, "discovery.relay_listen": "127.0.0.1:0" };
    const [owner, member] = await Promise.all([start(t, { settings }), start(t)]);
    const space = await owner.createSpace("guild");
    await member.joinSpace(await space.ticket(), { useRelay: true });
    const token = readFileSync(join(owner.dataDir, "api.token"), "utf8").trim();
    const headers = { authorization: `Bearer ${token}` };
    await until("the relay has the member", async () => {
      const reply = await fetch(`http://${runFile(owner.dataDir).api}/metrics`, { headers });
      return (await reply.text()).includes("osier_iroh_relay_connections 1\n");
    });
  });

  test("one stream follows later topics too", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const space = await owner.createSpace("guild");
    const joined = await member.joinSpace(await space.ticket());
    assert.throws(() => joined.topic("later"), /lists no topic "later"/);
    const stream = joined.follow();
    await stream.next();
    await (await space.createTopic("later")).publish("hello");
    const event = await next(stream, ({ type }) => type === "entry");
    assert(event.type === "entry");
    assert.deepEqual([event.name, texts(event.entry)], ["later", ["hello"]]);
    assert.equal(joined.topic("later").id, space.topic("later").id);
    await assert.rejects(space.createTopic("later"), { status: 400 });
  });

  test("a writer is granted and revoked for all topics, and leaves", async (t) => {
    const [owner, member] = await Promise.all([start(t), start(t)]);
    const space = await owner.createSpace("guild");
    await space.createTopic("news", { writing: "granted" });
    const joined = await member.joinSpace(await space.ticket());
    const news = joined.topic("news");
    await assert.rejects(news.publish("early"), { status: 400 });
    await assert.rejects(space.grant(member.id, {} as never), /needs a role/);
    assert((await space.grant(member.id, { role: "writer" })).text);
    await until("it may write", async () => (await news.info()).may_write);
    await news.publish("scoop");
    assert.match((await space.revoke(member.id)).text, /read/);
    await until("it may not write", async () => !(await news.info()).may_write);
    assert.equal((await member.space("guild")).topic("news").id, news.id);
    await joined.leave();
    assert.deepEqual(await member.spaces(), []);
    await assert.rejects(news.status(), { status: 404 });
  });

  test("with the owner away, a member keeps its list and a newcomer learns why not", async (t) => {
    const [owner, member, newcomer] = await Promise.all([start(t), start(t), start(t)]);
    const space = await owner.createSpace("guild");
    await space.createTopic("general");
    const ticket = await space.ticket();
    await member.joinSpace(ticket);
    await Promise.all([owner.close(), member.close()]);
    const signal = AbortSignal.timeout(1);
    await assert.rejects(newcomer.joinSpace(ticket, { signal }), { name: "TimeoutError" });
    const message = new RegExp(`topics of the space "guild".*${owner.id.slice(0, 8)}`);
    await assert.rejects(newcomer.joinSpace(ticket), { code: "no_list", message });
    const again = await start(t, { dataDir: member.dataDir });
    assert.equal((await again.joinSpace(ticket)).topic("general").name, "general");
  });
});
