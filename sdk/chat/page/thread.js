// Shows the message that an open thread replies to.

import { find } from "./dom.js";
import { createRow } from "./message.js";

/** @import { Conversation } from "./app.js" */

const pane = find("#thread", HTMLElement);
const list = find("ol", HTMLOListElement, pane);

/**
 * The message has a timeline of its own, which follows its edits and its retraction.
 * @param {Conversation} conversation
 * @param {string} hash
 */
export function showParent(conversation, hash) {
  const { topic, signal, open } = conversation;
  const timeline = topic.timeline({ around: hash, size: 1, values: true });
  timeline.subscribe(({ messages, status }) => {
    const parent = messages.find((message) => message.hash === hash);
    if (parent) list.replaceChildren(createRow(conversation, parent));
    else list.replaceChildren(...(status.loading ? [] : [createNote(status.proven)]));
  });
  find("#back", HTMLButtonElement).onclick = () => open(undefined);
  pane.hidden = false;
  signal.addEventListener("abort", () => {
    timeline.close();
    list.replaceChildren();
    pane.hidden = true;
  });
}

/**
 * A removed member's messages leave no placeholder.
 * @param {boolean} isProven
 */
function createNote(isProven) {
  const note = document.createElement("li");
  note.className = "absent";
  note.textContent = `The first message ${isProven ? "has been deleted" : "cannot be shown now"}.`;
  return note;
}
