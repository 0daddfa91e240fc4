// The fields of the HTTP API that the page reads. Used for type checking only, and not served.

type Role = "archive" | "replay" | "peer";

interface Badge {
  kind: string;
  text: string;
}

interface NodeInfo {
  node: string;
  version: string;
  addresses: string[];
}

interface Topic {
  id: string;
  name: string;
  owner: string;
  owned: boolean;
  writing: "open" | "granted";
  may_write: boolean;
  closed?: boolean;
  role: Role;
  rule: string;
  phase: string;
  status: {
    complete: boolean;
    badge: Badge;
    brief: string;
    details: string;
    progress: { received: number; expected: number } | null;
    missing: number | null;
    pending: number;
    undelivered: number;
    lost_before?: number;
    withheld_items: number;
  };
  entries: number;
  authors: number;
  position: string;
  holes: number;
  state_hash: string;
  providers: Provider[];
  buckets: { problem: string | null }[];
  waiting: string[];
  declared_complete: number | null;
  forks: { author: string; seq: number }[];
  more_forks: number;
}

interface Provider {
  node: string;
  trusted: boolean;
  rank: number | null;
  role: Role;
  connected: boolean;
  outcome: string;
  badge: Badge;
  why: string;
  received: number;
  expected: number | null;
  deadline_ms: number | null;
  retry_ms: number | null;
}

interface Trusted {
  node: string;
  trusted: boolean;
  rank: number | null;
  role: Role | null;
  source: "owner" | "grant" | "own";
}

interface Named {
  id: string;
  name: string;
}

interface Space extends Named {
  closed: boolean;
  complete: boolean;
  badge: Badge;
  details: string;
  version: number | null;
  topics: Named[];
}

interface Roster {
  membership: "device" | "archive" | "removed" | "unlisted";
  me: string | null;
  details: string;
  members: RosterMember[];
  invites: RosterInvite[];
  topics: RosterTopic[];
  archives: string[];
  server: string;
  halt: "forked" | "lost_removal" | "superseded" | null;
  lost: { text: string }[];
  suspended: { text: string }[];
  set_aside: SetAside[];
  outdated: string[];
}

interface RosterTopic extends Named {
  writing: Topic["writing"];
  readers: string[] | null;
  lost_before?: number;
}

interface SetAside {
  topic: string;
  device: string;
  member: string;
  entries: number;
  erases: string[];
  dismissed: boolean;
}

interface RosterMember {
  id: string;
  role: "owner" | "admin" | "member";
  devices: string[];
}

interface RosterInvite {
  key: string;
  maker: string;
  uses: number;
  used: number;
  expires_ms: number | null;
}

interface Relay {
  url: string;
  connections: number;
  subscriptions: number | null;
  events_in_total: number | null;
  events_out_total: number | null;
  refused_total: number | null;
  refused: { reason: string; total: number }[];
}

interface Entry {
  hash: string;
  author: string;
  seq: number;
  prev: string | null;
  deps: string[];
  time_ms: number;
  kind: number;
  items: Item[];
}

interface Item {
  text?: string;
  base64?: string;
  gone?: { why: string };
}

interface TimelineMessage {
  hash: string;
  author: string;
  member?: string;
  time_ms: number;
  kind: number;
  items: Item[];
  mark: string;
  removed: string | null;
  future: boolean;
  undelivered?: boolean;
}

interface TimelineStatus {
  proven: boolean;
  loading: boolean;
  has_older: boolean;
  lost_before?: number;
  details: string;
}

interface TimelineUpdate {
  id: string;
  revision: number;
  put: TimelineMessage[];
  drop: string[];
  live: TimelineMessage[];
  status: TimelineStatus;
}

interface StreamEvent {
  type: string;
  position: string;
  cursor: string;
  text: string;
  tone: string;
  entry?: Entry;
  hash?: string;
  phase?: string;
  upto?: number;
}

interface Action {
  action: string;
  type: string;
  subject: string;
  reason: string;
}

interface ModerationRecord extends Action {
  time_ms: number;
  node: string;
  by: string | null;
}

interface Reported {
  type: string;
  subject: string;
  author: string;
  content: string;
  reporters: number;
  labels: string[];
  comment: string;
}
