// The JSON types of the HTTP API.

import type { components } from "./schema.js";

type Schemas = components["schemas"];

export type Entry = Schemas["Entry"];
export type IssuedToken = Schemas["IssuedToken"];
export type Item = Schemas["Item"];
export type Leftover = Schemas["Leftover"];
export type LinkPreview = Schemas["LinkPreview"];
export type Message = Schemas["Message"];
export type Role = Schemas["Role"];
export type Roster = Schemas["Roster"];
export type RosterInvite = Schemas["RosterInvite"];
export type RosterMember = Schemas["RosterMember"];
export type RosterTopic = Schemas["RosterTopic"];
export type SetAside = Schemas["SetAside"];
export type Status = Schemas["Status"];
export type Topic = Schemas["Topic"];
export type Writing = Schemas["Writing"];

/** A `writer` may write, but is not asked for history. */
export type GrantRole = Role | "writer";
/** A `light` node caches what its app shows. Its state has the `role` `replay`, and `light: true`. */
export type JoinRole = Role | "light";

/** Why a message has no content. */
export type Removal = "retracted" | "deleted" | "vanished" | "replaced" | "expired" | "withheld";

export interface RawTimelineMessage {
  hash: string;
  author: string;
  member?: string;
  own?: boolean;
  seq: number;
  time_ms: number;
  kind: number;
  items: Item[];
  reply_to?: string;
  mark: string;
  removed: Removal | null;
  unsaved_bytes?: number;
  future: boolean;
  /** Absent if the node is of an earlier release. */
  pending?: boolean;
  undelivered?: boolean;
  values?: RawValue[];
  value_totals?: ValueTotals;
  reactions?: Reaction[];
  replies?: number;
}

/** How many people have reacted to a message in one way. */
export interface Reaction {
  /** What follows `reaction/` in the key of their values. */
  name: string;
  count: number;
  /** Whether this node's member is among them. */
  own: boolean;
}

export interface RawValue {
  author: string;
  member?: string;
  key: string;
  item: Item;
  hash: string;
  time_ms: number;
  mark: string;
  pending: boolean;
  undelivered?: boolean;
}

export interface ValueTotals {
  /** How many values the subject has, including those that are not listed. */
  count: number;
  /** Whether some are left out for lack of room, or are on another page. */
  has_more: boolean;
  /** How many have come without their content, and so are not listed. */
  withheld: number;
  /** Pass this as `upto` for the next older page. */
  older: string | null;
}

export interface ValueStatus {
  /** The state, such as `"proven"` or `"unreachable"`. A node of release 0.3.0 sends none. */
  code?: string;
  /** Whether the values reflect every write that a trusted archive has, also if there are none. */
  proven: boolean;
  /** Whether the node is still asking. If neither this nor `proven`, it has failed and retries. */
  loading: boolean;
  /** Why they are not proven. */
  reason: string | null;
  /** `"no_access"` if a closed space keeps the topic from this node. Its roster says why. */
  reason_code?: string;
  /** The archives that are out of reach. */
  away: Schemas["Away"][];
  /** The topic's values that have come without their label, and so may be about any subject. */
  withheld_labels: number;
  /** One line for the app's users. */
  text: string;
  /** The same for an operator, with node ids and causes. */
  details?: string;
}

export interface ValueUpdate {
  type: "values";
  put: RawValue[];
  drop: string[];
  totals: ValueTotals;
  status: ValueStatus;
}

/** The messages of others that have arrived in a topic since a read mark. */
export interface Unread {
  /** The id of the topic. */
  topic: string;
  name: string;
  /** How many, whatever their dates. Retracted messages do not count. */
  count: number;
  /** Whether there may be more, because the count has stopped at its limit. */
  has_more: boolean;
  /** Whether it has only the messages that are dated after the mark, and so lacks back-dated ones. */
  by_date: boolean;
  /** The state, such as `"proven"` or `"unreachable"`. A node of release 0.3.0 sends none. */
  code?: string;
  /** Whether the count is exact, or has reached its limit. */
  proven: boolean;
  /** The archives that are out of reach. */
  away?: Schemas["Away"][];
  /** Why the count is not proven. */
  reason: string | null;
  /** `"no_access"` if a closed space keeps the topic from this node. Its roster says why. */
  reason_code?: string;
}

/** What is known about the unread counts of all topics. */
export interface UnreadStatus {
  /** The state, such as `"proven"` or `"unreachable"`. */
  code: string;
  /** Whether every topic's count is. */
  proven: boolean;
  /** Whether the node is still asking. */
  loading: boolean;
  /** Why a count is not proven. */
  reason: string | null;
  /** One line for your users. */
  text: string;
  /** The same for an operator, with node ids and causes. */
  details: string;
}

export interface UnreadUpdate {
  type: "unread";
  put: Unread[];
  drop: string[];
  status: UnreadStatus;
}

export interface TimelineStatus {
  /** The state, such as `"proven"` or `"unreachable"`. A node of release 0.3.0 sends none. */
  code?: string;
  /** Whether the window is proven whole. */
  proven: boolean;
  /** Whether the node is still asking. If neither this nor `proven`, it has failed and retries. */
  loading: boolean;
  /** Why the window is not proven. */
  reason: string | null;
  /** `"no_access"` if a closed space keeps the topic from this node. Its roster says why. */
  reason_code?: string;
  has_older: boolean;
  has_newer: boolean;
  /** Whether the whole topic is here. */
  complete: boolean;
  incomplete_reason: string | null;
  /** The archives that are out of reach. */
  away: Schemas["Away"][];
  /** As in `ValueStatus`, if values were asked for. */
  withheld_labels?: number;
  /**
   * Messages from before this time, in milliseconds since 1970, may have been lost with a closed
   * space's server. `proven` and `complete` then cover only what is left.
   */
  lost_before?: number;
  /** One line for the app's users. */
  text: string;
  /** The same for an operator, with node ids and causes. */
  details?: string;
}

export interface TimelineUpdate {
  type: "timeline";
  id: string;
  revision: number;
  put: RawTimelineMessage[];
  drop: string[];
  live: RawTimelineMessage[];
  status: TimelineStatus;
  /** Absent if the node is of an earlier release. */
  read_mark?: string;
}

type Standing = "pending" | "synced" | "degraded";

export interface SpaceStatus {
  verdict: "control_pending" | "control_degraded" | "no_manifest" | "pending" | "synced";
  /** Whether the list and every topic on it are complete. `synced` says less. */
  complete: boolean;
  incomplete: { id: string; name: string; reason: string }[];
  /** The archives that are out of reach. Absent if the node is of an earlier release. */
  away?: Schemas["Away"][];
  badge: Schemas["Badge"];
  /** Absent if the node is of an earlier release. */
  code?: string;
  text: string;
  /** The version of the list, or null until it has come. */
  version: number | null;
  control: Standing;
  topics: { id: string; name: string; state: Standing }[];
}

export interface Space extends SpaceStatus {
  id: string;
  name: string;
  role: Role;
  shares_grants: boolean;
  /** Whether only its members get its topics. Absent if the node is of an earlier release. */
  closed?: boolean;
}

interface SpaceCursor {
  /** Where a later stream can resume. Absent if the node is of an earlier release. */
  cursor?: string;
}

interface InTopic extends SpaceCursor {
  /** The id of the topic. */
  topic: string;
  name: string;
}

export type SpaceMessage =
  | ({ type: "state" } & SpaceStatus & SpaceCursor)
  /** `own` says whether this node or another device of its member has written it. */
  | ({ type: "entry"; phase: Schemas["When"]; own?: boolean; entry: Entry } & InTopic)
  /** The message with this hash was retracted. */
  | ({ type: "retracted"; hash: string } & InTopic)
  /** Messages or retractions of this topic may have been skipped. */
  | ({ type: "gap" } & InTopic)
  | {
      type: "space_synced";
      version: number;
      topics: number;
      degraded: string[];
      complete: boolean;
      incomplete: SpaceStatus["incomplete"];
    }
  | { type: "space_withdrawn"; reason: string; waiting: string[] };
