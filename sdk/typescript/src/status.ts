// The states that the SDK words itself, and the operator's side of a node's status.

/** The line for an app's users, by the code of the state. */
export const TEXTS = {
  loading: "Loading.",
  unconfirmed: "Messages may be missing: no server can confirm this now. Trying again.",
  diverged: "Messages may be missing: the servers disagree.",
  disconnected: "Reconnecting. This may be out of date.",
  ended: "Not updated any more.",
};

/** A node of release 0.3.0 has them in its `text`. */
export function detailsOf({ details, text }: { details?: string; text: string }): string {
  return details ?? text;
}
