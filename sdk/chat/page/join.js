// Opens the space that the page's link names. Without a link, it opens the last closed space.

import { OsierError } from "osier-client";
import { showProblem, showStatus } from "./dom.js";

/** @import { Osier } from "osier-client" */

/** With these codes, the server is away. Joining again uses up no more of a link. */
const RETRIED = ["no_list", "sequencer_unreachable", "unanswered"];

/**
 * A space that the node has already opens at once, also offline.
 * @param {Osier} node
 */
export async function openSpace(node) {
  const link = location.hash.slice(1);
  const id = localStorage.getItem(keyOf(node, link));
  if (id) return node.space(id);
  if (!link) throw new Error("This page needs an invite, your recovery link or a ticket.");

  const membership = await currentMembership(node);
  const space = await join(node, link);
  if (!(await space.status()).closed) {
    localStorage.setItem(keyOf(node, link), space.id);
    return space;
  }
  if (membership === space.id) showProblem("The link was not used: this browser is a member.");
  // The link is a secret, so it must not stay in the address bar, from where people copy it.
  localStorage.setItem(keyOf(node, ""), space.id);
  history.replaceState(null, "", location.pathname);
  return space;
}

/**
 * @param {Osier} node
 * @param {string} link An invite, a device link, a recovery link, or an open space's ticket.
 */
async function join(node, link) {
  for (;;) {
    try {
      const space = await node.joinSpace(link);
      showProblem("");
      return space;
    } catch (error) {
      if (!(error instanceof OsierError)) throw error;
      // The message says whether the link has expired, is used up or was withdrawn.
      if (!RETRIED.includes(error.code)) throw new Error(`Cannot join: ${error.message}`);
      showStatus("unproven", "The server of this space cannot be reached. Trying again.");
      showProblem(error);
    }
  }
}

/**
 * The id of the last closed space, if this browser is still in it.
 * @param {Osier} node
 */
async function currentMembership(node) {
  const id = localStorage.getItem(keyOf(node, ""));
  const roster = id ? await (await node.space(id)).roster() : undefined;
  return roster?.membership === "device" ? id : undefined;
}

/**
 * A browser that has lost its store has a new node, which must join again.
 * @param {Osier} node
 * @param {string} link
 */
function keyOf(node, link) {
  return `${node.id} ${link}`;
}
