// Runs a user's action, and shows its progress, result or error next to the control.

import { announce, at, find, make, prose, text } from "./dom.js";
import { sentence } from "./format.js";
import { ApiError } from "./node.js";

/** @typedef {() => Promise<unknown>} Action A string result is shown as the confirmation. */

/**
 * @param {HTMLElement} area Contains a `.feedback` element.
 * @param {string} waiting Says what the action waits for.
 * @param {Action} action
 */
export async function attempt(area, waiting, action) {
  report(area, waiting);
  try {
    const result = await action();
    report(area, typeof result === "string" ? result : "");
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    report(area, "", `${sentence(error.message)} ${sentence(error.hint)}`);
  }
}

/** @param {HTMLElement} area */
export function report(area, status = "", error = "") {
  text(find(area, ".feedback [role=status]"), status);
  prose(find(area, ".feedback [role=alert]"), error);
}

/** @param {string} id @param {string} waiting @param {Action} action */
export function onSubmit(id, waiting, action) {
  const form = at(id);
  const button = find(form, "[type=submit]");
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    // `disabled` would also prevent a double submit, but it drops the focus.
    if (button.ariaDisabled) return;
    button.ariaDisabled = "true";
    attempt(form, waiting, action).finally(() => {
      button.ariaDisabled = null;
    });
  });
}

/** @param {string} id */
export function reset(id) {
  /** @type {HTMLFormElement} */ (at(id)).reset();
  report(at(id));
}

/** @param {Element} button */
async function copy(button) {
  const source = at(`${button.getAttribute("data-copy")}`);
  const note = find(button.parentNode ?? button, ".copied");
  try {
    await navigator.clipboard.writeText(source.textContent);
    text(note, "Copied.");
    setTimeout(() => text(note, ""), 4000);
  } catch {
    getSelection()?.selectAllChildren(source);
    text(note, "The browser refused to copy. The text is selected, so you can copy it yourself.");
  }
  announce(note.textContent);
}

export function init() {
  for (const feedback of document.querySelectorAll(".feedback")) {
    feedback.append(make("p", { role: "status" }), make("p", { role: "alert" }));
  }
  for (const button of document.querySelectorAll("[data-copy]")) {
    button.addEventListener("click", () => copy(button));
  }
  for (const button of document.querySelectorAll("dialog .cancel")) {
    button.addEventListener("click", () => button.closest("dialog")?.close());
  }
}
