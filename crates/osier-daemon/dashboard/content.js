// Turns an entry's item into readable plain text. Any member can write any bytes here.

import { plural, short } from "./format.js";

export const KIND = { plain: 0, nostr: 1, control: 2, retraction: 3, value: 4, moderation: 86 };
export const RETRACTED = { label: "Retracted", body: "" };
const PREVIEW_BYTES = 16;

/** @type {Record<number, string>} */
const NOSTR_KINDS = {
  0: "profile",
  1: "note",
  3: "follow list",
  5: "deletion request",
  6: "repost",
  7: "reaction",
  9: "chat message",
  1111: "comment",
  1984: "report",
  10002: "relay list",
  30023: "article",
};
const NOSTR_ENCRYPTED = [4, 13, 1059];

/**
 * @typedef {object} Content
 * @property {string} body
 * @property {string} [label] What the item is, unless it is plain text.
 * @property {string} [raw] A Nostr event's JSON.
 * @property {number} [time] A Nostr event's own time, in milliseconds.
 */

/** @param {{kind: number}} entry @param {Item} item @returns {Content} */
export function describe(entry, item) {
  if (entry.kind === KIND.control) return { label: "Change of settings", body: "" };
  if (entry.kind === KIND.moderation) return { label: "Moderation record", body: "" };
  if (entry.kind === KIND.value) return { label: "Value, such as an edit", body: "" };
  if (entry.kind === KIND.retraction) return { label: "Retraction of a message", body: "" };
  // A retracted item is stored as `deleted`, and nothing else deletes a plain message.
  if (entry.kind === KIND.plain && item.gone?.why === "deleted") return RETRACTED;
  if (item.base64 !== undefined) return binary(atob(item.base64));
  if (item.text === undefined) {
    return { label: `No longer stored${item.gone ? `: ${item.gone.why}` : ""}`, body: "" };
  }
  if (item.text === "") return { label: "Empty message", body: "" };
  return (entry.kind === KIND.nostr && nostr(item.text)) || { body: printable(item.text) };
}

/** @param {string} bytes One character per byte. */
function binary(bytes) {
  const hex = [...bytes.slice(0, PREVIEW_BYTES)].map((byte) =>
    byte.charCodeAt(0).toString(16).padStart(2, "0"),
  );
  if (bytes.length > PREVIEW_BYTES) hex.push("…");
  return { label: `Binary data, ${plural(bytes.length, "byte")}`, body: hex.join(" ") };
}

/** @param {string} raw @returns {Content | null} */
function nostr(raw) {
  const { kind, pubkey, content, created_at: seconds } = parse(raw);
  if (!Number.isInteger(kind) || !Number.isInteger(seconds)) return null;
  if (typeof pubkey !== "string" || typeof content !== "string") return null;
  let name = NOSTR_KINDS[kind] ?? `event of kind ${kind}`;
  let body = content;
  if (NOSTR_ENCRYPTED.includes(kind)) [name, body] = ["encrypted message", ""];
  if (kind === 0 || kind === 6) {
    // Profiles and reposts carry JSON as their content.
    const inner = parse(content);
    body = [inner.name, inner.about, inner.content]
      .filter((it) => typeof it === "string")
      .join("\n");
  }
  const label = `Nostr ${name}, key ${short(pubkey)}`;
  return { label, body: printable(body), raw, time: seconds * 1000 };
}

/** @param {string} json */
function parse(json) {
  try {
    return JSON.parse(json) ?? {};
  } catch {
    return {};
  }
}

/** Makes control characters visible. @param {string} text */
export const printable = (text) => text.replace(/(?![\t\n\r])\p{Cc}/gu, "\ufffd");
