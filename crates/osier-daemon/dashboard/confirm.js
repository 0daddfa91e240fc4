// The dialog that asks before a drastic action.

import { at, dialog, field, text } from "./dom.js";
import * as form from "./form.js";

/**
 * @typedef {object} Question
 * @property {string} title
 * @property {string} subject The whole id or name of what the action applies to.
 * @property {() => string} [about] Helps to recognise the subject. `refresh` asks it again.
 * @property {string} effect
 * @property {string} [option] The label of a checkbox, whose state `action` gets.
 * @property {string} verb The label of the button.
 * @property {string} waiting Says what the action waits for.
 * @property {(isChecked: boolean) => Promise<void>} action The dialog stays open and shows the error if this fails.
 * @property {HTMLElement} [focus] Gets the focus afterwards, if the action removes its own button.
 */

/** @type {Question} */
let pending;

/** @param {Question} question */
export function ask(question) {
  pending = question;
  form.reset("confirm-form");
  text(at("confirm-title"), question.title);
  text(at("confirm-subject"), question.subject);
  refresh();
  text(at("confirm-option-text"), question.option ?? "");
  at("confirm-option-field").hidden = !question.option;
  text(at("confirm-effect"), question.effect);
  text(at("confirm-submit"), question.verb);
  dialog("confirm").showModal();
}

/** Shows what is now known about the subject. */
export function refresh() {
  const about = pending?.about?.() ?? "";
  text(at("confirm-about"), about);
  at("confirm-about").hidden = !about;
}

export function init() {
  form.onSubmit("confirm-form", "", async () => {
    const question = pending;
    form.report(at("confirm-form"), question.waiting);
    await question.action(field("confirm-option").checked);
    // The dialog may have been cancelled, and opened for something else.
    if (question !== pending) return;
    dialog("confirm").close();
    question.focus?.focus({ preventScroll: true });
  });
}
