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
    return createRequire(import.meta.url).resolve(`${PLATFORM_PACKAGE}/bin/${PROGRAM}`);
  } catch {
    return PROGRAM;
  }
}

export function cannotRun(binary: string, cause: Error): OsierError {
  const hint =
    `install the package ${PLATFORM_PACKAGE}, which \`cargo xtask dist\` builds, ` +
    "or give the program's path in the option `binary` or in OSIER_BIN";
  return new OsierError(`cannot run ${binary} (${cause.message})`, hint, undefined, "no_binary");
}
