// Registers the behaviours as tests. `subject.ts` explains how they reach an SDK.

import { test } from "node:test";
import { LIMIT } from "../wait.js";
import { INPUT } from "./input.js";
import { READING } from "./reading.js";
import type { Subject } from "./subject.js";
import type { Cases } from "./support.js";
import { VALUES } from "./values.js";
import { WRITES } from "./writes.js";

export { Link } from "./subject.js";

/** What every SDK does, wherever it runs. */
export const BEHAVIOURS: Cases = { ...WRITES, ...READING, ...INPUT, ...VALUES };

export function register<S extends Subject>(sdk: string, cases: Cases<S>, subject: () => S): void {
  for (const [name, run] of Object.entries(cases)) {
    test(`${sdk}: ${name}`, LIMIT, (t) => run(t, subject()));
  }
}
