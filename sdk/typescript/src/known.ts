// JavaScript has no type check that would catch a mistyped option.

import { invalidInput } from "./error.js";

/** Every key of `T` and no other, so the compiler keeps the list in step with the type. */
export type Known<T> = Record<keyof T, true>;

/** For calls in which an ignored option could widen access or lose something. Reads ignore one. */
export function refuseUnknown<T extends object>(options: T, known: Known<NoInfer<T>>): void {
  for (const [key, value] of Object.entries(options ?? {})) {
    if (value === undefined || Object.hasOwn(known, key)) continue;
    const hint = `this call takes ${Object.keys(known).join(", ")}`;
    throw invalidInput(`unknown option ${JSON.stringify(key)}`, hint);
  }
}
