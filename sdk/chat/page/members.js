// Shows a closed space's roster, and lets an admin remove a member.

import { find, shortId, showFailure, showProgress } from "./dom.js";
import { nameOf, showAuthor } from "./names.js";

/** @import { RosterMember, SpaceHandle } from "osier-client" */

const removal = find("#removal", HTMLDialogElement);
const signOut = find("#sign-out", HTMLButtonElement);
const template = find("#member", HTMLTemplateElement);

/** A member can remove those of a lower rank. */
const RANKS = { member: 0, admin: 1, owner: 2 };

const REMOVED =
  "This browser has been removed from the space. If you have only signed it out, use a device link " +
  "or your recovery link. Otherwise ask for a new invite.";

const DELETED_TOO = "Their messages are deleted.";

/** @type {{ space: SpaceHandle, members: RosterMember[] } | undefined} */
let shown;

/** @param {SpaceHandle} space */
export async function showMembers(space) {
  for await (const roster of space.followRoster()) {
    if (roster.type !== "roster") continue;
    const { members, membership, archives, halt, text } = roster;
    shown = { space, members };
    const isIn = membership === "device";
    const me = isIn ? members.find(({ id }) => id === space.me) : undefined;
    const role = me?.role;
    offerSignOut(space, me?.devices ?? [], archives);
    // The style sheet hides what this role may not do. The node enforces it.
    document.body.dataset.role = role ?? "none";

    let notice = "";
    if (membership === "removed") notice = REMOVED;
    else if (!isIn || halt) notice = text;
    find("#notice", HTMLElement).textContent = notice;
    find("#return", HTMLElement).hidden = membership !== "removed";

    const rows = members
      .sort((one, other) => RANKS[other.role] - RANKS[one.role])
      .map((member) => createRow(member, role ?? "member"));
    find("#members ul", HTMLElement).replaceChildren(...rows);
  }
}

/**
 * @param {RosterMember} member
 * @param {RosterMember["role"]} myRole
 */
function createRow({ id, role, devices }, myRole) {
  const row = find("li", HTMLLIElement, document.importNode(template.content, true));
  showAuthor(row, id);
  const count = devices.length > 1 ? `, ${devices.length} devices` : "";
  find("small", HTMLElement, row).textContent = role + count;
  const remove = find("button", HTMLButtonElement, row);
  remove.hidden = RANKS[myRole] <= RANKS[role];
  remove.onclick = () => askToRemove(id, "");
  return row;
}

/**
 * @param {string} member
 * @param {string} message One of its messages, since anybody can take any name.
 */
export function askToRemove(member, message) {
  if (!shown) return;
  const { space, members } = shown;
  const retract = find("input", HTMLInputElement, removal);
  const name = nameOf(member);
  const id = name.includes(shortId(member)) ? "" : ` (${shortId(member)})`;
  const isMember = members.some(({ id }) => id === member);
  const words = isMember ? removalWords(name + id) : deletionWords(name + id);
  find("h3", HTMLElement, removal).textContent = words.title;
  find("blockquote", HTMLElement, removal).textContent = message;
  find("p", HTMLElement, removal).textContent = words.note;
  find("[value=remove]", HTMLElement, removal).textContent = words.button;
  retract.checked = false;
  retract.required = !isMember;
  removal.returnValue = "";
  removal.onclose = () => {
    if (removal.returnValue !== "remove") return;
    const done = isMember && retract.checked ? `${words.done} ${DELETED_TOO}` : words.done;
    showProgress(`${words.doing}…`);
    space.remove(member, { retract: retract.checked }).then(
      () => showProgress(done),
      (error) => showFailure(`${words.doing} has failed`, error),
    );
  };
  removal.showModal();
}

/** @param {string} name */
function removalWords(name) {
  return {
    title: `Remove ${name}?`,
    note: "This also closes all open invites.",
    button: "Remove the member",
    doing: `Removing ${name}`,
    done: `${name} has been removed.`,
  };
}

/**
 * Of somebody who is out already, only the messages are left to remove.
 * @param {string} name
 */
function deletionWords(name) {
  return {
    title: `Delete the messages of ${name}?`,
    note: "This person is no longer a member.",
    button: "Delete the messages",
    doing: `Deleting the messages of ${name}`,
    done: `The messages of ${name} have been deleted.`,
  };
}

/**
 * A lost device acts for its member until another one removes it.
 * @param {SpaceHandle} space
 * @param {string[]} devices
 * @param {string[]} archives The server may be a device of the owner, and must stay.
 */
function offerSignOut(space, devices, archives) {
  const staying = devices.filter((device) => archives.includes(device));
  signOut.hidden = devices.length - staying.length < 2;
  signOut.onclick = () => {
    const question = "Sign out all your other devices? Each then needs a new link.";
    if (!confirm(question)) return;
    space.keepDevices(staying).then(
      () => showProgress("Your other devices are signed out."),
      (error) => showFailure("Signing out has failed", error),
    );
  };
}
