// What both entry points export, beside their own class `Osier`.

export type {
  Entry,
  GrantRole,
  IssuedToken,
  Item,
  JoinRole,
  Leftover,
  LinkPreview,
  Message,
  Reaction,
  Removal,
  Role,
  Roster,
  RosterInvite,
  RosterMember,
  RosterTopic,
  SetAside,
  Space,
  SpaceMessage,
  SpaceStatus,
  Status,
  TimelineStatus,
  Topic,
  Unread,
  UnreadStatus,
  ValueStatus,
  ValueTotals,
  Writing,
} from "./api.js";
export type { CreateSpaceOptions, JoinOptions, JoinSpaceOptions } from "./client.js";
export type { Content, Payload, TimelineMessage, TopicMessage, Value } from "./content.js";
export { contents, texts } from "./content.js";
export { OsierError } from "./error.js";
export type { Disconnected, FollowOptions, StreamOptions } from "./follow.js";
export type { GrantOptions, LeaveOptions, RevokeOptions } from "./membership.js";
export type { NodeState, OpenOptions, Settings, StartOptions } from "./options.js";
export type { Replay, ReplayMessage, ReplayOptions, ReplayStatus } from "./replay.js";
export type {
  InviteOptions,
  RecoveryOptions,
  RemoveOptions,
  RosterMessage,
  ServerTokenOptions,
  SettleOptions,
} from "./roster.js";
export type { CreateSpaceTopicOptions, RemoveTopicOptions, SpaceHandle } from "./space.js";
export type { Timeline, TimelineOptions, TimelineView } from "./timeline.js";
export type {
  CreateTopicOptions,
  EphemeralMessage,
  Page,
  PageOptions,
  PublishOptions,
  TopicHandle,
  UnreadOptions,
} from "./topic.js";
export type { UnreadCounts, UnreadCountsView } from "./unread.js";
export type { SetOptions, Values, ValuesOptions, ValuesView } from "./values.js";
