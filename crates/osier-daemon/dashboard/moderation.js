// The Moderation view: reports, the rules in force, and the log. It spans all of the relay's topics.

import { ask } from "./confirm.js";
import { printable } from "./content.js";
import { at, field, find, make, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, moment, plural, short } from "./format.js";
import * as node from "./node.js";

const PATH = "/v1/moderation";
const WAITING = "Waiting for this node to apply it…";
const RULES_SHOWN = 200;

/** @type {Record<string, string>} */
const DONE = {
  remove: "Removed", ban: "Banned", allow: "Allowed",
  clear: "Cleared", dismiss: "Dismissed reports of", follow: "Followed",
};

/** The actions that need confirming, with their consequence. @type {Record<string, string>} */
const WARNINGS = {
  "remove event": "The event and its reposts are erased for good.",
  "remove key": "Everything by this key is erased for good, and its new events are refused.",
  "allow kind": "The relay will refuse every kind that is not allowed.",
  "follow node": "Its past and future actions will apply here. It can erase any event for good.",
};

/** Counts loads, so that a slow response cannot overwrite a newer one. */
let loads = 0;

export async function load() {
  const turn = ++loads;
  const paths = [PATH, `${PATH}/reports`, `${PATH}/log`];
  const [{ rules, unfollowed }, queue, log] = await Promise.all(paths.map(node.read));
  if (turn !== loads) return;
  list("reports", queue.reports, queue.truncated, fillReport);
  list("rules", rules.slice(0, RULES_SHOWN), rules.length > RULES_SHOWN, fillRule);
  list("actions", log.records, log.next !== null, fillRecord);
  at("unfollowed-card").hidden = unfollowed.length === 0;
  rows(at("unfollowed"), unfollowed, JSON.stringify, fillUnfollowed);
  at("moderation-wait").hidden = true;
}

/**
 * @template T
 * @param {string} id @param {T[]} items @param {boolean} hasMore
 * @param {(row: HTMLElement, item: T) => void} fill
 */
function list(id, items, hasMore, fill) {
  at(`${id}-none`).hidden = items.length > 0;
  at(`${id}-more`).hidden = !hasMore;
  rows(at(id), items, JSON.stringify, (row, item, isNew) => isNew && fill(row, item));
}

/** @param {{type: string, subject: string}} it */
const name = (it) => `${it.type} ${it.subject.length === 64 ? short(it.subject) : it.subject}`;

/** @param {HTMLElement} row @param {Reported} it */
function fillReport(row, it) {
  const { type, subject } = it;
  const reason = it.labels.join(", ");
  const author = type === "event" ? ` by key ${short(it.author)}` : "";
  describe(row, `Reported ${name(it)}${author}`, subject);
  text(find(row, ".standing"), `${plural(it.reporters, "reporter")}: ${reason}`);
  text(find(row, ".body"), printable(it.content));
  text(find(row, ".help"), it.comment && `Latest comment: ${printable(it.comment)}`);
  offer(row, `Remove ${type}`, { action: "remove", type, subject, reason });
  offer(row, "Ban key", { action: "ban", type: "key", subject: it.author, reason });
  offer(row, "Dismiss", { action: "dismiss", type, subject, reason: "" });
}

/** @param {HTMLElement} row @param {ModerationRecord} it */
function fillRecord(row, it) {
  const origin = it.node === node.me.node ? "this node" : `node ${short(it.node)}`;
  const by = it.by ? `key ${short(it.by)} on ${origin}` : origin;
  describe(row, `${DONE[it.action]} ${name(it)}`, it.subject);
  text(find(row, ".standing"), `${moment(it.time_ms)}, by ${by}`);
  text(find(row, ".help"), printable(it.reason));
}

/** @param {HTMLElement} row @param {ModerationRecord} it */
function fillRule(row, it) {
  fillRecord(row, it);
  offer(row, it.type === "node" ? "Unfollow" : "Clear", { ...it, action: "clear", reason: "" });
}

/** @param {HTMLElement} row @param {{node: string, records: number}} it @param {boolean} isNew */
function fillUnfollowed(row, it, isNew) {
  describe(row, `Node ${short(it.node)}`, it.node);
  text(find(row, ".standing"), `${plural(it.records, "action")} not applied here`);
  if (isNew) offer(row, "Follow", { action: "follow", type: "node", subject: it.node, reason: "" });
}

/** @param {HTMLElement} row @param {string} heading @param {string} title */
function describe(row, heading, title) {
  text(find(row, ".name"), heading);
  set(find(row, ".name"), { title });
}

/** @param {HTMLElement} row @param {string} label @param {Action} it */
function offer(row, label, it) {
  const button = make("button", { type: "button", "aria-label": `${label}: ${name(it)}` }, label);
  button.addEventListener("click", () => {
    // The button may be gone once the action is done.
    at("moderation").focus({ preventScroll: true });
    form.attempt(at("moderation-status"), WAITING, () => request(it));
  });
  row.append(button);
}

/** Takes the action, or asks first if it is drastic. @param {Action} it */
async function request(it) {
  const warning = WARNINGS[`${it.action} ${it.type}`];
  if (!warning) return apply(it);
  const verb = it.action[0].toUpperCase() + it.action.slice(1);
  ask({
    title: `${verb} this ${it.type}?`,
    subject: it.subject,
    effect: warning,
    verb,
    waiting: WAITING,
    action: async () => form.report(at("moderation-status"), await apply(it)),
  });
}

/** @param {Action} it */
async function apply({ action, type, subject, reason }) {
  /** @type {{records: ModerationRecord[], removed: number, topics: {error: string | null}[]}} */
  const done = await node.write("POST", PATH, { action, type, subjects: [subject], reason });
  await load();
  const error = done.topics.find((it) => it.error)?.error;
  if (error) throw new node.ApiError("done here, but not shared with all other nodes", error);
  const hasCount = action === "remove" || done.removed > 0;
  const removed = hasCount ? ` Events removed here: ${count(done.removed)}.` : "";
  return `${DONE[action]} ${name(done.records[0])}.${removed}`;
}

export function init() {
  form.onSubmit("act-form", WAITING, () => {
    const [action, type] = field("act-action").value.split(" ");
    const [subject, reason] = [field("act-subject").value, field("act-reason").value];
    return request({ action, type, subject, reason });
  });
}
