// Builds the npm packages: npm run dist -- BINARY OUT_DIR [MODULE_DIR]
//
// One package is the SDK with the WebAssembly module, which by default comes from `wasm/`. The other
// holds BINARY, which must be built for this platform.
// Installing both files in one command needs no registry and runs no script.

import { execFileSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { PLATFORM_PACKAGE, PROGRAM } from "../src/node/binary.js";
import { embedWorker } from "./embed.js";

/** The SDK's directory, seen from the compiled script in `build/scripts`. */
const SDK = fileURLToPath(new URL("../..", import.meta.url));

const LICENCES = ["LICENSE-APACHE", "LICENSE-MIT"];

const MODULE_FILES = ["osier_web.js", "osier_web_bg.wasm"];

interface Manifest {
  version: string;
  license: string;
  [field: string]: unknown;
}

function main(): void {
  const [binary, out, moduleDir = join(SDK, "wasm"), excess] = process.argv
    .slice(2)
    .map(fromCaller);
  if (!binary || !out || excess)
    throw new Error("usage: npm run dist -- BINARY OUT_DIR [MODULE_DIR]");
  const manifest: Manifest = JSON.parse(readFileSync(join(SDK, "package.json"), "utf8"));
  checkVersion(binary, manifest.version);
  mkdirSync(out, { recursive: true });
  const stage = mkdtempSync(join(tmpdir(), "osier-npm-"));
  try {
    stageSdk(join(stage, "sdk"), manifest);
    stageModule(join(stage, "sdk/wasm"), moduleDir);
    // The copy must have the bindings of the module that is packed.
    embedWorker(join(stage, "sdk"));
    stageProgram(join(stage, "program"), manifest, binary);
    const pack = ["pack", "--loglevel=warn", "--pack-destination", out, "./sdk", "./program"];
    execFileSync("npm", pack, { cwd: stage, stdio: "inherit" });
  } finally {
    rmSync(stage, { recursive: true });
  }
}

/** npm runs a script in the package's directory, but paths mean the one it was called in. */
function fromCaller(path: string): string {
  return resolve(process.env.INIT_CWD ?? ".", path);
}

function checkVersion(binary: string, version: string): void {
  const printed = execFileSync(binary, ["-V"], { encoding: "utf8" }).trim();
  if (printed !== `osier ${version}`) {
    throw new Error(`${binary} is "${printed}", but package.json has the version ${version}`);
  }
}

function stageSdk(dir: string, manifest: Manifest): void {
  copy(["dist", "README.md", ...LICENCES], dir);
  writeManifest(dir, {
    ...manifest,
    scripts: undefined,
    devDependencies: undefined,
    // npm looks up `optionalDependencies` in its registry even if it was given their files. Until
    // the packages are published there, anybody could take that name and supply the program.
    peerDependencies: { [PLATFORM_PACKAGE]: manifest.version },
    peerDependenciesMeta: { [PLATFORM_PACKAGE]: { optional: true } },
  });
}

function stageModule(dir: string, moduleDir: string): void {
  for (const name of MODULE_FILES) {
    const file = join(moduleDir, name);
    if (!existsSync(file)) throw new Error(`${file} is missing; build it with \`cargo xtask web\``);
    cpSync(file, join(dir, name), { dereference: true });
  }
}

function stageProgram(dir: string, { version, license }: Manifest, binary: string): void {
  copy(LICENCES, dir);
  const program = `bin/${PROGRAM}`;
  cpSync(binary, join(dir, program), { dereference: true });
  chmodSync(join(dir, program), 0o755);
  writeManifest(dir, {
    name: PLATFORM_PACKAGE,
    version,
    description: `The program osier for ${process.platform} on ${process.arch}, for osier-client.`,
    license,
    os: [process.platform],
    cpu: [process.arch],
    bin: { osier: program },
    // Yarn would otherwise keep the program in an archive, where it cannot run.
    preferUnplugged: true,
  });
}

function copy(names: string[], dir: string): void {
  for (const name of names) cpSync(join(SDK, name), join(dir, name), { recursive: true });
}

function writeManifest(dir: string, manifest: Manifest): void {
  writeFileSync(join(dir, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

main();
