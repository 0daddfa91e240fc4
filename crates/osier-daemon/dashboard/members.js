// The members of a closed space, with their roles and devices.

import { ask } from "./confirm.js";
import { at, find, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { plural, short } from "./format.js";
import * as node from "./node.js";
import { change, isOutside, rights, SERVER_WAIT } from "./roster.js";

const ROLE_ORDER = ["owner", "admin", "member"];

const EFFECTS = {
  remove:
    "All of the member's devices stop writing, and get nothing new from any node that knows of " +
    "the removal. They keep the history that they have. The member's messages stay, except those " +
    "that the server does not have yet. All open invites are closed, because the person may know one.",
  admin:
    "An admin can invite people, remove ordinary members, manage topics and retract any message.",
  member: "The person stays a member. The open invites that the person has made are closed.",
};

/** @param {string} space @param {Roster} roster */
export function show(space, roster) {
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
  ask({
    title: "Remove this member?",
    subject: member,
    effect: EFFECTS.remove,
    verb: "Remove",
    waiting: SERVER_WAIT,
    focus: at("members-card"),
    async action() {
      await change(space, { action: "remove_member", member });
      form.report(at("space-status"), `Removed ${short(member)}.`);
    },
  });
}

/** @param {string} space @param {string} member @param {"admin" | "member"} role */
function askRole(space, member, role) {
  const becomes = role === "admin" ? "an admin" : "an ordinary member";
  ask({
    title: `Make this person ${becomes}?`,
    subject: member,
    effect: EFFECTS[role],
    verb: "Change role",
    waiting: SERVER_WAIT,
    async action() {
      await change(space, { action: "set_role", member, role });
      form.report(at("space-status"), `${short(member)} is now ${becomes}.`);
    },
  });
}
