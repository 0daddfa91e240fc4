// The JSON types of the HTTP API.

import type { components } from "./schema.js";

type Schemas = components["schemas"];

export type Entry = Schemas["Entry"];
export type Item = Schemas["Item"];
export type Message = Schemas["Message"];
export type Role = Schemas["Role"];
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
  seq: number;
  time_ms: number;
  kind: number;
  items: Item[];
  mark: string;
  removed: Removal | null;
  future: boolean;
  /** Absent if the node is of an earlier release. */
  pending?: boolean;
}

export interface TimelineStatus {
  /** Whether the window is proven whole. */
  proven: boolean;
  /** Whether the node is still asking. If neither this nor `proven`, it has failed and retries. */
  loading: boolean;
  /** Why the window is not proven. */
  reason: string | null;
  has_older: boolean;
  has_newer: boolean;
  /** Whether the whole topic is here. */
  complete: boolean;
  incomplete_reason: string | null;
  /** The archives that are out of reach. */
  away: Schemas["Away"][];
  /** One line to show. */
  text: string;
}

export interface TimelineUpdate {
  type: "timeline";
  id: string;
  revision: number;
  put: RawTimelineMessage[];
  drop: string[];
  live: RawTimelineMessage[];
  status: TimelineStatus;
}

type Standing = "pending" | "synced" | "degraded";

export interface SpaceStatus {
  verdict: "control_pending" | "control_degraded" | "no_manifest" | "pending" | "synced";
  /** Whether the list and every topic on it are complete. `synced` says less. */
  complete: boolean;
  incomplete: { id: string; name: string; reason: string }[];
  badge: Schemas["Badge"];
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
  | ({ type: "entry"; phase: Schemas["When"]; entry: Entry } & InTopic)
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
