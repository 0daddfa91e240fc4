// The Messages tab: the composer, and a timeline of the newest messages.

import { describe, KIND, RETRACTED } from "./content.js";
import { announce, at, dialog, field, find, prose, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { moment, sentence, short } from "./format.js";
import * as grouping from "./grouping.js";
import * as node from "./node.js";
import * as windows from "./windows.js";

/** Messages shown at first, and added by "Show older messages". */
const PAGE = 50;

/** New messages that can arrive before they push out the older ones that the reader asked for. */
const SLACK = 1000;

/** The largest window that the node opens. */
const WINDOW_MAX = 10000;

/** Updates that arrive within this time are drawn together. */
const DRAW_MS = 50;

/** Longer messages are collapsed. */
const PREVIEW_LINES = 12;
const PREVIEW_CHARS = 1000;

/** @type {Topic} */
let topic;

/** Unsent text of the topics that are not selected, by id. @type {Map<string, string>} */
const drafts = new Map();

const emptyView = () => ({
  /** The node's window, by hash. @type {Map<string, TimelineMessage>} */
  messages: new Map(),
  /** Rows shown. A message of Nostr events has a row for each, and may hold thousands. */
  limit: PAGE,
  slack: 0,
  /** Undefined without a connection. @type {TimelineUpdate | undefined} */
  update: undefined,
  /** Between two polls, while another window is live. The node has closed the timeline. */
  isPaused: false,
  /** Why there is no connection. */
  problem: "Waiting for this node to send its messages…",
});
let view = emptyView();
let stream = new AbortController();
let drawTimer = 0;

/** Called after each change of `view.update`, for a page of older messages that is awaited. */
let onChange = () => {};

/** The message that the dialog asks about. */
let retracting = { topic: "", hash: "" };

/** @param {Topic} next */
export function select(next) {
  const previous = topic;
  topic = next;
  if (next.id !== previous?.id) {
    if (previous) drafts.set(previous.id, field("draft").value);
    form.reset("composer");
    field("draft").value = drafts.get(next.id) ?? "";
    // If the topic was left from elsewhere, further keystrokes must not go to another one.
    field("draft").blur();
  }
  form.reset("older");
  view = emptyView();
  draw();
}

/** @param {Topic} current The selected topic, as the latest poll describes it. */
export function show(current) {
  at("read-only").hidden = current.may_write;
  at("composer").hidden = grouping.isClosed(current) && grouping.byId(current.id) !== undefined;
  if (!current.may_write) text(at("read-only"), whyReadOnly(current));
}

/** @param {Topic} current */
function whyReadOnly(current) {
  const readOnly = "This node can read here but not write.";
  if (!grouping.isClosed(current)) {
    return `${readOnly} Send the owner its id, shown under Access, and ask for a grant.`;
  }
  if (grouping.byId(current.id)) return "A closed space has no messages of its own.";
  const isArchive = grouping.ofTopic(current.id)?.roster?.membership === "archive";
  if (isArchive) return `${readOnly} It is an archive, and no member.`;
  // The topic's summary names a removal or a halt.
  const isForAdmins = grouping.inRoster(current.id)?.writing === "granted";
  return isForAdmins ? "Only admins can write here." : "This node cannot write here.";
}

export function connect() {
  stream = new AbortController();
  node.timeline(topic.id, stream.signal, {
    // A reader who has paged back keeps those messages across a reconnect.
    size: () => Math.min(Math.max(PAGE, view.messages.size), WINDOW_MAX),
    update: apply,
    paused() {
      view.isPaused = true;
    },
    lost: (problem) => lose(`Messages may be missing: ${problem}. Trying again…`),
  });
}

export function disconnect() {
  stream.abort();
  lose(emptyView().problem);
}

/** @param {string} problem */
function lose(problem) {
  view.update = undefined;
  view.isPaused = false;
  view.problem = problem;
  onChange();
  drawSoon();
}

/** @param {TimelineUpdate} update */
function apply(update) {
  keepPlace(update.put);
  // A new connection sends the whole window, without what has left it meanwhile.
  if (!view.update || view.isPaused) view.messages.clear();
  view.isPaused = false;
  view.update = update;
  for (const hash of update.drop) view.messages.delete(hash);
  for (const message of update.put) view.messages.set(message.hash, message);
  for (const message of update.live) {
    const sender = short(message.member ?? message.author);
    if (message.author !== node.me.node) announce(`New message from ${sender}`);
  }
  onChange();
  drawSoon();
}

/**
 * Adds rows for what arrives above the oldest message, live or not.
 * @param {TimelineMessage[]} put
 */
function keepPlace(put) {
  if (view.slack === 0) return;
  const [oldest] = [...view.messages.values()].map(({ mark }) => mark).sort();
  for (const message of put) {
    if (oldest === undefined || message.mark < oldest || view.messages.has(message.hash)) continue;
    const growth = Math.min(message.items.length, view.slack);
    view.limit += growth;
    view.slack -= growth;
  }
}

function drawSoon() {
  drawTimer ||= setTimeout(draw, DRAW_MS);
}

/** One row for each item in the window, newest first. A retracted message has only one. */
function allRows() {
  const messages = [...view.messages.values()];
  messages.sort((one, other) => (one.mark < other.mark ? -1 : 1));
  const ascending = messages.flatMap((message) => {
    const items = message.removed === "retracted" ? message.items.slice(0, 1) : message.items;
    return items.map((item, index) => ({ message, item, index }));
  });
  return ascending.reverse();
}

function draw() {
  clearTimeout(drawTimer);
  drawTimer = 0;
  const all = allRows();
  // Messages from the future come first, and must not take the place of real ones.
  const future = all.filter(({ message }) => message.future).slice(-view.limit);
  const dated = all.filter(({ message }) => !message.future);
  const status = view.update?.status;
  at("older").hidden = !status?.has_older && dated.length <= view.limit;
  rows(
    at("messages"),
    [...future, ...dated.slice(0, view.limit)],
    // A changed message gets a new row, because rows are filled only once.
    ({ message, item, index }) =>
      [message.hash, index, message.removed, message.future, Object.keys(item)].join("/"),
    (row, { message, item }, isNew) => {
      if (isNew) fill(row, message, item);
      text(find(row, ".undelivered"), message.undelivered ? "not delivered" : "");
    },
  );
  const isEmpty = status?.proven && !status.has_older && all.length === 0;
  const note = status?.details ?? view.problem;
  const none = status?.lost_before ? "No messages are here." : "No messages yet.";
  prose(at("messages-note"), isEmpty ? `${none} ${sentence(note)}` : note);
}

/** @param {HTMLElement} row @param {TimelineMessage} message @param {Item} item */
function fill(row, message, item) {
  /** @type {import("./content.js").Content} */
  const content = message.removed === "retracted" ? RETRACTED : describe(message, item);
  const { body, label = "", raw = "", time = message.time_ms } = content;
  const isOwn = message.author === node.me.node;
  const author = isOwn ? "this node" : short(message.member ?? message.author);
  text(find(row, ".author"), raw ? `via ${author}` : author);
  set(find(row, ".author"), { title: message.author });
  text(find(row, "time"), message.future ? `${moment(time)} (in the future)` : moment(time));
  text(find(row, ".kind"), label);
  find(row, "details").hidden = !raw;
  text(find(row, "details code"), raw);

  const preview = body.slice(0, PREVIEW_CHARS).split("\n", PREVIEW_LINES).join("\n");
  const more = find(row, ".more");
  more.hidden = preview === body;
  /** @param {boolean} whole */
  const expand = (whole) => {
    text(find(row, ".body"), whole ? body : `${preview}…`);
    text(more, whole ? "Show less" : "Show all");
    more.onclick = () => expand(!whole);
  };
  expand(more.hidden);

  const button = find(row, ".retract");
  // An entry of Nostr events holds what many people wrote. Moderation removes single ones.
  button.hidden = !isOwn || message.kind !== KIND.plain || message.removed !== null;
  set(button, { "aria-label": `Retract the message of ${moment(time)}` });
  button.onclick = () => askToRetract(message.hash, preview || label);
}

/** @param {string} hash @param {string} preview */
function askToRetract(hash, preview) {
  retracting = { topic: topic.id, hash };
  form.reset("retract-form");
  text(at("retract-body"), preview);
  dialog("retract").showModal();
}

async function retract() {
  await node.write("POST", `/v1/topics/${retracting.topic}/entries/${retracting.hash}/retract`);
  dialog("retract").close();
  text(at("retract-body"), "");
  // The button that had the focus goes with the text.
  at("messages-tab").focus({ preventScroll: true });
  announce("Message retracted");
}

async function showOlder() {
  // Selecting another topic replaces `view` while this waits.
  const target = view;
  const oldest = at("messages").lastElementChild;
  target.slack = SLACK;
  // Only an open timeline can grow.
  windows.claim();
  await until(() => target !== view || !view.isPaused);
  if (target !== view) return;
  const isShort = allRows().length < target.limit + PAGE;
  if (isShort && target.update?.status.has_older) await loadOlder(target.update.id);
  if (target !== view) return;
  target.limit += PAGE;
  draw();
  const next = oldest?.nextElementSibling ?? oldest;
  if (next instanceof HTMLElement && document.activeElement !== at("draft")) next.focus();
}

/** Ends when the page has come, or cannot. The note then says why. @param {string} id */
async function loadOlder(id) {
  const { revision } = await node.write("POST", `/v1/timelines/${id}/older`, { count: PAGE });
  await until(() => {
    const { update } = view;
    return update?.id !== id || (update.revision >= revision && !update.status.loading);
  });
}

/** @param {() => boolean} holds Asked after each change of the timeline. */
function until(holds) {
  return new Promise((done) => {
    onChange = () => {
      if (holds()) done(null);
    };
    // The update may have overtaken the reply.
    onChange();
  });
}

async function send() {
  const [draft, id] = [field("draft"), topic.id];
  const sent = draft.value;
  if (!sent.trim()) return;
  await node.write("POST", `/v1/topics/${id}/entries`, { entries: [sent] });
  // Keep whatever was typed during the request.
  if (id !== topic.id) drafts.set(id, drafts.get(id)?.replace(sent, "") ?? "");
  else if (draft.value.startsWith(sent)) draft.setRangeText("", 0, sent.length);
  announce("Message stored");
}

export function init() {
  form.onSubmit("composer", "Waiting for this node to store the message…", send);
  form.onSubmit("older", "Waiting for this node to load older messages…", showOlder);
  form.onSubmit("retract-form", "Waiting for this node to retract the message…", retract);
  at("draft").addEventListener("keydown", (event) => {
    // On-screen keyboards have no Shift+Enter, so there Enter starts a new line.
    const isTouch = matchMedia("(pointer: coarse)").matches;
    if (event.key !== "Enter" || event.shiftKey || event.isComposing || isTouch) return;
    event.preventDefault();
    field("draft").form?.requestSubmit();
  });
}
