// The text box. A draft belongs to its channel or thread, so that it is never sent to another. It survives a reload.

import { find, showProblem } from "./dom.js";

/** @import { TopicHandle } from "osier-client" */

const form = find("#composer", HTMLFormElement);
const input = find("#text", HTMLTextAreaElement);

/** @type {string | undefined} Whose draft is in the box. */
let shown;

let hasAskedToPersist = false;

input.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  form.requestSubmit();
});
form.addEventListener("submit", (event) => event.preventDefault());

/**
 * @param {TopicHandle} topic
 * @param {string | undefined} thread The hash of the message to reply to.
 * @param {AbortSignal} signal
 */
export function showComposer(topic, thread, signal) {
  const key = `draft ${topic.id} ${thread}`;
  shown = key;
  input.value = sessionStorage.getItem(key) ?? "";
  input.disabled = false;
  // On a phone, this would open the keyboard over the messages.
  if (matchMedia("(hover: hover)").matches) input.focus();
  form.addEventListener("submit", send, { signal });
  input.addEventListener("input", () => sessionStorage.setItem(key, input.value), { signal });
  signal.addEventListener("abort", () => {
    shown = undefined;
    input.value = "";
    input.disabled = true;
  });

  async function send() {
    const text = input.value.trim();
    if (!text) return;
    input.value = "";
    sessionStorage.removeItem(key);
    showProblem("");
    const history = find("#history", HTMLElement);
    history.scrollTop = history.scrollHeight;
    try {
      // This resolves once the message is on this browser's disk, with or without a network.
      await topic.publish(text, thread ? { replyTo: thread } : {});
      askToPersist();
    } catch (error) {
      // The text returns to its draft, and its author decides whether to send it again.
      const draft = `${text}\n${sessionStorage.getItem(key) ?? ""}`.trim();
      sessionStorage.setItem(key, draft);
      if (shown === key) input.value = draft;
      showProblem(error);
    }
  }
}

/** Some browsers put the question to the user, so it waits until there is something to lose. */
function askToPersist() {
  if (hasAskedToPersist) return;
  hasAskedToPersist = true;
  navigator.storage.persist?.().catch(showProblem);
}
