/** A failed request. `status` is the HTTP status, or undefined if the node did not refuse it. */
export class OsierError extends Error {
  override name = "OsierError";

  constructor(
    error: string,
    hint?: string,
    readonly status?: number,
    /** The cause, for programs. The README lists the codes. */
    readonly code: string = codeOfStatus(status),
  ) {
    super(hint ? `${error}; ${hint}` : error);
  }
}

export const UPGRADE_HINT = "the node is of an earlier release, so upgrade it";

/** The error that a reply with this HTTP status and body stands for. */
export function refusal(status: number, body: string): OsierError {
  let fields: { error?: string; hint?: string; code?: string } = {};
  try {
    fields = JSON.parse(body) ?? {};
  } catch {
    // The status alone has to do.
  }
  const { error = `unexpected HTTP ${status}`, hint, code } = fields;
  // Only a node of an earlier release leaves out the code, or lacks a parameter that the SDK sends.
  if ((!code || status === 400) && /unknown field `/.test(error)) {
    return new OsierError(error, UPGRADE_HINT, status, "unsupported");
  }
  return new OsierError(error, hint, status, code);
}

export function invalidInput(error: string, hint: string): OsierError {
  return new OsierError(error, hint, undefined, "invalid_input");
}

export function closed(what = "this Osier object"): OsierError {
  return new OsierError(`${what} is closed`, undefined, undefined, "closed");
}

/** A change was sent, and no reply says whether the node has made it. */
export function unknownOutcome(why: string): OsierError {
  const error = `this may or may not have been written: ${why}`;
  const hint = "look whether it is there before you repeat it, unless you gave it a `key`";
  return new OsierError(error, hint, undefined, "unknown_outcome");
}

/** Whether a failed change may have been made, by the node or by the server of a closed space. */
export function isInDoubt(error: unknown): boolean {
  return hasCode(error, "unknown_outcome") || hasCode(error, "unanswered");
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof OsierError && error.code === code;
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof OsierError && error.status === status;
}

const CODES: Record<number, string> = {
  401: "unauthorized",
  403: "not_permitted",
  404: "not_found",
  409: "conflict",
  413: "too_large",
};

function codeOfStatus(status: number | undefined): string {
  if (status === undefined || status >= 500) return "other";
  return CODES[status] ?? "invalid_input";
}
