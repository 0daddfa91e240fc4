// The requests of closed spaces. `path` is that of the space.

import type { Roster } from "./api.js";
import { OsierError } from "./error.js";
import { type Disconnected, reconnecting } from "./follow.js";
import { refuseMistyped } from "./known.js";
import { wellFormed, withoutLineEnd } from "./text.js";
import type { Transport } from "./transport.js";
import type { Change } from "./write.js";

export interface InviteOptions {
  /** How many people it admits. The default is 1. */
  uses?: number;
  /** A span such as `"90s"`, `"30m"`, `"12h"` or `"7d"`. By default it does not expire. */
  expiresIn?: string;
}

export interface ServerTokenOptions {
  /** How many spaces it is for. The default is 1. */
  spaces?: number;
  /** As for an invite. */
  expiresIn?: string;
  /** The bytes that the entries of its spaces may take together. By default there is no limit. */
  bytesMax?: number;
}

export interface RemoveOptions {
  /** Leaves open the invites that others have made. The removed person may know one of them. */
  keepInvites?: boolean;
  /** Also deletes all that the member has written, on every node. It may be gone already. */
  retract?: boolean;
}

export interface RecoveryOptions {
  /** The owner's recovery link. */
  recoveryLink?: string;
}

export interface SettleOptions {
  /** Shows the entries to all readers. With false they are dismissed, and can still be taken. */
  take: boolean;
}

export type RosterMessage = { type: "roster" } & Roster;

export type Fields = Record<string, string | number | boolean | readonly string[] | undefined>;

/**
 * No change is repeatable. Another admin may have acted since the first attempt, and a repeat would
 * undo that. A second `invite` would also leave an open link that nobody holds.
 */
export function post(path: string, fields: Fields): Change {
  const body = Object.entries(fields).map(([name, value]) => [name, clean(name, value)]);
  return { method: "POST", path, body: Object.fromEntries(body) };
}

export function recovery(options: RecoveryOptions): Fields {
  refuseMistyped(options, { recoveryLink: true });
  return { recovery_link: options.recoveryLink };
}

export async function* followRoster(
  transport: Transport,
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<RosterMessage | Disconnected, void> {
  // The node's events have no `type`, because they are all rosters.
  type Event = Roster & { type?: undefined };
  for await (const event of reconnecting<Event>(transport, () => `${path}/roster/events`, signal)) {
    yield event.type === "disconnected" ? event : { ...event, type: "roster" };
  }
}

/** The list of topics never syncs on a node that is out of the space, so a wait for it must end. */
export function requireAccess(space: string, { membership, text }: Roster): void {
  if (membership === "device" || membership === "archive") return;
  const error = `cannot get the topics of the space ${JSON.stringify(space)}: ${text}`;
  throw new OsierError(error, undefined, undefined, "not_permitted");
}

/** A new name is stored as given. All else names something, and may come from a file. */
function clean(field: string, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => clean(field, item));
  if (typeof value !== "string") return value;
  return wellFormed(field === "name" ? value : withoutLineEnd(value));
}
