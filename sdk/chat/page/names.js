// Members' names. Each member sets its own, as the value `name` of the subject `profile`.

import { find, shortId, showProblem } from "./dom.js";

/** @import { TopicHandle } from "osier-client" */

const NAME_CHARS_MAX = 32;

/** @type {Map<string, string>} */
const names = new Map();

/**
 * The member who has written a message or a value. Its `author` is only one of the member's devices.
 * @param {{ author: string, member?: string }} written An open space has no `member`.
 */
export function memberOf({ author, member }) {
  return member ?? author;
}

/**
 * A member without a name is known by its id.
 * @param {string} id
 */
export function nameOf(id) {
  return names.get(id) ?? shortId(id);
}

/**
 * @param {HTMLElement} element
 * @param {string} id
 */
export function showAuthor(element, id) {
  element.dataset.author = id;
  element.style.setProperty("--hue", String(Number.parseInt(id.slice(0, 4), 16) % 360));
  find(".avatar", HTMLElement, element).textContent = id.slice(0, 2);
  const label = find("b", HTMLElement, element);
  label.textContent = nameOf(id);
  // Anybody can take any name.
  label.title = shortId(id);
}

/**
 * @param {TopicHandle} topic The topic that holds the space's profiles.
 * @param {string} me
 */
export function showNames(topic, me) {
  topic.values("profile").subscribe(({ values }) => {
    names.clear();
    for (const value of values) {
      if (value.key !== "name" || !value.text) continue;
      names.set(memberOf(value), [...value.text].slice(0, NAME_CHARS_MAX).join(""));
    }
    for (const element of document.querySelectorAll("[data-author]")) {
      if (element instanceof HTMLElement) showAuthor(element, element.dataset.author ?? "");
    }
  });
  const rename = find("#rename", HTMLButtonElement);
  rename.hidden = false;
  rename.onclick = () => {
    const name = prompt("Your name", names.get(me) ?? "");
    if (name !== null) topic.set("profile", "name", name.trim() || null).catch(showProblem);
  };
}
