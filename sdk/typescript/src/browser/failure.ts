// What can go wrong in a browser, with a code and advice for each.

import { OsierError } from "../error.js";

/** An error in a form that can be posted to another tab. */
export interface Failure {
  code: Code;
  what: string;
  /** Replaces the code's usual advice. */
  advice?: string;
}

/** Carries a failure through a rejected promise. */
export class FailureError extends Error {
  constructor(readonly failure: Failure) {
    super(failure.what);
  }
}

const ADVICE = {
  unsupported: "serve the page over HTTPS or from localhost, and use a current browser",
  no_storage: "allow this site to store data, or leave private browsing",
  no_module: "serve the worker's script and the module of one version, and reload the page",
  invalid: "check the options of Osier.open",
  in_use: "close or reload the other tabs of this site",
  quota: "free some disk space, or leave a topic",
  corrupt: "clear this site's data to start again with a new key",
  evicted: "reload the page, which makes a new key, and join again",
  crashed: "it is started again",
  stopped: "it goes on in a tab that is open and not frozen",
  unresponsive: "if that lasts, close the other tabs of this site",
  closed: undefined,
};

export type Code = keyof typeof ADVICE;

export const EVICTED: Failure = {
  code: "evicted",
  what: "the browser has deleted this site's data, with the node's key and history",
};

export const IN_USE: Failure = { code: "in_use", what: "another tab keeps the node's store open" };

export const HANDED_OVER: Failure = { code: "stopped", what: "the node has stopped with its tab" };

export function toError({ code, what, advice }: Failure): OsierError {
  return new OsierError(what, advice ?? ADVICE[code], undefined, code);
}

export function describe(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

/** For an error of the browser's file system or lock manager. */
export function storageFailure(cause: unknown): Failure {
  if (cause instanceof FailureError) return cause.failure;
  const name = cause instanceof Error ? cause.name : "";
  if (name === "QuotaExceededError") {
    return { code: "quota", what: "the browser has no room for the node's store" };
  }
  if (name === "NoModificationAllowedError") return IN_USE;
  if (name === "NotSupportedError") {
    const what = `this browser's file system lacks what the node needs (${describe(cause)})`;
    return { code: "no_storage", what, advice: "use another browser" };
  }
  return { code: "no_storage", what: `the browser gives no storage (${describe(cause)})` };
}

/** For an error with which the module has failed to open, or has stopped. */
export function nodeFailure(cause: unknown): Failure {
  const code = (cause as { code?: unknown } | null)?.code;
  if (code === "quota" || code === "corrupt" || code === "invalid") {
    return { code, what: describe(cause) };
  }
  return crash(describe(cause));
}

export function crash(why: string): Failure {
  return { code: "crashed", what: `the node has crashed (${why})` };
}
