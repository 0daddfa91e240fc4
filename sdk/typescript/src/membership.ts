// The requests that topics and spaces have in common. `path` is that of the topic or the space.

import type { GrantRole } from "./api.js";
import { OsierError } from "./error.js";
import { type Transport, withQuery } from "./transport.js";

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
  /** Confirms that an owner or an archive deletes history on which others may rely. */
  deleteHistory?: boolean;
}

export async function ticket(transport: Transport, path: string): Promise<string> {
  return (await transport.request<{ ticket: string }>("GET", `${path}/ticket`)).ticket;
}

export async function grant(
  transport: Transport,
  path: string,
  node: string,
  options: GrantOptions,
): Promise<{ text: string }> {
  // The API's default is `archive`, which is too much trust to give by a slip in JavaScript.
  if (!options?.role) {
    throw new OsierError("a grant needs a role", 'pass { role: "writer" } or { role: "archive" }');
  }
  return transport.request("PUT", grantPath(path, node), {
    role: options.role,
    rank: options.rank,
  });
}

export function revoke(
  transport: Transport,
  path: string,
  node: string,
  { after }: RevokeOptions,
): Promise<{ text: string }> {
  return transport.request("DELETE", withQuery(grantPath(path, node), { after }));
}

export async function leave(
  transport: Transport,
  path: string,
  { deleteHistory }: LeaveOptions,
): Promise<void> {
  await transport.request("DELETE", withQuery(path, { delete_history: deleteHistory }));
}

function grantPath(path: string, node: string): string {
  return `${path}/grants/${encodeURIComponent(node)}`;
}
