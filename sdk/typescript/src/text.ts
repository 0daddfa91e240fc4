// Text as people and programs supply it.

/** Replaces half of a surrogate pair with U+FFFD, as `TextEncoder` does. A length limit leaves one. */
export function wellFormed(text: string): string {
  // Another type is left for the node to refuse.
  return typeof text === "string" ? text.replace(/\p{Surrogate}/gu, "\uFFFD") : text;
}

/** A name or an id without the line end that it has when it was read from a file or a command. */
export function withoutLineEnd(text: string): string {
  return String(text).replace(/\r?\n$/, "");
}
