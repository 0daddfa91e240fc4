// The members of a closed space, with their roles and devices.

import { ask, refresh } from "./confirm.js";
import { at, find, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, moment, plural, short } from "./format.js";
import * as node from "./node.js";
import { change, isOutside, rights, SERVER_WAIT } from "./roster.js";
import * as traces from "./traces.js";

const ROLE_ORDER = ["owner", "admin", "member"];

const EFFECTS = {
  remove:
    "All of the member's devices stop writing, and get nothing new from any node that knows of " +
    "the removal. They keep the history that they have. Unless deleted, the member's messages " +
    "stay, except those that the server does not have yet. All open invites are closed, because the person may know one.",
  admin:
    "An admin can invite people, remove ordinary members, manage topics and retract any message.",
  member: "The person stays a member. The open invites that the person has made are closed.",
};

/** What the last whole search has found. @type {Map<string, import("./traces.js").Trace>} */
let known = new Map();

/** The search that runs, or else the last one. @type {import("./traces.js").Search | undefined} */
let search;

let shown = { space: "", roster: /** @type {Roster | undefined} */ (undefined) };
let reader = { stop: new AbortController(), busy: false, again: false };

/** @param {string} space @param {Roster} roster */
export function show(space, roster) {
  if (space !== shown.space) {
    reader.stop.abort();
    reader = { stop: new AbortController(), busy: false, again: false };
    known = new Map();
  }
  shown = { space, roster };
  void readTraces();
  draw(space, roster);
}

/** One reading at a time, because a crowd that joins changes the roster many times a second. */
async function readTraces() {
  const own = reader;
  own.again = own.busy;
  if (own.busy || !shown.roster) return;
  own.busy = true;
  await traces.find(shown.roster, own.stop.signal, showProgress);
  own.busy = false;
  if (own !== reader || !search) return;
  known = search.traces;
  draw(shown.space, shown.roster);
  refresh();
  if (own.again) await readTraces();
}

/** @param {import("./traces.js").Search} current */
function showProgress(current) {
  search = current;
  text(at("members-search"), unsearched());
  at("members-search").hidden = !unsearched();
  refresh();
}

/** Says why a name or a message may be missing. */
function unsearched() {
  if (!search) return "";
  const { done, total, unsure } = search;
  if (done < total) {
    return `Still looking for names and messages: ${count(done)} of ${plural(total, "topic")} searched.`;
  }
  if (!unsure) return "";
  return `Names and messages may be missing: this node could not read all of ${plural(unsure, "topic")}.`;
}

/** @param {string} member */
function calledBy(member) {
  const name = search?.traces.get(member)?.name ?? known.get(member)?.name;
  return name ? `Calls itself “${name}”. ` : "";
}

/** @param {string} member */
function lastWords(member) {
  const [found, earlier] = [search?.traces.get(member)?.last, known.get(member)?.last];
  const last = found && found.time >= (earlier?.time ?? 0) ? found : earlier;
  return last ? `Last wrote “${last.text}” in ${last.topic}, ${moment(last.time)}. ` : "";
}

/** What a dialog says of a member. @param {string} member */
function about(member) {
  const silent = `No text of theirs is among any topic's newest ${traces.MESSAGES_PER_TOPIC} messages.`;
  const words = lastWords(member) + unsearched();
  return calledBy(member) + (words || silent);
}

/** @param {string} space @param {Roster} roster */
function draw(space, roster) {
  at("members-stale").hidden = !isOutside(roster);
  const may = rights(roster);
  /** @param {RosterMember} member */
  const place = (member) => (member.id === roster.me ? -1 : ROLE_ORDER.indexOf(member.role));
  const sorted = roster.members.toSorted((one, other) => place(one) - place(other));
  rows(at("members"), sorted, (member) => member.id, (row, member) => {
    describe(row, member, member.id === roster.me && roster.membership === "device");
    const role = member.role === "admin" ? "member" : "admin";
    text(find(row, ".role"), role === "admin" ? "Make admin" : "Make ordinary member");
    offer(find(row, ".role"), member, may.setRole(member), () => askRole(space, member.id, role));
    offer(find(row, ".remove"), member, may.remove(member), () => askToRemove(space, member.id));
  });
}

/** @param {HTMLElement} row @param {RosterMember} member @param {boolean} isMe */
function describe(row, { id, role, devices }, isMe) {
  text(find(row, ".name"), isMe ? `${short(id)} (you)` : short(id));
  set(find(row, ".name"), { title: id });
  text(find(row, ".kind"), role);
  text(find(row, ".trace"), calledBy(id) + lastWords(id));
  const names = devices.map((device) => (device === node.me.node ? "this node" : short(device)));
  const total = plural(devices.length, "device");
  text(find(row, ".standing"), names.length ? `${total}: ${names.join(", ")}` : total);
}

/**
 * @param {HTMLElement} button @param {RosterMember} member
 * @param {boolean} isOffered @param {() => void} action
 */
function offer(button, member, isOffered, action) {
  button.hidden = !isOffered;
  button.onclick = action;
  set(button, { "aria-label": `${button.textContent}: ${short(member.id)}` });
}

/** @param {string} space @param {string} member */
function askToRemove(space, member) {
  // Messages do not change the roster, so the member may have written since the last search.
  void readTraces();
  ask({
    title: "Remove this member?",
    subject: member,
    about: () => about(member),
    effect: EFFECTS.remove,
    option: "Also delete all that it has written, for good",
    verb: "Remove",
    waiting: SERVER_WAIT,
    focus: at("members-card"),
    async action(retract) {
      await change(space, { action: "remove_member", member, retract });
      form.report(at("space-status"), `Removed ${short(member)}.`);
    },
  });
}

/** @param {string} space @param {string} member @param {"admin" | "member"} role */
function askRole(space, member, role) {
  const becomes = role === "admin" ? "an admin" : "an ordinary member";
  void readTraces();
  ask({
    title: `Make this person ${becomes}?`,
    subject: member,
    about: () => about(member),
    effect: EFFECTS[role],
    verb: "Change role",
    waiting: SERVER_WAIT,
    async action() {
      await change(space, { action: "set_role", member, role });
      form.report(at("space-status"), `${short(member)} is now ${becomes}.`);
    },
  });
}
