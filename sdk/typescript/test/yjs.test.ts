import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Osier } from "osier-client";
import { emptyDir, LIMIT, numbers, until } from "./support.js";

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
