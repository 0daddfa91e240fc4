// Joins by the page's link, once the person has agreed. Without a link, it opens the last closed space.

import { OsierError } from "osier-client";
import { find, showProblem, showStatus } from "./dom.js";

/** @import { Osier } from "osier-client" */

/** With these codes, the server is away. Joining again uses up no more of a link. */
const RETRIED = ["no_list", "sequencer_unreachable", "unanswered"];

/** The fragment that asks for a link, although the browser has a space. */
const PASTE = "paste";

/**
 * A space that the node has already opens at once, also offline.
 * @param {Osier} node
 */
export async function openSpace(node) {
  const fragment = location.hash.slice(1);
  const id = localStorage.getItem(keyOf(node, fragment));
  if (id) return node.space(id);

  const membership = await currentMembership(node);
  const { link, space } = await joinByChoice(node, fragment === PASTE ? "" : fragment);
  if (!(await space.status()).closed) {
    localStorage.setItem(keyOf(node, link), space.id);
    history.replaceState(null, "", `#${link}`);
    return space;
  }
  if (membership === space.id) {
    showProblem(
      "The link was not used: this browser is a member already. " +
        "To be somebody else here, clear this site's data, and open the link again.",
    );
  }
  // The link is a secret, so it must not stay in the address bar, from where people copy it.
  localStorage.setItem(keyOf(node, ""), space.id);
  history.replaceState(null, "", location.pathname);
  return space;
}

/**
 * Asks again after each link that fails.
 * @param {Osier} node
 * @param {string} offered
 */
async function joinByChoice(node, offered) {
  showStatus("unproven", "Nothing is joined until you say so.");
  for (let link = await askToJoin(node, offered); ; link = await askToJoin(node, "")) {
    try {
      return { link, space: await join(node, link) };
    } catch (error) {
      if (!(error instanceof OsierError)) throw error;
      // The message says whether the link has expired, is used up or was withdrawn.
      showStatus("failed", `Cannot join: ${error.message}`);
      history.replaceState(null, "", `#${PASTE}`);
    }
  }
}

/**
 * Mail scanners open links and run their scripts, so only a person's click may use one up.
 * @param {Osier} node
 * @param {string} offered The page's link. Without one, the person pastes it.
 */
async function askToJoin(node, offered) {
  const form = find("#join", HTMLFormElement);
  const pasted = find("input", HTMLInputElement, form);
  const chosen = () => pasted.value.trim().replace(/^.*#/, "");
  const explain = async () => {
    const link = chosen();
    // A ticket has no preview, and the join says what is wrong with anything else.
    const preview = await node.previewLink(link).catch(() => undefined);
    if (link !== chosen()) return;
    find("h3", HTMLElement, form).textContent =
      `Join ${preview ? `“${preview.name}”` : "this chat"}?`;
    find("#effect", HTMLElement).textContent = preview?.text ?? "";
  };
  pasted.value = offered;
  pasted.oninput = explain;
  find("label", HTMLElement, form).hidden = offered !== "";
  find("a", HTMLElement, form).hidden = location.hash === "";
  await explain();
  form.hidden = false;
  await new Promise((resolve) => {
    form.onsubmit = (event) => resolve(event.preventDefault());
  });
  const link = chosen();
  form.reset();
  form.hidden = true;
  showStatus("loading", "Joining.");
  return link;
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
      if (!(error instanceof OsierError && RETRIED.includes(error.code))) throw error;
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
