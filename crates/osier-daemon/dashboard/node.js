// The client for the node's HTTP API.
//
// The token lives in this tab's session storage and travels in a header. The browser never sends
// it by itself, so another site cannot forge a request.

import * as windows from "./windows.js";

const TOKEN_KEY = "osier.token";
const READ_TIMEOUT_MS = 10000;
const RETRY_MS = { min: 250, max: 5000 };

/**
 * A window that is not live polls its streams. It keeps each open for a moment after the first
 * event, or longer while the node is loading, and reopens it after a pause.
 */
const TURN_MS = { open: 200, loading: 2000, pause: 2000, check: 50 };

/** The events by which the node repeats a topic's state on each connection. */
const GREETINGS = ["state", "history_synced"];

export class ApiError extends Error {
  /**
   * `status` is 0 if there was no response. `route` is the path that takes the request instead.
   * @param {string} message
   */
  constructor(message, hint = "", status = 0, route = "") {
    super(message);
    this.hint = hint;
    this.status = status;
    this.route = route;
  }
}

/** The node that serves this page, once logged in. @type {NodeInfo} */
export const me = { node: "", version: "", addresses: [] };

/** Whether other computers cannot reach this node. */
export const isLocalOnly = () => me.addresses.every((address) => /^(127\.|\[::1\])/.test(address));

export const token = () => sessionStorage.getItem(TOKEN_KEY);

export const logOut = () => sessionStorage.removeItem(TOKEN_KEY);

/** @param {string} secret A single-use link, or the API token. */
export async function logIn(secret) {
  const code = /#([0-9a-f]{64})$/.exec(secret)?.[1];
  if (!code && !/^[!-~]+$/.test(secret)) throw new ApiError("this is neither a link nor a token");
  const value = code ? (await write("POST", "/v1/links/use", { code })).token : secret;
  sessionStorage.setItem(TOKEN_KEY, value);
  try {
    Object.assign(me, await read("/v1/node"));
  } catch (error) {
    // The node's own hint is meant for programs.
    if (isDenied(error)) throw new ApiError(error.message, "run `osier dashboard` for a new link");
    throw error;
  }
}

/** @param {unknown} error @returns {error is ApiError} */
export const isDenied = (error) => error instanceof ApiError && error.status === 401;

/** @param {string} path @param {RequestInit} options */
async function request(path, options) {
  const headers = { Authorization: `Bearer ${token()}`, ...options.headers };
  const response = await fetch(path, { ...options, headers, cache: "no-store" });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({ error: `HTTP error ${response.status}` }));
  throw new ApiError(body.error, body.hint, response.status, body.route);
}

/** Returns parsed JSON, or else text. @param {string} path @param {RequestInit} init */
async function call(path, init) {
  try {
    const response = await request(path, init);
    const isJson = response.headers.get("Content-Type")?.includes("json");
    return await (isJson ? response.json() : response.text());
  } catch (error) {
    if (error instanceof ApiError) throw error;
    const unsure = init.method ? ", and whether this took effect before you retry" : "";
    throw new ApiError("the node did not answer", `check that it is running${unsure}`);
  }
}

/** @param {string} path */
export const read = (path) => call(path, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });

/**
 * Has no timeout: the node would still carry out the write, and a retry would duplicate it.
 * @param {string} method @param {string} path @param {object} [body]
 */
export const write = (method, path, body) =>
  call(path, {
    method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body),
  });

/**
 * Follows a topic from its last `tail` entries until `signal` aborts, resuming after errors.
 * @param {string} topic @param {number} tail @param {AbortSignal} signal
 * @param {object} on
 * @param {() => void} on.start Earlier events are void.
 * @param {(event: StreamEvent) => void} on.event
 * @param {(problem: string) => void} on.health Called with "" while the stream works.
 */
export async function follow(topic, tail, signal, on) {
  let last = "";
  let wait = RETRY_MS.min;
  /** The last text of each type of event, since the last error. @type {Map<string, string>} */
  const said = new Map();
  while (!signal.aborted) {
    let problem = "live updates were interrupted";
    try {
      const path = `/v1/topics/${topic}/events${last ? "" : `?tail=${tail}`}`;
      const isPaused = await listen(path, last ? { "Last-Event-ID": last } : {}, signal, (event) => {
        on.health("");
        if (!last) on.start();
        const isRepeat = GREETINGS.includes(event.type) && said.get(event.type) === event.text;
        if (!isRepeat || windows.isLive()) on.event(event);
        said.set(event.type, event.text);
        last = event.cursor;
        wait = RETRY_MS.min;
      });
      if (isPaused) {
        await nextTurn();
        continue;
      }
    } catch (error) {
      if (error instanceof ApiError) {
        problem = error.message;
        // The cursor belongs to another log: the node was restored, or has joined again.
        if (error.status === 400) last = "";
      }
    }
    if (signal.aborted) return;
    said.clear();
    on.health(problem);
    await new Promise((done) => setTimeout(done, wait));
    wait = Math.min(wait * 2, RETRY_MS.max);
  }
}

/**
 * Follows a timeline of a topic's newest messages until `signal` aborts, reopening it after errors.
 * @param {string} topic @param {AbortSignal} signal
 * @param {object} on
 * @param {() => number} on.size How many messages to ask for.
 * @param {(update: TimelineUpdate) => void} on.update
 * @param {() => void} on.paused The timeline is closed, and the next update opens another.
 * @param {(problem: string) => void} on.lost
 */
export const timeline = (topic, signal, on) =>
  watch(() => `/v1/topics/${topic}/timeline?newest=${on.size()}`, signal, on);

/**
 * Follows the roster of a closed space until `signal` aborts, reopening it after errors.
 * @param {string} space @param {AbortSignal} signal
 * @param {{update: (roster: Roster) => void, lost: (problem: string) => void}} on
 */
export const roster = (space, signal, on) =>
  watch(() => `/v1/spaces/${space}/roster/events`, signal, on);

/**
 * Follows a stream that starts with its whole state, and so needs no cursor.
 * @template T
 * @param {() => string} path @param {AbortSignal} signal
 * @param {{update: (update: T) => void, paused?: () => void, lost: (problem: string) => void}} on
 */
async function watch(path, signal, on) {
  let wait = RETRY_MS.min;
  while (!signal.aborted) {
    let problem = "the connection to this node was lost";
    try {
      const isPaused = await listen(path(), {}, signal, (update) => {
        if (update.type === "broken") throw new ApiError(update.error);
        on.update(update);
        wait = RETRY_MS.min;
      });
      if (isPaused) {
        on.paused?.();
        await nextTurn();
        continue;
      }
    } catch (error) {
      if (error instanceof ApiError) problem = error.message;
    }
    if (signal.aborted) return;
    on.lost(problem);
    await new Promise((done) => setTimeout(done, wait));
    wait = Math.min(wait * 2, RETRY_MS.max);
  }
}

/**
 * Reads one connection of a stream. Returns whether it was closed to make room for other windows.
 * @param {string} path @param {Record<string, string>} headers @param {AbortSignal} signal
 * @param {(event: ReturnType<typeof JSON.parse>) => void} onEvent
 */
async function listen(path, headers, signal, onEvent) {
  const turn = new AbortController();
  let due = performance.now() + READ_TIMEOUT_MS;
  let answered = 0;
  const timer = setInterval(() => {
    if (!windows.isLive() && performance.now() > due) turn.abort();
  }, TURN_MS.check);
  try {
    const either = AbortSignal.any([signal, turn.signal]);
    const { body } = await request(path, { headers, signal: either });
    for await (const event of body ? events(body) : []) {
      if (signal.aborted) break;
      answered ||= performance.now();
      due = answered + (event.status?.loading ? TURN_MS.loading : TURN_MS.open);
      onEvent(event);
    }
    return false;
  } catch (error) {
    if (signal.aborted || !turn.signal.aborted) throw error;
    if (!answered) throw new ApiError("the node did not answer");
    return true;
  } finally {
    clearInterval(timer);
    turn.abort();
  }
}

/** Waits out the pause between two polls of a stream, or until this window is live. */
async function nextTurn() {
  const due = performance.now() + TURN_MS.pause;
  while (!windows.isLive() && performance.now() < due) {
    await new Promise((done) => setTimeout(done, TURN_MS.check));
  }
}

/**
 * Parses the node's server-sent events, one `data:` line each. `EventSource` cannot send a token.
 * @param {ReadableStream} body
 */
async function* events(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let partial = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = (partial + value).split("\n");
    partial = lines.pop() ?? "";
    for (const line of lines) if (line.startsWith("data:")) yield JSON.parse(line.slice(5));
  }
}
