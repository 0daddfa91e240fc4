import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type Disconnected, type Message, Osier, texts } from "osier-client";

const binary = process.env.OSIER_BIN ?? assert.fail("set OSIER_BIN");
const root = mkdtempSync(join(tmpdir(), "osier-"));
const osier = new Osier(join(root, "node"));
const env = { ...process.env, OSIER_DATA_DIR: osier.dataDir };
let node: ChildProcess;

function run(...args: string[]) {
  return execFileSync(binary, args, { env, encoding: "utf8", stdio: "pipe" }).trim();
}

async function start() {
  const runFile = join(osier.dataDir, "run.json");
  rmSync(runFile, { force: true });
  const listen = ["--listen-p2p=127.0.0.1:0", "--listen-api=127.0.0.1:0", "--listen-relay=off"];
  node = spawn(binary, ["run", ...listen], { env, stdio: "ignore" });
  const deadline = Date.now() + 60_000;
  while (!existsSync(runFile)) {
    assert(node.exitCode === null && Date.now() < deadline);
    await sleep(50);
  }
}

async function kill() {
  if (node.kill("SIGKILL")) await once(node, "exit");
}

type Item = Message | Disconnected;

async function next<T extends Item["type"]>(stream: AsyncGenerator<Item, void>, type: T) {
  for (;;) {
    const { value } = await stream.next();
    assert(value, "the stream ended");
    if (value.type === type) return value as Extract<Item, { type: T }>;
  }
}

describe("against a running node", { timeout: 180_000 }, () => {
  before(start);
  after(async () => {
    await kill();
    rmSync(root, { recursive: true });
  });

  test("names, text and bytes arrive unchanged", async ({ signal }) => {
    // Long enough to split characters across chunks.
    const [name, text] = ["a/b ?#ü", `one\n\ndata: two${"🌿".repeat(50_000)}`];
    run("topic", "new", name);
    assert((await osier.topics()).some((topic) => topic.name === name));
    const hashes = await osier.publish(name, text, Uint8Array.of(255));
    const stream = osier.follow(name, { signal });
    const [first, second] = [await next(stream, "entry"), await next(stream, "entry")];
    assert.deepEqual([first.entry.hash, second.entry.hash], hashes);
    assert.deepEqual(texts(first.entry), [text]);
    assert.deepEqual(second.entry.items, [{ base64: "/w==" }]);
  });

  test("status says why a topic is incomplete", async () => {
    run("topic", "join", run("topic", "new", "photos", "--data-dir", join(root, "absent")));
    assert((await osier.status("lobby")).complete);
    const { complete, text } = await osier.status("photos");
    assert(!complete);
    assert.match(text, /^(Waiting for|No trusted provider)/);
    assert.equal((await osier.status("photos")).complete_until, null);
    assert((await osier.status("lobby")).complete_until);
  });

  test("the example shows a topic", async (t) => {
    await osier.publish("lobby", "hello");
    const example = fileURLToPath(new URL("../example.js", import.meta.url));
    const app = spawn(process.execPath, [example], { env });
    t.after(() => app.kill());
    const lines = createInterface(app.stdout)[Symbol.asyncIterator]();
    assert.equal((await lines.next()).value, "complete");
    assert.match((await lines.next()).value ?? "", /: "hello"$/);
  });

  test("follow resumes after a crash and from a position", async ({ signal }) => {
    run("topic", "new", "log");
    await osier.publish("log", "one");
    const stream = osier.follow("log", { signal });
    const { position } = await next(stream, "entry");
    await kill();
    await next(stream, "disconnected");
    await start();
    await osier.publish("log", "two");
    for (const resumed of [stream, osier.follow("log", { after: position, signal })]) {
      assert.deepEqual(texts((await next(resumed, "entry")).entry), ["two"]);
    }
  });

  test("a signal ends an idle stream", async () => {
    for await (const { type } of osier.follow("lobby", { signal: AbortSignal.timeout(300) })) {
      assert.notEqual(type, "disconnected");
    }
  });

  test("errors say what to do", async () => {
    await assert.rejects(osier.follow("loby").next(), /did you mean "lobby"/);
    await assert.rejects(new Osier(root).follow("lobby").next(), /osier run/);
  });

  // Last, because the restore affects every topic.
  test("follow says to start over after a restore", async ({ signal }) => {
    run("topic", "new", "notes");
    run("backup", join(root, "early"));
    await osier.publish("notes", "lost");
    const stream = osier.follow("notes", { signal });
    await next(stream, "entry");
    await kill();
    run("restore", join(root, "early"), "--replace");
    await start();
    await osier.publish("notes", "one", "two", { force: true });
    await assert.rejects(next(stream, "entry"), { code: "start_over" });
  });

  test("a recovering node writes only when forced", async () => {
    const absent = run("topic", "new", "other", "--json", "--data-dir", join(root, "absent"));
    run("topic", "new", "diary");
    run("grant", "diary", JSON.parse(absent).owner);
    run("backup", join(root, "backup"));
    await kill();
    run("restore", join(root, "backup"), "--replace");
    await start();
    assert((await osier.status("diary")).recovering);
    await assert.rejects(osier.publish("diary", "hello"), { status: 503, code: "recovering" });
    assert.equal((await osier.publish("diary", "hello", { force: true })).length, 1);
  });
});
