// Finds the program `osier`.

import { createRequire } from "node:module";
import { OsierError } from "../error.js";

/** The npm package that holds the program for this platform. */
export const PLATFORM_PACKAGE = `osier-client-${process.platform}-${process.arch}`;

export const PROGRAM = process.platform === "win32" ? "osier.exe" : "osier";

/** The platform package comes before the `PATH`, because its version matches this SDK's. */
export function findBinary(given: string | undefined): string {
  const chosen = given || process.env.OSIER_BIN;
  if (chosen) return chosen;
  try {
    // A bundler that writes CommonJS leaves `import.meta` empty.
    return createRequire(import.meta.url ?? __filename).resolve(
      `${PLATFORM_PACKAGE}/bin/${PROGRAM}`,
    );
  } catch {
    return PROGRAM;
  }
}

export function cannotRun(binary: string, cause: Error): OsierError {
  const hint =
    `install the package ${PLATFORM_PACKAGE}, which \`cargo xtask dist\` builds, ` +
    "keep it within reach of the bundle if this program is bundled, " +
    "or give the program's path in the option `binary` or in OSIER_BIN";
  return new OsierError(`cannot run ${binary} (${cause.message})`, hint, undefined, "no_binary");
}
