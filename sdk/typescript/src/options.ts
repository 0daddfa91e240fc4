// The options of `Osier.start` in Node.js, and of `Osier.open` in a browser.

import type { OsierError } from "./error.js";

/** Settings by their dotted names in `osier.toml`, such as `"limits.replay_entries"`. */
export type Settings = Record<string, string | number | boolean | string[]>;

export interface StartOptions {
  /** Where the node keeps its key and its history. It is created if it is missing. */
  dataDir: string;
  /** The UDP address for other nodes. `"127.0.0.1:0"` restricts the node to this machine. */
  listenP2p?: string;
  settings?: Settings;
  /** The path of the program `osier`, if it is not the one that came with this package. */
  binary?: string;
  /** Receives each line of the node's log. */
  onLog?: (line: string) => void;
}

export interface OpenOptions {
  /** Selects the store. Tabs that use the same name share one node. The default is `"default"`. */
  name?: string;
  /** The URLs of iroh relays to use, beside those that tickets name. */
  relays?: string[];
  /** How many bytes of messages to cache, in all `light` topics together. The default is 32 MiB. */
  cacheBytes?: number;
  /** Where you serve `osier-client/worker` and `osier-client/module.wasm`, if no bundler does. */
  files?: {
    worker: string | { readonly href: string };
    module: string | { readonly href: string };
  };
  /** What the node writes to the browser's console. */
  log?: "off" | "error" | "warn" | "info";
  /** Called at once, and whenever the state changes. */
  onState?: (state: NodeState) => void;
}

/** Whether a tab can reach its node. This says nothing about other nodes. */
export interface NodeState {
  running: boolean;
  /** Why the node is not running. Null while it runs, and while it starts for the first time. */
  error: OsierError | null;
  /** One line to show. */
  text: string;
}
