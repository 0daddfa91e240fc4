// How the tabs of an origin share one node.
//
// Every tab starts a worker, and the workers queue for one Web Lock. The worker that holds it is the
// *leader*: it opens the store and runs the node. Tabs find it on a common BroadcastChannel, the
// *lobby*. Each tab, the leader's own too, then makes a *connection* to it.
//
// A worker and a connection each have a random id, which names the channel on which it listens and a
// lock that it holds. The browser releases that lock however its holder ends, which tells the other
// side at once.

import type { Method } from "../transport.js";
import { RELEASE } from "./build.js";
import type { Failure } from "./failure.js";

/** Tabs that were loaded before and after an app's update meet in the lobby. */
export const PROTOCOL_VERSION = 1;

/** Workers of 0.3.0 and before do not name their release. */
export function isOlder(release: string | undefined): boolean {
  return release === undefined || release.localeCompare(RELEASE, "en", { numeric: true }) < 0;
}

/** The name of a store's directory, of its lobby and of its leader's lock. */
export function storeName(name: string): string {
  return `osier-${name}`;
}

export function randomId(): string {
  return `osier:${crypto.randomUUID()}`;
}

export type LobbyMessage =
  | { type: "who" }
  | Running
  | Failed
  /** The worker's tab should replace it, because it has long been silent or is of an earlier release. */
  | { type: "stuck"; worker: string }
  /** The security policy has kept the leader from connecting to this URL. */
  | { type: "blocked"; url: string };

export type Running = {
  type: "running";
  version: number;
  release?: string;
  worker: string;
  node: string;
};

/** `wasRunning` is false if the node did not even start. */
export type Failed = {
  type: "failed";
  release?: string;
  worker: string;
  failure: Failure;
  wasRunning: boolean;
};

/** From a tab to its own worker. `stop` hands the node over, and `exit` ends the worker at once. */
export type Order = Start | { type: "stop" } | { type: "exit" };

export type Start = {
  type: "start";
  worker: string;
  /** A lock that the tab holds. */
  tab: string;
  store: string;
  settings: string;
  module: WebAssembly.Module;
};

/** From a worker to its own tab. After `ended`, the tab terminates the worker. */
export type Report =
  | { type: "loaded"; build: string }
  | { type: "phase"; phase: Phase }
  | { type: "ended"; failure: Failure };

/** The worker waits for the leader's lock, opens the file, starts the node, and runs it. */
export type Phase = "standby" | "opening" | "starting" | "running";

export type Question =
  | { type: "request"; method: Method; path: string; body: string | undefined }
  | { type: "open"; stream: number; path: string }
  | { type: "pull"; stream: number }
  | { type: "cancel"; stream: number }
  | { type: "ping" };

export function isWrite(question: Question): boolean {
  return question.type === "request" && question.method !== "GET";
}

/** From a connection to the leader. */
export type Call = Question & { connection: string; call: number };

export type Answer =
  | { type: "reply"; status: number; text: string }
  | { type: "chunk"; text: string }
  | { type: "done" }
  /** The node is stopping, and the call has had no effect. It is safe to repeat. */
  | { type: "declined" };

/** From the leader to a connection. Nothing follows `ended`. */
export type Delivery = (Answer & { call: number }) | Ended;

/** The node has not looked at any call after `lastBegun`. A leader of 0.2.0 does not say that. */
export type Ended = { type: "ended"; failure: Failure; lastBegun?: number };
