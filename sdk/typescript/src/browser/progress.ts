// The steps from loading to a running node, and when one of them counts as slow or stalled.

import type { Failure } from "./failure.js";

/** A step that has lasted this many ticks is named to the app. */
const SLOW_TICKS = 5;

/** A step that only waits fails after this many ticks in which nothing has arrived. */
const STALLED_TICKS = 30;

export type Step =
  "download" | "compile" | "script" | "locks" | "standby" | "opening" | "starting" | "running";

const DOING: Record<Exclude<Step, "running">, string> = {
  download: "downloading the node's module",
  compile: "compiling the node's module",
  script: "loading the script of the node's worker",
  locks: "waiting for the browser to grant a Web Lock",
  standby: "waiting for another tab, which holds the node's lock",
  opening: "opening the store's file",
  starting: "reading the store and starting the node",
};

const CHECK_NETWORK = "check the network and the web server, and try again";
const RESTART_BROWSER = "close the other tabs of this site, or restart the browser";

/**
 * Compiling and starting have no limit: they take as long as the device needs, and a second attempt
 * would be no faster. A worker may stand by for ever.
 */
const STALLED: Partial<Record<Step, Omit<Failure, "what">>> = {
  download: { code: "no_module", advice: CHECK_NETWORK },
  script: { code: "no_module", advice: CHECK_NETWORK },
  locks: { code: "no_storage", advice: RESTART_BROWSER },
  opening: { code: "no_storage", advice: RESTART_BROWSER },
};

/** Watches one start of a worker. */
export class Progress {
  #step: Step = "download";
  #bytes = 0;
  #ticks = 0;
  #idleTicks = 0;
  /** Once one step has been named, the later ones are too, so that the text stays true. */
  #isSlow = false;

  /** Counts a tick. Returns a failure if the step has stalled. */
  tick(step: Step, bytes: number): Failure | undefined {
    if (step !== this.#step) this.#ticks = 0;
    if (step !== this.#step || bytes !== this.#bytes) this.#idleTicks = 0;
    this.#step = step;
    this.#bytes = bytes;
    this.#ticks += 1;
    this.#idleTicks += 1;
    if (this.#ticks >= SLOW_TICKS) this.#isSlow = true;
    const stalled = STALLED[step];
    if (!stalled || this.#idleTicks < STALLED_TICKS) return undefined;
    return { ...stalled, what: `no progress for ${STALLED_TICKS} s while ${this.doing}` };
  }

  /** What the start was doing at the last tick, if it is slow. */
  get doing(): string | undefined {
    if (!this.#isSlow || this.#step === "running") return undefined;
    if (this.#step !== "download") return DOING[this.#step];
    return `${DOING.download} (${(this.#bytes / 1e6).toFixed(1)} MB so far)`;
  }
}
