import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Osier } from "osier-client";
import * as Y from "yjs";
import { emptyDir, LIMIT, numbers, start, until } from "./support.js";

const sdk = fileURLToPath(new URL("../..", import.meta.url));

const example = emptyDir();
cpSync(join(sdk, "../yjs"), example, { recursive: true });
mkdirSync(join(example, "node_modules"));
symlinkSync(sdk, join(example, "node_modules/osier-client"));
symlinkSync(join(sdk, "node_modules/yjs"), join(example, "node_modules/yjs"));

function notes(t: TestContext, ...args: string[]) {
  const app = spawn(process.execPath, ["notes.js", ...args], { cwd: example });
  t.after(() => app.kill());
  const printed: string[] = [];
  for (const output of [app.stdout, app.stderr]) {
    createInterface(output).on("line", (line) => printed.push(line));
  }
  const values = (label: string): string[] => {
    assert.equal(app.exitCode, null, printed.join("\n"));
    return printed.filter((line) => line.startsWith(label)).map((line) => line.slice(label.length));
  };
  const shown = (): string[] => values("notes: ").map((text) => JSON.parse(text));
  return { app, values, shown };
}

test("the Yjs example begins a document once, and its edits converge", LIMIT, async (t) => {
  const first = notes(t, "first");
  const lines = `${numbers(1, 300).join("\n")}\n`;
  const written = `# Notes\n${lines}`;
  first.app.stdin.write(lines);
  await until("the first has begun the document", () => first.shown().at(-1) === written);
  const owner = await Osier.connect({ dataDir: join(example, "first") });
  await until(
    "it is stored",
    async () => (await (await owner.topic("lobby")).info()).entries > 300,
  );
  await owner.publish("lobby", "not an update");

  // The second run finds its node synced already.
  for (const run of [1, 2]) {
    const second = notes(t, "second", ...first.values("ticket: "));
    await until("the second has loaded it", () => second.shown().length > 0);
    assert.equal(second.shown()[0], first.shown().at(-1));
    first.app.stdin.write(`left ${run}\n`);
    second.app.stdin.write(`right ${run}\n`);
    await until("both have both edits", () => {
      const text = first.shown().at(-1) ?? "";
      const hasBoth = text.includes(`left ${run}`) && text.includes(`right ${run}`);
      return hasBoth && text === second.shown().at(-1);
    });
    second.app.stdin.end();
    assert.deepEqual(await once(second.app, "exit"), [0, null]);
  }
  assert.equal(first.shown().at(-1)?.split("# Notes").length, 2);
});

test("a Yjs update that has failed is published after the next one", LIMIT, async (t) => {
  const { share } = await import(pathToFileURL(join(example, "share.js")).href);
  const [owner, member] = [await start(t), await start(t)];
  const original = await owner.createTopic("notes", { writing: "granted" });
  const joined = await member.joinTopic(await original.ticket());
  const [theirs, mine] = [new Y.Doc(), new Y.Doc()];
  const errors: unknown[] = [];
  const options = { onError: (error: unknown) => errors.push(error) };
  await share(original, theirs, options).complete;
  await share(joined, mine, options).complete;

  mine.getText().insert(0, "one");
  mine.getText().insert(3, " two");
  await until("both writes have failed", () => errors.length === 2);
  await original.grant(member.id, { role: "writer" });
  await until("the grant has arrived", async () => (await joined.info()).may_write === true);
  mine.getText().insert(7, " three");
  await until("the owner has all edits", () => theirs.getText().toString() === "one two three");
  assert.equal(errors.length, 2);
});
