// The entry point for Node.js. Only the files in `node/` may use Node.js, so that the others can
// also run in a browser. `tsconfig.portable.json` checks that.

export type {
  Entry,
  GrantRole,
  Item,
  Message,
  Removal,
  Role,
  Space,
  SpaceMessage,
  SpaceStatus,
  Status,
  TimelineStatus,
  Topic,
  Writing,
} from "./api.js";
export type { JoinOptions, JoinSpaceOptions } from "./client.js";
export type { Content, Payload, TimelineMessage, TopicMessage } from "./content.js";
export { texts } from "./content.js";
export { OsierError } from "./error.js";
export type { Disconnected, FollowOptions, StreamOptions } from "./follow.js";
export type { GrantOptions, LeaveOptions, RevokeOptions } from "./membership.js";
export { Osier } from "./node/osier.js";
export type { Settings, StartOptions } from "./node/process.js";
export type { SpaceHandle } from "./space.js";
export type { Timeline, TimelineOptions, TimelineView } from "./timeline.js";
export type {
  CreateTopicOptions,
  EphemeralMessage,
  Page,
  PageOptions,
  PublishOptions,
  TopicHandle,
} from "./topic.js";
