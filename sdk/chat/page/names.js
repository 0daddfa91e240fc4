// Members' names. Each member sets its own, as the value `name` of the subject `profile`.

import { find, shortId, showProblem } from "./dom.js";

/** @import { SpaceHandle, TopicHandle } from "osier-client" */

const NAME_CHARS_MAX = 32;

const GRAPHEMES = new Intl.Segmenter();

/** @type {Map<string, string>} */
const names = new Map();

/** @type {Set<string>} The names that several members have. */
const shared = new Set();

/**
 * A member without a name of its own is known by its id.
 * @param {string} id
 */
export function nameOf(id) {
  const name = names.get(id);
  if (name === undefined) return shortId(id);
  return shared.has(name) ? `${name} (${shortId(id)})` : name;
}

/**
 * @param {HTMLElement} element
 * @param {string} id
 */
export function showAuthor(element, id) {
  element.dataset.author = id;
  element.style.setProperty("--hue", String(Number.parseInt(id.slice(0, 4), 16) % 360));
  const [initial] = GRAPHEMES.segment(names.get(id) ?? "");
  find(".avatar", HTMLElement, element).textContent = initial?.segment ?? id.slice(0, 2);
  const label = find("b", HTMLElement, element);
  label.textContent = nameOf(id);
  // Anybody can take any name.
  label.title = shortId(id);
}

/**
 * All members must choose the same topic, also after channels were added or renamed.
 * @param {SpaceHandle} space
 */
async function topicWithProfiles(space) {
  const topics = space.topics();
  const key = `profiles ${space.id}`;
  const known = topics.find(({ id }) => id === localStorage.getItem(key));
  if (known) return known;
  const general = topics.filter(({ name }) => name === "general");
  for (const group of [general, topics]) {
    const counts = await Promise.all(group.map(countProfiles));
    const found = group[counts.indexOf(Math.max(1, ...counts))];
    if (!found) continue;
    localStorage.setItem(key, found.id);
    return found;
  }
  return general[0] ?? topics[0];
}

/** @param {TopicHandle} topic */
async function countProfiles(topic) {
  const view = topic.values("profile", { limit: 0 });
  try {
    return (await view.loaded()).totals.count;
  } finally {
    view.close();
  }
}

/**
 * @param {SpaceHandle} space
 * @param {string} me
 */
export async function showNames(space, me) {
  const topic = await topicWithProfiles(space);
  if (!topic) return;
  const question = find("#introduce", HTMLFormElement);
  topic.values("profile").subscribe(({ values, status }) => {
    names.clear();
    for (const value of values) {
      if (value.key !== "name" || !value.text) continue;
      names.set(value.person, [...value.text].slice(0, NAME_CHARS_MAX).join(""));
    }
    const taken = new Set();
    shared.clear();
    for (const name of names.values()) (taken.has(name) ? shared : taken).add(name);
    // Until the view is proven, the member may have a name from another device.
    if (names.has(me) || status.proven) question.hidden = names.has(me);
    for (const element of document.querySelectorAll("[data-author]")) {
      if (element instanceof HTMLElement) showAuthor(element, element.dataset.author ?? "");
    }
  });
  /** @param {string} name */
  const setName = (name) => topic.set("profile", "name", name.trim() || null).catch(showProblem);
  question.onsubmit = (event) => {
    event.preventDefault();
    void setName(find("input", HTMLInputElement, question).value);
  };
  const rename = find("#rename", HTMLButtonElement);
  rename.hidden = false;
  rename.onclick = () => {
    const name = prompt("Your name", names.get(me) ?? "");
    if (name !== null) void setName(name);
  };
}
