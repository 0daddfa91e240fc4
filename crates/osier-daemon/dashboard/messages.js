// The Messages tab: the composer, and a window over the newest messages.

import { describe, KIND } from "./content.js";
import { announce, at, field, find, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { moment, short } from "./format.js";
import * as node from "./node.js";

/** Messages shown at first, and added by "Show older messages". */
const PAGE = 50;

/** New messages that can arrive before they push out the older ones that the reader asked for. */
const SLACK = 1000;

/** Longer messages are collapsed. */
const PREVIEW_LINES = 12;
const PREVIEW_CHARS = 1000;

/** @type {Topic} */
let topic;

/** Unsent text of the topics that are not selected, by id. @type {Map<string, string>} */
const drafts = new Map();

/**
 * `messages` holds, oldest first, every message after position `cursor`. The newest `limit` are
 * shown. One entry can hold many messages.
 */
const emptyLog = () => ({
  messages: /** @type {{entry: Entry, index: number}[]} */ ([]),
  cursor: 0,
  limit: PAGE,
  slack: 0,
  started: false,
  paging: false,
});
let log = emptyLog();

/** @param {Topic} next */
export function show(next) {
  const previous = topic;
  topic = next;
  if (next.id !== previous?.id) {
    if (previous) drafts.set(previous.id, field("draft").value);
    form.reset("composer");
    form.reset("older");
    field("draft").value = drafts.get(next.id) ?? "";
    // If the topic was left from elsewhere, further keystrokes must not go to another one.
    field("draft").blur();
    log = emptyLog();
    draw();
  }
  at("read-only").hidden = topic.may_write;
  text(at("messages-note"), note());
}

/** @param {number} cursor */
export function start(cursor) {
  log = { ...emptyLog(), cursor, started: true };
}

/** @param {Entry} entry @param {boolean} isLive */
export function add(entry, isLive) {
  const added = split(entry);
  log.messages.push(...added);
  const growth = Math.min(added.length, log.slack);
  log.limit += growth;
  log.slack -= growth;
  if (isLive && added.length && entry.author !== node.me.node) {
    announce(`New message from ${short(entry.author)}`);
  }
}

/** @param {Entry} entry */
const split = (entry) =>
  entry.kind === KIND.control ? [] : entry.items.map((_, index) => ({ entry, index }));

export function draw() {
  const shown = log.messages.slice(-log.limit);
  if (shown.length < log.messages.length && !log.paging) {
    // Forget whole entries only, because paging cannot resume inside one.
    log.messages = log.messages.slice(-log.limit - shown[0].index);
    log.cursor = Number(shown[0].entry.position) - 1;
  }
  at("older").hidden = log.cursor === 0 && shown.length === log.messages.length;
  rows(
    at("messages"),
    shown.reverse(),
    // An erased item gets a new row, because rows are filled only once.
    ({ entry, index }) => `${entry.hash}/${index}${entry.items[index].gone ? "/gone" : ""}`,
    (row, it, isNew) => {
      if (isNew) fill(row, it.entry, it.entry.items[it.index]);
    },
  );
  text(at("messages-note"), note());
}

function note() {
  if (!log.started) return "Waiting for this node to send its messages…";
  if (!topic.status.complete) return "The history is not complete, so messages may be missing.";
  return log.messages.length || log.cursor ? "" : "No messages yet.";
}

/** @param {HTMLElement} row @param {Entry} entry @param {Item} item */
function fill(row, entry, item) {
  const { body, label = "", raw = "", time = entry.time_ms } = describe(entry, item);
  const author = entry.author === node.me.node ? "this node" : short(entry.author);
  text(find(row, ".author"), raw ? `via ${author}` : author);
  set(find(row, ".author"), { title: entry.author });
  text(find(row, "time"), moment(time));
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
}

async function showOlder() {
  // Selecting another topic replaces `log` while this waits.
  const [target, id] = [log, topic.id];
  const oldest = at("messages").lastElementChild;
  target.slack = SLACK;
  if (target.messages.length < target.limit + PAGE) {
    target.paging = true;
    const entries = await node.entriesUpTo(id, target.cursor, PAGE).finally(() => {
      target.paging = false;
    });
    target.messages = entries.flatMap(split).concat(target.messages);
    target.cursor = entries.length < PAGE ? 0 : Number(entries[0].position) - 1;
  }
  target.limit += PAGE;
  draw();
  const next = oldest?.nextElementSibling ?? oldest;
  if (next instanceof HTMLElement && document.activeElement !== at("draft")) next.focus();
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
  form.onSubmit("older", "Waiting for this node to read older messages…", showOlder);
  at("draft").addEventListener("keydown", (event) => {
    // On-screen keyboards have no Shift+Enter, so there Enter starts a new line.
    const isTouch = matchMedia("(pointer: coarse)").matches;
    if (event.key !== "Enter" || event.shiftKey || event.isComposing || isTouch) return;
    event.preventDefault();
    field("draft").form?.requestSubmit();
  });
}
