import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { binary, emptyDir, LIMIT, LOOPBACK, numbers, start, until } from "./support.js";

const run = promisify(execFile);

const APP = `
import { Osier } from "osier-client";

const [dataDir, ticket] = process.argv.slice(2);
function render(messages, { proven }) {
  console.log(proven, messages.length, messages.at(-1)?.removed);
}

const node = await Osier.start({ dataDir });
const server = await node.joinSpace(ticket);
const channel = server.topic("general");

const view = channel.timeline({ newest: 50 });
view.subscribe(({ messages, status }) => render(messages, status));
await view.older(50);

const sent = await channel.publish("hello");
await channel.retract(sent.hash);
`;

test("the packages install without a registry, and run a chat", LIMIT, async (t) => {
  const [out, app] = [emptyDir(), emptyDir()];
  // A stand-in that runs the program: compressing a development build would take minutes.
  const program = join(emptyDir(), "osier");
  const standIn = `#!/bin/sh\nOSIER_LISTEN_P2P=${LOOPBACK} exec '${binary}' "$@"\n`;
  writeFileSync(program, standIn, { mode: 0o755 });
  const pack = fileURLToPath(new URL("../scripts/pack.js", import.meta.url));
  // `tests/web` packs the real module. Node.js never loads it.
  const moduleDir = emptyDir();
  const packing = [pack, program, out, moduleDir];
  await assert.rejects(
    run(process.execPath, packing),
    /is missing; build it with `cargo xtask web`/,
  );
  for (const name of ["osier_web.js", "osier_web_bg.wasm"])
    writeFileSync(join(moduleDir, name), "");
  await run(process.execPath, packing);

  // npm passes its settings to scripts, and they would point at this package.
  const variables = Object.entries(process.env).filter(([name]) => !/^npm_|^OSIER_BIN$/.test(name));
  const options = { cwd: app, env: Object.fromEntries(variables) };
  const files = readdirSync(out).map((name) => join(out, name));
  const asked: unknown[] = [];
  const registry = createServer((request, response) => {
    asked.push(request.url);
    response.writeHead(404).end();
  });
  await once(registry.listen(0, "127.0.0.1"), "listening");
  t.after(() => registry.close());
  const url = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`;
  const flags = ["--no-audit", "--no-update-notifier", "--noproxy=127.0.0.1", `--registry=${url}`];
  const install = ["install", ...flags, "--cache", emptyDir(), "--prefix", app, ...files];
  assert.doesNotMatch((await run("npm", install, options)).stderr, /warn.*(script|osier)/);
  assert.deepEqual(asked, []);
  const installed = readdirSync(join(app, "node_modules")).filter((name) => name[0] !== ".");
  assert.equal(installed.length, 2);
  for (const name of installed) assert(existsSync(join(app, "node_modules", name, "LICENSE-MIT")));
  assert.match((await run(join(app, "node_modules/.bin/osier"), ["-V"])).stdout, /^osier /);

  const owner = await start(t);
  const space = await owner.createSpace("guild");
  const general = await space.createTopic("general");
  await owner.publish(general.id, ...numbers(1, 200));
  const view = general.timeline();
  writeFileSync(join(app, "app.mjs"), APP);
  const chat = spawn(process.execPath, ["app.mjs", "data", await space.ticket()], options);
  t.after(() => chat.kill());
  chat.stderr.pipe(process.stderr);
  const printed: string[] = [];
  createInterface(chat.stdout).on("line", (line) => printed.push(line));
  await until("the app shows its retracted message", () => {
    assert.equal(chat.exitCode, null);
    return /^true 10[01] retracted$/.test(printed.at(-1) ?? "");
  });
  await until("the owner sees it", () => view.messages.at(-1)?.removed === "retracted");
  chat.kill();
  await until("the app's node has stopped", () => !existsSync(join(app, "data/run.json")));
});
