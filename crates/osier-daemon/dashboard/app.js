// The dashboard's entry point: login, navigation and the refresh loop.
//
// The page derives no sync state. It polls the node for it, and a stream event brings the next
// poll forward.

import * as access from "./access.js";
import * as chart from "./chart.js";
import * as confirm from "./confirm.js";
import { KIND } from "./content.js";
import { at, field, set, text } from "./dom.js";
import * as form from "./form.js";
import { short } from "./format.js";
import * as graph from "./graph.js";
import * as grouping from "./grouping.js";
import * as invite from "./invite.js";
import * as messages from "./messages.js";
import * as moderation from "./moderation.js";
import * as node from "./node.js";
import * as sidebar from "./sidebar.js";
import * as space from "./space.js";
import * as status from "./status.js";
import * as windows from "./windows.js";

/** The pause between polls: in a flood of events, while a topic syncs, and otherwise. */
const POLL_MS = { min: 120, syncing: 500, idle: 2000 };

/** Stretch the pause to this multiple of a poll's duration, to spare a node with many topics. */
const POLL_BACKOFF = 4;

/** Entries that arrive within this time are drawn together. */
const DRAW_MS = 100;

/** A stream this many entries behind the log skips ahead instead of replaying a large sync. */
const STREAM_LAG_MAX = 5000;

const TABS = ["messages", "invite", "access", "sync"];
const LOGIN_HASH = /^#[0-9a-f]{64}$/;
const LOGIN_WAIT = "Waiting for the node to check the link…";

/** @type {Topic[]} */
let topics = [];
/** @type {Topic | undefined} */
let selected;
/** Shown in place of a topic. @type {Space | undefined} */
let selectedSpace;
let tab = TABS[0];
let stream = new AbortController();
/** The last position received. Infinite while connecting, which must not count as lag. */
let streamed = Infinity;
/** The messages whose retraction has been handled, by hash. */
const retracted = new Set();
let drawTimer = 0;
const poller = { timer: 0, busy: false, again: false, started: 0, applied: 0 };
const problems = { poll: "", stream: "" };

/** @param {string} secret */
async function logIn(secret) {
  await node.logIn(secret);
  text(at("node"), `node ${short(node.me.node)}, version ${node.me.version}`);
  text(at("own-id"), node.me.node);
  at("login").hidden = true;
  at("board").hidden = false;
  poll();
}

/** Logs in with the address's link or this tab's token, or else asks for a link. */
async function autoLogIn() {
  const link = LOGIN_HASH.test(location.hash) ? location.hash : "";
  // Keep the link's code out of the address bar and the history.
  if (link) history.replaceState(null, "", "/");
  const secret = link || node.token();
  if (secret) await form.attempt(at("login-form"), LOGIN_WAIT, () => logIn(secret));
  if (at("board").hidden) showLogin();
}

function showLogin() {
  selected = undefined;
  selectedSpace = undefined;
  space.select();
  connect();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  at("board").hidden = true;
  at("login").hidden = false;
  set(at("link"), { "data-state": "closed" });
  text(at("link"), "not logged in");
}

/** @param {keyof typeof problems} source @param {string} problem Empty if the source works. */
function showHealth(source, problem) {
  problems[source] = problem;
  const worst = problems.poll || problems.stream;
  set(at("link"), { "data-state": worst ? "lost" : "live" });
  const working = windows.isPolling() ? "updates every few seconds until you use it" : "live";
  text(at("link"), worst ? `${worst}; trying again` : working);
  document.body.classList.toggle("stale", problems.poll !== "");
}

/** Refreshes as soon as the minimum pause allows, and schedules the next one. */
async function poll() {
  poller.again = poller.busy;
  if (poller.busy || at("board").hidden) return;
  clearTimeout(poller.timer);
  poller.busy = true;
  const start = performance.now();
  await refresh();
  const rest = Math.max(POLL_MS.min, (performance.now() - start) * POLL_BACKOFF);
  await new Promise((done) => setTimeout(done, Math.min(rest, POLL_MS.idle)));
  poller.busy = false;
  const isSyncing = topics.some((it) => it.phase !== "synced" && it.phase !== "failed");
  const isExpected = requestedId() && requestedId() !== selected?.id;
  const pause = isSyncing || isExpected ? POLL_MS.syncing : POLL_MS.idle;
  poller.timer = setTimeout(poll, poller.again ? 0 : Math.max(pause, rest));
}

async function refresh() {
  const [turn, token] = [++poller.started, node.token()];
  try {
    const paths = ["/v1/topics", "/v1/spaces", "/v1/relay"];
    const [list, { spaces }, { relay }] = await Promise.all(paths.map(node.read));
    const groups = await grouping.read(spaces);
    // A list from before a topic was added must not replace a newer one.
    if (turn < poller.applied) return;
    poller.applied = turn;
    topics = list.topics.sort(sidebar.byUrgency);
    chart.record(topics, Date.now());
    grouping.apply(groups);
    render();
    sidebar.relay(relay);
    if (selected && tab === "access") await access.load();
    if (isModerating()) await moderation.load();
    showHealth("poll", "");
  } catch (error) {
    if (!(error instanceof node.ApiError)) reportError(error);
    showHealth("poll", error instanceof node.ApiError ? error.message : "the page failed");
    if (node.isDenied(error) && token === node.token()) {
      node.logOut();
      showLogin();
      form.report(at("login-form"), "", "The node was restarted, so this page needs a new link.");
    }
  }
}

const requestedId = () => /^#topic=([0-9a-f]{64})$/.exec(location.hash)?.[1];
const requestedSpace = () => grouping.byId(/^#space=(.+)$/.exec(location.hash)?.[1])?.space;
const isModerating = () => location.hash === "#moderation";

function mainView() {
  if (isModerating()) return at("moderation");
  return at(selectedSpace ? "space" : "detail");
}

function render() {
  const previous = selected?.id;
  const previousSpace = selectedSpace?.id;
  const requested = topics.find((it) => it.id === requestedId());
  const first = topics.find((it) => !grouping.byId(it.id)) ?? topics[0];
  selected = requested ?? topics.find((it) => it.id === previous) ?? first;
  selectedSpace = requestedSpace();
  const isElsewhere = isModerating() || selectedSpace !== undefined;
  // Returning to a topic then reads it afresh, without what was removed meanwhile.
  if (isElsewhere) selected = undefined;
  at("moderation").hidden = !isModerating();
  set(at("moderation-open"), { "aria-current": isModerating() ? "page" : undefined });
  // A narrow screen shows either the list or one topic.
  set(at("board"), { "data-view": requested || isElsewhere ? "topic" : "list" });
  at("detail").hidden = !selected;
  sidebar.show(topics, selected?.id ?? selectedSpace?.id);
  if (selectedSpace?.id !== previousSpace) space.select(selectedSpace);
  if (selectedSpace) space.show(selectedSpace);
  if (selected?.id !== previous || selectedSpace?.id !== previousSpace) {
    at("activity").replaceChildren();
    if (selected) messages.select(selected);
    connect();
    if (selected && tab === "invite") invite.load(selected);
  }
  if (!selected) return;
  if (Number(selected.position) - streamed > STREAM_LAG_MAX) follow();
  status.show(selected);
  messages.show(selected);
  access.show(selected);
  chart.draw(selected, Date.now());
}

/**
 * Opens the selected topic's two streams, or the selected space's one. A hidden page opens none,
 * because all pages of a browser share six connections to the node.
 */
function connect() {
  windows.want(!document.hidden && Boolean(selected || selectedSpace?.closed));
  follow();
  messages.disconnect();
  space.disconnect();
  if (document.hidden) return;
  if (selected) messages.connect();
  if (selectedSpace) space.connect(poll);
}

/** Restarts the event stream for the selected topic. */
function follow() {
  stream.abort();
  stream = new AbortController();
  streamed = Infinity;
  problems.stream = "";
  graph.clear();
  if (!selected || document.hidden) return;
  // The entries up to here are read with all retractions applied.
  let settled = Infinity;
  node.follow(selected.id, graph.SHOWN, stream.signal, {
    start() {
      graph.clear();
      drawSoon();
    },
    event(event) {
      streamed = Number(event.position);
      settled = Math.min(settled, event.upto ?? Infinity);
      // The node repeats these on resuming, which a window that polls does all the time.
      if (event.type === "retracted") {
        if (retracted.has(event.hash)) return;
        retracted.add(event.hash);
      }
      if (event.entry) {
        graph.add(event.entry, event.phase === "live");
        drawSoon();
      }
      status.logActivity(event);
      // The graph may show what has just been removed. `lagged` may have hidden a revocation.
      const isRetraction = event.entry?.kind === KIND.retraction && streamed > settled;
      if (isRetraction || ["retracted", "withdrawn", "lagged"].includes(event.type)) follow();
      poll();
    },
    health: (problem) => showHealth("stream", problem),
  });
}

function drawSoon() {
  if (drawTimer) return;
  drawTimer = setTimeout(() => {
    drawTimer = 0;
    graph.draw();
  }, DRAW_MS);
}

/** @param {string} name */
function openTab(name) {
  tab = name;
  for (const it of TABS) {
    set(at(`${it}-tab`), { "aria-selected": it === tab, tabindex: it === tab ? 0 : -1 });
    at(`${it}-panel`).hidden = it !== tab;
  }
  at(`${tab}-tab`).focus();
  if (selected && tab === "invite") invite.load(selected);
  if (tab === "access") poll();
}

function navigate() {
  if (LOGIN_HASH.test(location.hash)) {
    autoLogIn();
  } else if (!at("board").hidden) {
    const link = document.querySelector("a:focus");
    render();
    poll();
    scrollTo(0, 0);
    // The link that had the focus has just been hidden, if the screen is narrow or the link led
    // between a topic and its space.
    const hasLostFocus = link instanceof HTMLElement && !link.offsetParent;
    if (!at("lists").offsetParent || hasLostFocus) mainView().focus({ preventScroll: true });
    if (!mainView().offsetParent) at("lists").querySelector("a")?.focus();
  }
}

function toggleTheme() {
  const { dataset } = document.documentElement;
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  dataset.theme = (dataset.theme ?? system) === "dark" ? "light" : "dark";
  localStorage.setItem("osier.theme", dataset.theme);
}

set(document.documentElement, { "data-theme": localStorage.getItem("osier.theme") ?? undefined });
form.init();
sidebar.init(refresh);
messages.init();
access.init();
confirm.init();
moderation.init();
space.init();
graph.init();
windows.init();
TABS.forEach((name, index) => {
  at(`${name}-tab`).addEventListener("click", () => openTab(name));
  at(`${name}-tab`).addEventListener("keydown", (event) => {
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: -1 }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    openTab(TABS[(next + TABS.length) % TABS.length]);
  });
});
form.onSubmit("login-form", LOGIN_WAIT, () => {
  const secret = field("login-text").value.trim();
  field("login-text").value = "";
  return logIn(secret);
});
at("skip").addEventListener("click", (event) => {
  // Following the link would replace the topic in the address.
  event.preventDefault();
  mainView().focus();
});
at("theme").addEventListener("click", toggleTheme);
addEventListener("hashchange", navigate);
document.addEventListener("visibilitychange", connect);
setInterval(status.tick, 250);
autoLogIn();
