// The packed npm package, installed in an app.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import esbuild from "esbuild";
import { build, createServer, preview } from "vite";
import { serveSite } from "../../sdk/chat/site.js";
import { Archive, binary } from "./support/archive.js";
import { chromiumOnly, visitor } from "./support/browser.js";
import { emptyDir } from "./support/files.js";
import { downloadBytes } from "./support/site.js";

const run = promisify(execFile);

const LONG = chromiumOnly("it takes long, and tests the bundlers rather than the browser");

/** It is valid as JavaScript, and as strict TypeScript. */
const APP = `
import { Osier } from "osier-client";

async function main() {
  const node = await Osier.open({ onState: ({ text }) => console.log(text) });
  const space = await node.joinSpace(location.hash.slice(1));
  const { messages, status } = await space.topic("general").timeline().loaded();
  return \`\${status.proven} \${messages.map(({ text, pending }) => pending || text)}\`;
}

main().catch(String).then((text) => document.body.append(new Option(text)));
`;

const PAGE = '<!doctype html><body><script type="module" src="/app.js"></script>';

const IMPORT_MAP = JSON.stringify({
  imports: { "osier-client": "/node_modules/osier-client/dist/browser.js" },
});

/** @returns {Promise<string>} The app's directory. */
async function install() {
  const [out, app] = [emptyDir(), emptyDir()];
  // A stand-in that runs the program: compressing a development build would take minutes.
  const program = join(emptyDir(), "osier");
  writeFileSync(program, `#!/bin/sh\nexec '${binary}' "$@"\n`, { mode: 0o755 });
  await run(process.execPath, [
    fromHere("../../sdk/typescript/build/scripts/pack.js"),
    program,
    out,
  ]);
  const packed = readdirSync(out).find((name) => /^osier-client-\d/.test(name));
  const installed = join(app, "node_modules/osier-client");
  mkdirSync(installed, { recursive: true });
  await run("tar", ["-xzf", join(out, packed), "-C", installed, "--strip-components=1"]);
  writeFileSync(join(app, "package.json"), '{ "type": "module" }');
  writeFileSync(join(app, "index.html"), PAGE);
  writeFileSync(join(app, "app.js"), APP);
  return app;
}

/** @param {string} path */
function fromHere(path) {
  return fileURLToPath(new URL(path, import.meta.url));
}

// The target is 2.5 MB, and is missed (docs/performance.md). This keeps the gap from growing.
test("the download is at most 2.8 MB with gzip", () => {
  const bytes = downloadBytes();
  assert(bytes > 500_000, `${bytes} bytes cannot include the module`);
  assert(bytes <= 2_800_000, `the download has ${bytes} bytes`);
});

test("the package", LONG, async (t) => {
  const root = await install();
  const archive = await Archive.of(t);
  const browser = await visitor(t);
  const loopback = { host: "127.0.0.1", port: 0 };
  const config = { root, configFile: false, logLevel: "warn", server: loopback, preview: loopback };

  /** @param {import("node:http").Server} server */
  async function result(server) {
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${server.address().port}/#${archive.ticket}`);
    const text = await page.textContent("option");
    await page.close();
    return text;
  }

  /** @param {import("node:http").Server} server */
  async function works(server) {
    assert.equal(await result(server), "true 1,2,3");
  }

  /**
   * Bundles an app with esbuild, and serves only the bundles and what `add` puts beside them.
   * @param {import("node:test").TestContext} t
   * @param {string} source
   * @param {import("esbuild").BuildOptions} options
   * @param {(outdir: string) => void} add
   */
  async function bundled(t, source, options, add = () => {}) {
    const outdir = emptyDir();
    writeFileSync(join(root, "bundled.js"), source);
    const entryPoints = { app: "./bundled.js", ...options.entryPoints };
    await esbuild.build({ absWorkingDir: root, bundle: true, outdir, ...options, entryPoints });
    writeFileSync(join(outdir, "index.html"), PAGE);
    add(outdir);
    const { server } = await serveSite({ "/": pathToFileURL(`${outdir}/`) }, 0);
    t.after(() => server.close());
    return server;
  }

  await t.test("has types for a browser, without those of Node.js", async () => {
    const tsc = fromHere("node_modules/typescript/bin/tsc");
    const flags = "--noEmit --checkJs --strict --module preserve --lib es2022,dom --target es2022";
    await run(process.execPath, [tsc, ...flags.split(" "), "app.js"], { cwd: root });
  });

  await t.test("works in Vite's development server", async (t) => {
    const server = await (await createServer(config)).listen();
    t.after(() => server.close());
    await works(server.httpServer);
    assert(readdirSync(join(root, "node_modules/.vite/deps")).includes("osier-client.js"));
  });

  await t.test("works in Vite's production build", async (t) => {
    await build(config);
    const server = await preview(config);
    t.after(() => server.close());
    await works(server.httpServer);
  });

  for (const format of ["iife", "esm"]) {
    await t.test(
      `names the bundler if esbuild leaves its files behind, as ${format}`,
      async (t) => {
        const text = await result(await bundled(t, APP, { format }));
        assert.match(text, /^OsierError: .* if a bundler has left .* the option `files`$/);
      },
    );

    await t.test(`works with esbuild as the guide shows it, as ${format}`, async (t) => {
      const files = 'files: { worker: "/osier-worker.js", module: "/osier.wasm" }';
      const source = APP.replace("Osier.open({", `Osier.open({ ${files},`);
      const entryPoints = { "osier-worker": "osier-client/worker" };
      const module = createRequire(join(root, "app.js")).resolve("osier-client/module.wasm");
      const addModule = (outdir) => copyFileSync(module, join(outdir, "osier.wasm"));
      await works(await bundled(t, source, { format, entryPoints }, addModule));
    });
  }

  await t.test("finds the program from a CommonJS bundle for Node.js", async () => {
    const bin = join(root, `node_modules/osier-client-${process.platform}-${process.arch}/bin`);
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, "osier"), `#!/bin/sh\nexec '${binary}' "$@"\n`, { mode: 0o755 });
    const start = 'Osier.start({ dataDir: "data", listenP2p: "127.0.0.1:0" })';
    const contents = `import { Osier } from "osier-client"; ${start}.then((node) => node.close());`;
    const outfile = join(root, "bot.cjs");
    const options = { bundle: true, platform: "node", format: "cjs", logLevel: "error" };
    await esbuild.build({ stdin: { contents, resolveDir: root }, outfile, ...options });
    const { stderr } = await run(process.execPath, [outfile], { cwd: root, env: {} });
    assert.equal(stderr, "");
  });

  await t.test("works as a plain module script", async (t) => {
    const importMap = `<script type="importmap">${IMPORT_MAP}</script>`;
    writeFileSync(join(root, "index.html"), PAGE.replace("<body>", `${importMap}<body>`));
    const { server } = await serveSite({ "/": pathToFileURL(`${root}/`) }, 0);
    t.after(() => server.close());
    await works(server);
  });
});
