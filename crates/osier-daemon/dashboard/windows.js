// Decides which of a browser's windows is live, and so may keep its streams open.
//
// All windows share six connections to the node. The one that was used last is live, and the others
// poll. Web Locks do not exist over plain HTTP, so the windows tell each other. If two claim at the
// same moment, or the live one crashes, all poll until one is used.

/** Windows wait up to this long to succeed the live one, so that the first forestalls the rest. */
const SUCCESSION_MS = 500;

const channel = new BroadcastChannel("osier.live");
let state = /** @type {"idle" | "polling" | "live"} */ ("idle");
let successionTimer = 0;

export const isLive = () => state === "live";

export const isPolling = () => state === "polling";

/** @param {boolean} hasStreams Whether this window shows anything that streams. */
export function want(hasStreams) {
  if (!hasStreams && isLive()) channel.postMessage("release");
  state = hasStreams ? "polling" : "idle";
  claim();
}

export function claim() {
  if (!isPolling()) return;
  state = "live";
  channel.postMessage("claim");
}

export function init() {
  channel.addEventListener("message", ({ data }) => {
    clearTimeout(successionTimer);
    if (data === "release") successionTimer = setTimeout(claim, Math.random() * SUCCESSION_MS);
    else if (isLive()) state = "polling";
  });
  for (const type of ["focus", "pointerdown", "keydown"]) addEventListener(type, claim);
}
