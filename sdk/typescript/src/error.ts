/** A failed request. `status` is the HTTP status, or undefined if the node was not reached. */
export class OsierError extends Error {
  override name = "OsierError";

  constructor(
    error: string,
    hint?: string,
    readonly status?: number,
    /** Set if an app may want to handle this error specially. The README lists the codes. */
    readonly code?: string,
  ) {
    super(hint ? `${error}; ${hint}` : error);
  }
}

/** The error that a reply with this HTTP status and body stands for. */
export function refusal(status: number, body: string): OsierError {
  let fields: { error?: string; hint?: string; code?: string } = {};
  try {
    fields = JSON.parse(body) ?? {};
  } catch {
    // The status alone has to do.
  }
  const { error, hint, code } = fields;
  return new OsierError(error ?? `unexpected HTTP ${status}`, hint, status, code);
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof OsierError && error.code === code;
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof OsierError && error.status === status;
}
