// Builds and patches the DOM. Text never becomes markup, and unchanged nodes are left alone, so a
// refresh keeps the focus and the selection.

import { localTimes } from "./format.js";

const SVG_TAGS = ["svg", "use", "path", "circle", "line", "text", "g", "title"];

/** @param {ParentNode} parent @param {string} selector */
export function find(parent, selector) {
  const element = parent.querySelector(selector);
  if (!element) throw new Error(`the page has no ${selector}`);
  return /** @type {HTMLElement} */ (element);
}

/** @param {string} id */
export const at = (id) => find(document, `#${id}`);

/** A form control. @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ (at(id));

/** @param {string} id */
export const dialog = (id) => /** @type {HTMLDialogElement} */ (at(id));

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {...(Node | string)} children
 */
export function make(tag, attributes = {}, ...children) {
  const element = SVG_TAGS.includes(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  set(element, attributes);
  element.append(...children);
  return element;
}

/**
 * Sets attributes, and removes those without a value.
 * @param {Element} element
 * @param {Record<string, string | number | boolean | undefined>} attributes
 */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined) element.removeAttribute(name);
    else if (element.getAttribute(name) !== `${value}`) element.setAttribute(name, `${value}`);
  }
}

/** @param {Element} element @param {string} value */
export function text(element, value) {
  if (element.textContent !== value) element.textContent = value;
}

/** Shows a sentence with its `commands` as code. @param {Element} element @param {string} value */
export function prose(element, value) {
  const parts = localTimes(value).split(/`([^`]+)`/);
  if (element.textContent === parts.join("")) return;
  element.replaceChildren(...parts.map((part, n) => (n % 2 ? make("code", {}, part) : part)));
}

/** @param {HTMLElement} element @param {Badge} value */
export function badge(element, value) {
  if (element.dataset.kind === value.kind && element.textContent === value.text) return;
  element.dataset.kind = value.kind;
  const icon = make("use", { href: `#i-${value.kind}` });
  element.replaceChildren(make("svg", { class: "icon", "aria-hidden": "true" }, icon), value.text);
}

/**
 * Gives `list` one row per item. New rows are copies of the template that `data-row` names.
 * @template T
 * @param {HTMLElement} list
 * @param {T[]} items
 * @param {(item: T) => string} key
 * @param {(row: HTMLElement, item: T, isNew: boolean) => void} update
 */
export function rows(list, items, key, update) {
  const template = /** @type {HTMLTemplateElement} */ (at(`${list.dataset.row}`));
  const old = new Map([...list.children].map((row) => [row.getAttribute("data-key"), row]));
  const wanted = items.map((item) => {
    const known = old.get(key(item));
    const row = /** @type {HTMLElement} */ (known ?? find(template.content, "*").cloneNode(true));
    old.delete(key(item));
    set(row, { "data-key": key(item) });
    update(row, item, !known);
    return row;
  });
  for (const row of old.values()) row.remove();
  const focused = document.activeElement;
  wanted.forEach((row, index) => {
    if (list.children[index] !== row) list.insertBefore(row, list.children[index] ?? null);
  });
  // Moving a row drops its focus.
  if (focused instanceof HTMLElement && list.contains(focused)) {
    focused.focus({ preventScroll: true });
  }
}

/**
 * Fills a description list, skipping empty values.
 * @param {HTMLElement} list
 * @param {Record<string, string>} values
 */
export function facts(list, values) {
  const pairs = Object.entries(values).filter(([, value]) => value);
  rows(list, pairs, ([name]) => name, (row, [name, value]) => {
    text(find(row, "dt"), name);
    text(find(row, "dd"), value);
  });
}

/** Tells screen readers about a change. @param {string} message */
export const announce = (message) => at("say").replaceChildren(message);
