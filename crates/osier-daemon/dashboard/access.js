// The Access tab: this node's trust list and the owner's grants.

import { at, dialog, field, find, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { ROLES, sentence, short } from "./format.js";
import * as grouping from "./grouping.js";
import * as node from "./node.js";

const SOURCES = { owner: "the owner", grant: "granted by the owner", own: "set on this node" };

/** @type {Topic} */
let topic;

/** The path that the confirmation dialog deletes. */
let removal = "";

/** Counts loads, so that a slow response cannot overwrite a newer one. */
let loads = 0;

/** @param {Topic} next */
export function show(next) {
  if (next.id !== topic?.id) {
    form.reset("trust-form");
    at("trusted").replaceChildren();
    at("trusted-wait").hidden = false;
    at("trust-scope-field").hidden = !next.owned;
    field("trust-scope").value = next.owned ? "grants" : "trust";
  }
  topic = next;
  at("own-writing").hidden = grouping.isClosed(topic);
  at("trust-closed").hidden = !grouping.isClosed(topic);
  rows(at("known-nodes"), topic.providers, (it) => it.node, (row, it) => {
    set(row, { value: it.node });
  });
}

export async function load() {
  const [id, turn] = [topic.id, ++loads];
  /** @type {{trust: Trusted[]}} */
  const { trust } = await node.read(`/v1/topics/${id}/trust`);
  if (id !== topic.id || turn !== loads) return;
  at("trusted-wait").hidden = true;
  rows(at("trusted"), trust, (it) => it.node, fill);
}

/** @param {HTMLElement} row @param {Trusted} it */
function fill(row, it) {
  const isMe = it.node === node.me.node;
  text(find(row, ".name"), isMe ? "this node" : short(it.node));
  set(find(row, ".name"), { title: it.node });
  const standing = it.role ? `${ROLES[it.role]}, priority ${it.rank}` : "not trusted";
  const isListed = grouping.isClosed(topic) && it.source !== "own";
  const source = isListed ? "named by the space" : SOURCES[it.source];
  text(find(row, ".standing"), sentence(`${standing}; ${source}`));
  const isOurGrant = topic.owned && it.source === "grant";
  /** @param {string} selector @param {boolean} offered @param {() => void} action */
  const button = (selector, offered, action) => {
    const element = find(row, selector);
    element.hidden = isMe || !offered;
    element.onclick = action;
    set(element, { "aria-label": `${element.textContent}: ${short(it.node)}` });
  };
  button(".edit", true, () => edit(it, isOurGrant ? "grants" : "trust"));
  button(".distrust", it.trusted && !isOurGrant, () => confirmRemoval(it, "trust"));
  // A local entry hides a grant from this list, so the owner can revoke on every row.
  button(".revoke", topic.owned, () => confirmRemoval(it, "grants"));
}

/** @param {Trusted} it @param {"trust" | "grants"} scope */
function edit(it, scope) {
  form.reset("trust-form");
  field("trust-node").value = it.node;
  field("trust-scope").value = scope;
  field("trust-role").value = it.role ?? (it.node === topic.owner ? "archive" : "peer");
  if (it.rank !== null) field("trust-rank").value = `${it.rank}`;
  field("trust-role").focus();
}

/** @param {Trusted} it @param {"trust" | "grants"} scope */
function confirmRemoval(it, scope) {
  removal = `/v1/topics/${topic.id}/${scope}/${it.node}`;
  const revokes = scope === "grants";
  const verb = revokes ? "Revoke" : "Stop trusting";
  form.reset("remove-form");
  text(at("remove-title"), `${verb} ${short(it.node)}?`);
  text(at("remove-submit"), verb);
  text(at("remove-who"), revokes ? "Members" : "This node");
  at("remove-writer").hidden = !(revokes && topic.writing === "granted");
  dialog("remove").showModal();
}

export function init() {
  const waiting = "Waiting for this node to save the change…";
  form.onSubmit("trust-form", waiting, async () => {
    const [id, scope] = [field("trust-node").value.trim(), field("trust-scope").value];
    const body = { role: field("trust-role").value, rank: field("trust-rank").valueAsNumber };
    await node.write("PUT", `/v1/topics/${topic.id}/${scope}/${encodeURIComponent(id)}`, body);
    if (field("trust-node").value.trim() === id) field("trust-node").value = "";
    await load();
    return scope === "grants" ? `Granted to ${short(id)}.` : `This node now trusts ${short(id)}.`;
  });
  form.onSubmit("remove-form", waiting, async () => {
    await node.write("DELETE", removal + (field("remove-all").checked ? "?after=none" : ""));
    await load();
    dialog("remove").close();
    form.report(at("trust-form"), removal.includes("/grants/") ? "Revoked." : "No longer trusted.");
    // The button that opened the dialog is gone.
    at("access-panel").focus();
  });
}
