// Shows a closed space's roster, and lets an admin remove a member.

import { find, showProblem } from "./dom.js";
import { nameOf, showAuthor } from "./names.js";

/** @import { RosterMember, SpaceHandle } from "osier-client" */

const template = find("#member", HTMLTemplateElement);

/** A member can remove those of a lower rank. */
const RANKS = { member: 0, admin: 1, owner: 2 };

const REMOVED = "This browser has been removed from the space. To return, ask for a new invite.";

/** @param {SpaceHandle} space */
export async function showMembers(space) {
  for await (const roster of space.followRoster()) {
    if (roster.type !== "roster") continue;
    const { members, membership, halt, text } = roster;
    const isIn = membership === "device";
    const role = isIn ? members.find(({ id }) => id === space.me)?.role : undefined;
    // The style sheet hides what this role may not do. The node enforces it.
    document.body.dataset.role = role ?? "none";

    let notice = "";
    if (membership === "removed") notice = REMOVED;
    else if (!isIn || halt) notice = text;
    find("#notice", HTMLElement).textContent = notice;

    const rows = members
      .sort((one, other) => RANKS[other.role] - RANKS[one.role])
      .map((member) => createRow(space, member, role ?? "member"));
    find("#members ul", HTMLElement).replaceChildren(...rows);
  }
}

/**
 * @param {SpaceHandle} space
 * @param {RosterMember} member
 * @param {RosterMember["role"]} myRole
 */
function createRow(space, { id, role, devices }, myRole) {
  const row = find("li", HTMLLIElement, document.importNode(template.content, true));
  showAuthor(row, id);
  const count = devices.length > 1 ? `, ${devices.length} devices` : "";
  find("small", HTMLElement, row).textContent = role + count;
  const remove = find("button", HTMLButtonElement, row);
  remove.hidden = RANKS[myRole] <= RANKS[role];
  remove.onclick = () => {
    const question = `Remove ${nameOf(id)}? This also closes all open invites.`;
    if (confirm(question)) space.remove(id).catch(showProblem);
  };
  return row;
}
