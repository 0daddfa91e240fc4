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

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof OsierError && error.code === code;
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof OsierError && error.status === status;
}
