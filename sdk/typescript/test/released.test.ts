// The programs in `released/` were written for the releases. Do not update them: a change that breaks
// them breaks users too. They run against this node, with this package and with a released one.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { API as Compiler, ModuleKind, type Type } from "typescript/sync";
import { emptyDir, LIMIT, start } from "./support.js";

const run = promisify(execFile);

const PROGRAMS = "build/test/released";

const current = fileURLToPath(new URL("../..", import.meta.url));
const released = process.env.RELEASED_SDKS ? await build(process.env.RELEASED_SDKS) : "";

for (const [name, root] of Object.entries({ current, released })) {
  test(`the released chat runs with the ${name} package`, needs(root), async ({ signal }) => {
    const chat = join(root, PROGRAMS, "chat.js");
    const { stdout } = await run(process.execPath, [chat], { cwd: emptyDir(), signal });
    assert.equal(stdout, "welcome retracted\n404\n");
  });

  test(`the released community runs with the ${name} package`, needs(root), async (t) => {
    const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
    if (version === "0.2.0") return t.skip("0.2.0 has no closed spaces");
    const options = { cwd: emptyDir(), signal: t.signal };
    const { stdout } = await run(process.execPath, [join(root, PROGRAMS, "community.js")], options);
    assert.equal(stdout, "guest 1\n1\n");
  });

  test(`the released example runs with the ${name} package`, needs(root), async (t) => {
    const node = await start(t);
    await (await node.createTopic("notes")).publish("hello");
    const env = { ...process.env, OSIER_DATA_DIR: node.dataDir };
    const app = spawn(process.execPath, [join(root, PROGRAMS, "example.js"), "notes"], { env });
    t.after(() => app.kill());
    const lines = createInterface(app.stdout)[Symbol.asyncIterator]();
    assert.equal((await lines.next()).value, "complete");
    assert.match((await lines.next()).value ?? "", /: "hello"$/);
  });
}

test("every released export is still there", needs(released), () => {
  const before = exported(released);
  assert(before.includes("Osier.start") && before.includes("TimelineMessage#pending"));
  const now = exported(current);
  const gone = before.filter((name) => !now.includes(name));
  assert.deepEqual(gone, []);
});

function needs(root: string) {
  return { ...LIMIT, skip: !root && "needs a release" };
}

/** Builds the released package with the programs inside, where "osier-client" means that package. */
async function build(sdks: string): Promise<string> {
  const root = emptyDir();
  cpSync(join(sdks, "typescript"), root, { recursive: true });
  cpSync(join(current, PROGRAMS), join(root, PROGRAMS), { recursive: true });
  const tsc = join(current, "node_modules/typescript/bin/tsc");
  const types = join(current, "node_modules/@types");
  await run(process.execPath, [tsc, "--project", root, "--typeRoots", types, "--types", "node"]);
  return root;
}

/** Each export of a built package, with its `.static` and `#instance` members. */
function exported(root: string): string[] {
  const index = join(root, "dist/index.d.ts");
  const options = { module: ModuleKind.NodeNext, lib: ["lib.es2022.d.ts"], types: [] };
  using compiler = new Compiler();
  const program = compiler.createProgram([index], options);
  const { checker } = program.getProject();
  const module = checker.getSymbolAtLocation(program.getSourceFile(index) ?? assert.fail(index));
  return checker
    .getExportsOfModule(module ?? assert.fail(index))
    .flatMap((symbol) => [
      symbol.name,
      ...members(checker.getTypeOfSymbol(symbol)).map((name) => `${symbol.name}.${name}`),
      ...members(checker.getDeclaredTypeOfSymbol(symbol)).map((name) => `${symbol.name}#${name}`),
    ]);
}

function members(type: Type): string[] {
  if (type.isUnionType()) return type.getTypes().flatMap(members);
  if (type.isStringLiteralType()) return [`"${type.value}"`];
  // The compiler numbers private members and symbols differently in each program.
  return type.getProperties().flatMap(({ name }) => (/^(#|__)/.test(name) ? [] : [name]));
}
