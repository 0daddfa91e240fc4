// The requests that topics and spaces have in common. `path` is that of the topic or the space.

import type { GrantRole } from "./api.js";
import { invalidInput } from "./error.js";
import { refuseMistyped } from "./known.js";
import { escapeValue, type Transport, withQuery } from "./transport.js";
import type { Change } from "./write.js";

export interface GrantOptions {
  role: GrantRole;
  /** Providers with a lower rank are asked first. The owner has 100, which is the default. */
  rank?: number;
}

export interface RevokeOptions {
  /** The hash of the last entry of the node to keep, or `"none"`. By default, what is here stays. */
  after?: string;
}

export interface LeaveOptions {
  /**
   * Confirms that an owner or an archive deletes history on which others may rely. It also deletes
   * the entries that would stay in the node's `leftovers`.
   */
  deleteHistory?: boolean;
}

export async function ticket(transport: Transport, path: string): Promise<string> {
  return (await transport.request<{ ticket: string }>("GET", `${path}/ticket`)).ticket;
}

export function grant(path: string, node: string, options: GrantOptions): Change {
  refuseMistyped(options, { role: true, rank: true });
  // The API's default is `archive`, which is too much trust to give by a slip in JavaScript.
  if (!options?.role) {
    throw invalidInput("a grant needs a role", 'pass { role: "writer" } or { role: "archive" }');
  }
  const body = { role: options.role, rank: options.rank };
  return { method: "PUT", path: grantPath(path, node), body };
}

export function revoke(path: string, node: string, options: RevokeOptions): Change {
  refuseMistyped(options, { after: true });
  return { method: "DELETE", path: withQuery(grantPath(path, node), { after: options.after }) };
}

export function leave(path: string, options: LeaveOptions): Change {
  refuseMistyped(options, { deleteHistory: true });
  return { method: "DELETE", path: withQuery(path, { delete_history: options.deleteHistory }) };
}

function grantPath(path: string, node: string): string {
  return `${path}/grants/${escapeValue(node)}`;
}
