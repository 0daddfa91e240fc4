// The commands and the code of docs/guide/community.md, taken from the page itself.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Osier } from "../../sdk/typescript/dist/index.js";
import { binary, freePort } from "./support/archive.js";
import { visitor } from "./support/browser.js";
import { emptyDir } from "./support/files.js";
import { LIMIT, PATIENCE_MS, until } from "./support/wait.js";

/** @import { TestContext } from "node:test" */
/** @import { Page } from "playwright-core" */

const GUIDE = readFileSync(fromHere("../../docs/guide/community.md"), "utf8");

/** @param {string} path */
function fromHere(path) {
  return fileURLToPath(new URL(path, import.meta.url));
}

/**
 * @param {string} language
 * @param {number} count A block that is added to the guide must be run here too.
 */
function blocks(language, count) {
  const found = [...GUIDE.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2]);
  assert.equal(found.length, count, `the guide's blocks of ${language}`);
  return found;
}

/**
 * Stands in for `npm install`, with the built SDK and the tests' Vite.
 * @param {string} app
 */
function install(app) {
  const modules = join(app, "node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  for (const part of ["package.json", "dist", "wasm"]) {
    const source = fromHere(`../../sdk/typescript/${part}`);
    cpSync(source, join(modules, "osier-client", part), { recursive: true });
  }
  symlinkSync(binary, join(modules, ".bin/osier"));
  symlinkSync(fromHere("node_modules/vite/bin/vite.js"), join(modules, ".bin/vite"));
}

/**
 * Runs commands whose last one stays, as in a terminal.
 * @param {TestContext} t
 * @param {string} commands
 * @param {{ cwd: string, env: object }} options
 * @param {RegExp} ready What the last command prints once it serves.
 * @returns {Promise<{ output: string, stop: () => Promise<void> }>}
 */
async function terminal(t, commands, options, ready) {
  const child = spawn("sh", ["-ec", commands], { ...options, detached: true });
  let output = "";
  let hasEnded = false;
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      output += chunk;
    });
  }
  const ended = once(child, "close").then(() => {
    hasEnded = true;
  });
  const stop = async () => {
    // Like Ctrl-C, this reaches the shell's children.
    if (!hasEnded) process.kill(-child.pid, "SIGINT");
    await ended;
  };
  t.after(stop);
  const isSettled = () => hasEnded || ready.test(output);
  await until(`it prints ${ready}`, isSettled, PATIENCE_MS, () => [output]);
  assert(!hasEnded, output);
  return { output, stop };
}

/**
 * @param {Page} page
 * @param {string} name
 */
function button(page, name) {
  return page.getByRole("button", { name, exact: true });
}

/**
 * @param {Page} page
 * @param {string} name A button that asks a question.
 * @param {string} text
 */
async function answer(page, name, text) {
  page.once("dialog", (dialog) => dialog.accept(text));
  await button(page, name).click();
}

/**
 * @param {Page} page
 * @param {string} text
 */
async function send(page, text) {
  await page.getByLabel("Message").fill(text);
  await button(page, "Send").click();
}

/**
 * Submits each line in one task, as somebody does who types faster than the disk writes.
 * @param {Page} page
 * @param {string[]} lines
 */
async function sendAtOnce(page, lines) {
  await page.getByLabel("Message").evaluate((/** @type {HTMLInputElement} */ input, lines) => {
    for (const line of lines) {
      input.value += line;
      input.form?.requestSubmit();
    }
  }, lines);
}

/**
 * @param {Page} page
 * @param {string[]} expected Each row, with the label of its button.
 */
async function untilRows(page, expected) {
  let shown = "";
  const matches = async () => {
    shown = await page.innerText("body");
    return (await page.getByRole("listitem").allTextContents()).join("\n") === expected.join("\n");
  };
  await until(`the rows are ${expected.join("; ")}`, matches, PATIENCE_MS, () => [shown]);
}

test("the guide to a community", LIMIT, async (t) => {
  const [prepare, startServer, createSpace, servePage] = blocks("sh", 4);
  const proven = blocks("text", 1)[0].trim();
  const env = {
    ...process.env,
    NO_COLOR: "1",
    OSIER_LISTEN_API: "127.0.0.1:0",
    OSIER_IROH_RELAY_LISTEN: `127.0.0.1:${await freePort()}`,
    npm_config_offline: "true",
    npm_config_update_notifier: "false",
  };
  const run = (commands, cwd) => promisify(execFile)("sh", ["-ec", commands], { cwd, env });

  const root = emptyDir();
  const cwd = join(root, "community");
  const installation = /^npm install vite \S+\/osier-client-\*\.tgz$/m;
  assert.match(prepare, installation);
  await run(prepare.replace(installation, ""), root);
  install(cwd);

  const runServer = () => terminal(t, startServer, { cwd, env }, /osier1/);
  const server = await runServer();
  await run(createSpace, cwd);
  const files = [...GUIDE.matchAll(/^Save this as `(.+?)`:\n\n```\w+\n(.*?)^```$/gms)];
  assert.equal(files.length, blocks("html", 1).length + blocks("js", 1).length);
  for (const [, name, content] of files) writeFileSync(join(cwd, name), content);

  const onLoopback = servePage
    .replaceAll("5173", String(await freePort()))
    .replace("localhost", "127.0.0.1")
    .replace("npx vite", "npx vite --host 127.0.0.1");
  const { output } = await terminal(t, onLoopback, { cwd, env }, /Local:/);
  const ownerLink = /^http:\S+#\w+$/m.exec(output)?.[0] ?? assert.fail(output);
  const home = new URL("/", ownerLink).href;

  const node = await Osier.connect({ dataDir: join(root, "community-data") });
  t.after(() => node.close());
  const club = await node.space("club");
  const owner = await (await visitor(t)).newPage();
  const guest = await (await visitor(t)).newPage();
  const untilProven = (page) => page.getByText(proven, { exact: true }).waitFor();

  // The owner joins. A name and a message with markup must stay text.
  await owner.goto(ownerLink);
  await button(owner, "Join").click();
  await untilProven(owner);
  assert.equal(owner.url(), home);
  await answer(owner, "Set your name", "<b>host</b>");
  await send(owner, "<i>welcome</i>");
  const welcome = "<b>host</b>: <i>welcome</i>";
  await untilRows(owner, [`${welcome} Edit`]);

  // The invite waits for a click, also across a reload.
  await button(owner, "Invite somebody").click();
  const invite = await owner.getByText(`${home}#`).textContent();
  await guest.goto(home);
  await guest.getByText("You need an invite").waitFor();
  await guest.goto("about:blank");
  await guest.goto(invite);
  await button(guest, "Join").waitFor();
  await guest.reload();
  await guest.getByText("Join “club”?").waitFor();
  assert.equal((await club.roster()).members.length, 1);
  await button(guest, "Join").click();
  await untilRows(guest, [welcome]);
  await untilProven(guest);
  assert(!(await button(guest, "Invite somebody").isVisible()));

  // Both chat, with names.
  await answer(guest, "Set your name", "guest");
  await send(guest, "on Monday");
  await untilRows(guest, [welcome, "guest: on Monday Edit"]);
  await untilRows(owner, [`${welcome} Edit`, "guest: on Monday"]);

  // The server is a device of the owner, so its edit counts only on the owner's message.
  const general = club.topic("general");
  const [first, second] = (await general.messages()).messages;
  await general.set(second.mark, "edit", "forged");
  await general.set(first.mark, "edit", "hello");
  const hello = "<b>host</b>: hello (edited)";
  await untilRows(guest, [hello, "guest: on Monday Edit"]);

  // The writer's edit counts, also after a reload.
  await answer(guest, "Edit", "on Friday");
  const reply = "guest: on Friday (edited)";
  await untilRows(owner, [`${hello} Edit`, reply]);
  // A crash can lose what the page has put there.
  await guest.evaluate(() => localStorage.clear());
  await guest.reload();
  await untilRows(guest, [hello, `${reply} Edit`]);
  await untilProven(guest);

  // A message waits for the server.
  await server.stop();
  await send(guest, "anybody?");
  await untilRows(guest, [hello, `${reply} Edit`, "guest: anybody? (pending) Edit"]);
  await guest.getByText(/may be missing/).waitFor();
  await runServer();
  await untilRows(owner, [`${hello} Edit`, reply, "guest: anybody?"]);
  await untilRows(guest, [hello, `${reply} Edit`, "guest: anybody? Edit"]);
  await untilProven(guest);

  // Fast typing neither loses nor repeats text. The empty line is a second press of Enter.
  await sendAtOnce(guest, ["one", "", "two"]);
  await untilRows(owner, [`${hello} Edit`, reply, "guest: anybody?", "guest: one", "guest: two"]);
});
