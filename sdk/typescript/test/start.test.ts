import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { Osier } from "osier-client";
import { emptyDir, LIMIT, LOOPBACK, runFile, start, until } from "./support.js";

/** Runs `code` in another process, after it has started a `node` and printed its id. */
async function script(t: TestContext, dataDir: string, code: string, env: object = {}) {
  const source = `
    import { Osier } from "osier-client";
    const node = await Osier.start(${JSON.stringify({ dataDir, listenP2p: LOOPBACK })});
    console.log(node.id);
    ${code}`;
  const app = spawn(process.execPath, ["--input-type=module", "--eval", source], {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => app.kill());
  const exited = once(app, "exit");
  const [printed] = await once(app.stdout, "data");
  return { app, exited, id: String(printed).trim() };
}

/** A node removes this file when it stops cleanly. */
const isRunning = (dataDir: string): boolean => existsSync(join(dataDir, "run.json"));

describe("a private node", LIMIT, () => {
  test("it serves on loopback without a relay, and close stops it", async (t) => {
    const node = await start(t);
    assert.match(runFile(node.dataDir).api, /^127\.0\.0\.1:/);
    assert.equal(runFile(node.dataDir).relay, null);
    const stream = node.follow("lobby");
    await stream.next();
    await node.close();
    assert(!isRunning(node.dataDir));
    assert((await stream.next()).done);
    await assert.rejects(node.topics(), { code: "closed" });
  });

  test("connect finds it, and leaves it running", async (t) => {
    const node = await start(t);
    const other = await Osier.connect({ dataDir: node.dataDir });
    assert.equal(other.id, node.id);
    assert.equal(new Osier(node.dataDir).id, node.id);
    await other.close();
    assert.equal((await (await node.createTopic("notes")).info()).owner, node.id);
    await assert.rejects(Osier.connect({ dataDir: emptyDir() }), /osier run/);
  });

  test("a finished script exits, and the next one can start at once", async (t) => {
    const home = emptyDir();
    // Either variable would make the start fail if it reached the node.
    const env = { HOME: home, OSIER_ROLE: "boss", OSIER_CONFIG: join(home, "absent") };
    const { exited, id } = await script(t, "~/data", "await node.topics();", env);
    assert.deepEqual(await exited, [0, null]);
    assert.equal((await start(t, { dataDir: join(home, "data") })).id, id);
  });

  test("it stops when its parent is killed", async (t) => {
    const dataDir = join(emptyDir(), "data");
    // The node then also logs, although nobody reads that any more.
    const following = 'for await (const _ of node.follow("lobby"));';
    const { app } = await script(t, dataDir, following, { OSIER_LOG: "debug" });
    assert(isRunning(dataDir));
    app.kill("SIGKILL");
    await until("the node has stopped", () => !isRunning(dataDir));
  });

  test("calls say how it has ended", async (t) => {
    const node = await start(t);
    process.kill(runFile(node.dataDir).pid, "SIGKILL");
    const failure = (): Promise<string> => node.topics().then(String, String);
    await until("the error names the signal", async () => /by SIGKILL/.test(await failure()));
  });

  test("settings reach it", async (t) => {
    const settings = { announce_p2p: ["127.0.0.1:9"], "limits.streams_max": 1 };
    const node = await start(t, { settings });
    await node.follow("lobby").next();
    await assert.rejects(node.follow("lobby").next(), /too many event streams/);
  });

  test("a failed start says why", async (t) => {
    const { dataDir } = await start(t);
    await assert.rejects(start(t, { dataDir }), { code: "in_use", message: /another osier/ });
    const binary = join(emptyDir(), "absent");
    await assert.rejects(start(t, { binary }), { code: "no_binary", message: /absent.*install/ });
    await assert.rejects(
      start(t, { settings: { "limits.stream": 1 } }),
      /no setting limits.stream/,
    );
    await assert.rejects(start(t, { listenP2p: "nowhere" }), /listen_p2p.*"nowhere"/);
    await assert.rejects(start(t, { dataDir: "" }), /without a data directory/);
  });
});
