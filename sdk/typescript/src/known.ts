// JavaScript has no type check that would catch a mistyped option.

import { invalidInput } from "./error.js";

/** Every key of `T` and no other, so the compiler keeps the list in step with the type. */
export type Known<T> = Record<keyof T, true>;

/**
 * For calls in which an ignored option could widen access or lose something. A key that resembles
 * no option stays ignored, because programs pass objects that they also use for something else.
 */
export function refuseMistyped<T extends object>(options: T, known: Known<NoInfer<T>>): void {
  for (const [key, value] of Object.entries(options ?? {})) {
    if (value === undefined || Object.hasOwn(known, key)) continue;
    const meant = Object.keys(known).find((option) => resembles(key, option));
    if (meant)
      throw invalidInput(`unknown option ${JSON.stringify(key)}`, `did you mean ${meant}?`);
  }
}

function resembles(key: string, option: string): boolean {
  const edits = option.length < 6 ? 1 : 2;
  return isWithinEdits(key.toLowerCase(), option.toLowerCase(), edits);
}

/** An edit adds, removes or replaces a letter. */
function isWithinEdits(one: string, other: string, edits: number): boolean {
  if (one === other) return true;
  if (one[0] === other[0]) return isWithinEdits(one.slice(1), other.slice(1), edits);
  return (
    edits > 0 &&
    (isWithinEdits(one.slice(1), other, edits - 1) ||
      isWithinEdits(one, other.slice(1), edits - 1) ||
      isWithinEdits(one.slice(1), other.slice(1), edits - 1))
  );
}
