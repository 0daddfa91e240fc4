// The worker's entry point: waits until it is the leader, and then runs the node.

import init, { WebNode } from "../../wasm/osier_web.js";
import { sleep } from "../sleep.js";
import { Body } from "./body.js";
import { BUILD } from "./build.js";
import {
  crash,
  describe,
  EVICTED,
  type Failure,
  HANDED_OVER,
  nodeFailure,
  storageFailure,
} from "./failure.js";
import { StoreFile } from "./file.js";
import { hold, isHeld } from "./locks.js";
import type { Order, Report, Start } from "./protocol.js";
import { Server } from "./server.js";

/** The pause between two looks at whether the site's data was cleared. Each write looks too. */
const EVICTION_CHECK_MS = 2000;

let access: FileSystemSyncAccessHandle | undefined;
let server: Server | undefined;
let hasEnded = false;

self.onmessage = ({ data: order }: MessageEvent<Order>): void => {
  if (order.type === "start") {
    run(order).then(end, (cause) => end(crash(describe(cause))));
  } else if (order.type === "exit") {
    // Firefox may still run callbacks after `close`, and they must not reach the file.
    access?.close();
    self.close();
  } else if (server) {
    server.stop(HANDED_OVER);
  } else {
    end(HANDED_OVER);
  }
};

// After a panic or a trap the module's memory is in no known state, so nothing is shut down.
Object.assign(globalThis, { osierPanicked: (message: string) => end(crash(message)) });
self.onunhandledrejection = ({ reason }: PromiseRejectionEvent): void => {
  if (reason instanceof WebAssembly.RuntimeError) end(crash(reason.message));
};

report({ type: "loaded", build: BUILD });

/** Resolves with the reason why the node has stopped, or did not start. */
async function run({ worker, tab, store, settings, module }: Start): Promise<Failure> {
  let file: StoreFile;
  try {
    // After a site's data is cleared, Chromium gives new workers new locks, but open pages keep the
    // old ones. Such a page cannot watch any worker until it is reloaded.
    if (!(await isHeld(tab))) return EVICTED;
    await hold(worker);
    report({ type: "phase", phase: "standby" });
    await hold(store);
    report({ type: "phase", phase: "opening" });
    file = await StoreFile.open(store);
    access = file.access;
  } catch (cause) {
    return storageFailure(cause);
  }
  report({ type: "phase", phase: "starting" });
  try {
    await init({ module_or_path: module });
  } catch (cause) {
    return { code: "no_module", what: `cannot start the node's module (${describe(cause)})` };
  }
  let node: WebNode;
  try {
    node = await WebNode.open(file.access, settings);
  } catch (cause) {
    return nodeFailure(cause);
  }
  const about = await new Body(await node.request("GET", "/v1/node")).all();
  // The tab terminates this worker at any moment now, so it must not take a call.
  if (hasEnded) return HANDED_OVER;
  server = new Server(node, file, store, worker, JSON.parse(about).node);
  report({ type: "phase", phase: "running" });
  void watchNode(node, file, server);
  void watchFile(file, server);
  const failure = await server.stopped;
  if (failure === HANDED_OVER) await node.shutdown();
  file.access.close();
  return failure;
}

async function watchNode(node: WebNode, file: StoreFile, server: Server): Promise<void> {
  const cause = await node.stopped();
  server.stop((await file.isDeleted()) ? EVICTED : nodeFailure(cause));
}

async function watchFile(file: StoreFile, server: Server): Promise<void> {
  while (!(await file.isDeleted())) await sleep(EVICTION_CHECK_MS);
  server.stop(EVICTED);
}

function end(failure: Failure): void {
  hasEnded = true;
  report({ type: "ended", failure });
}

function report(message: Report): void {
  self.postMessage(message);
}
