// Puts a copy of the worker's script into `dist`, as a string. With it, a page restarts its node
// without the web server. Run as a program, this works on the SDK's own directory.

import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { ScriptTarget } from "typescript/ast";
import { API as Compiler, ModuleKind } from "typescript/sync";

const WORKER = "dist/browser/worker.js";
const BUILD = "dist/browser/build.js";
const COPY = "dist/browser/copy.js";
const BINDINGS = "wasm/osier_web.js";

/** Node.js needs no module, so the SDK also builds without one. */
const NO_BINDINGS = 'throw new Error("run `cargo xtask web`, and then build the SDK again");';

/** Runs the modules of a table `modules`, each at most once. */
const LOADER = `const loaded = {};
function require(path) {
  if (!loaded[path]) {
    loaded[path] = {};
    modules[path](loaded[path]);
  }
  return loaded[path];
}`;

/** Writes `build.js` and `copy.js` for the package in `dir`. */
export function embedWorker(dir: string): void {
  using compiler = new Compiler();
  const modules = new Map<string, string>();
  collect(compiler, dir, WORKER, modules);
  const hash = createHash("sha256").update([...modules.values()].join("\n"));
  const build = JSON.stringify(hash.digest("hex").slice(0, 16));
  const { version } = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
  const constants = `export const BUILD = ${build};\nexport const RELEASE = "${version}";\n`;
  modules.set(BUILD, toCommonJs(compiler, constants));
  const table = [...modules].map(([path, code]) => `"${path}"(exports) {\n${code}\n}`);
  const script = `const modules = {${table.join(",\n")}};\n${LOADER}\nrequire("${WORKER}");`;
  writeFileSync(join(dir, BUILD), constants);
  writeFileSync(join(dir, COPY), `export const SCRIPT = ${JSON.stringify(script)};\n`);
}

/** Adds the module at `path` and all that it imports, as CommonJS. */
function collect(
  compiler: Compiler,
  dir: string,
  path: string,
  modules: Map<string, string>,
): void {
  if (path === BUILD || modules.has(path)) return;
  const file = join(dir, path);
  const source = path === BINDINGS && !existsSync(file) ? NO_BINDINGS : readFileSync(file, "utf8");
  const imports: string[] = [];
  const code = toCommonJs(compiler, source).replace(
    /\brequire\("(\.[^"]+)"\)/g,
    (_, specifier: string) => {
      const imported = posix.join(posix.dirname(path), specifier);
      imports.push(imported);
      return `require("${imported}")`;
    },
  );
  modules.set(path, code);
  for (const imported of imports) collect(compiler, dir, imported, modules);
}

function toCommonJs(compiler: Compiler, source: string): string {
  const compilerOptions = {
    module: ModuleKind.CommonJS,
    target: ScriptTarget.ES2022,
    removeComments: true,
  };
  const { outputText } = compiler.transpileModule(source, { compilerOptions });
  // The bindings mention it for a case that the worker never has, but a classic script must not.
  return outputText.replaceAll("import.meta.url", "undefined");
}

if (import.meta.main) {
  embedWorker(fileURLToPath(new URL("../..", import.meta.url)));
}
