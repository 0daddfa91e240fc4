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
  timeline.subscribe(({ messages }) => {
    const parent = messages.filter((message) => message.hash === hash);
    list.replaceChildren(...parent.map((message) => createRow(conversation, message)));
  });
  find("#back", HTMLButtonElement).onclick = () => open(undefined);
  pane.hidden = false;
  signal.addEventListener("abort", () => {
    timeline.close();
    list.replaceChildren();
    pane.hidden = true;
  });
}
