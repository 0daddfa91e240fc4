// Converts between the API's items and an app's text and bytes.

import type {
  Entry,
  Item,
  RawTimelineMessage,
  RawValue,
  Reaction,
  Removal,
  ValueTotals,
} from "./api.js";
import { invalidInput } from "./error.js";
import { wellFormed } from "./text.js";

/** What an app can publish. */
export type Content = string | Uint8Array;

export interface Payload {
  /** Null if the content is not UTF-8, or was removed. */
  text: string | null;
  /** Null if the content was removed. */
  bytes: Uint8Array | null;
}

/** `text` and `bytes` are those of the first item that has content. Only Nostr entries have more. */
export interface TopicMessage extends Payload {
  hash: string;
  /** The id of the node that wrote it. */
  author: string;
  /** In a closed space: the member whose device `author` is. */
  member?: string;
  /** Who has written it: its `member`, or else its `author`. Compare this field. */
  person: string;
  seq: number;
  /** The author's clock, in milliseconds since 1970. */
  time_ms: number;
  /** 0 for an app's data, and 1 for Nostr events. */
  kind: number;
  items: Item[];
  /** Why the message has no content, or null if it has. */
  removed: Removal | null;
  /** The hash of the message that it replies to, unless it has lost its content. */
  reply_to?: string;
}

export interface TimelineMessage extends TopicMessage {
  /** The place in the timeline. Marks sort as plain strings. */
  mark: string;
  /** Whether this node or another device of its member has written it. */
  own?: boolean;
  /** Whether it is dated ahead of this node's clock. Such messages sort last. */
  future: boolean;
  /** Whether this node wrote it, and no trusted archive is known to hold it yet. */
  pending: boolean;
  /** Present if it stays `pending`, because this node lost write access before an archive had it. */
  undelivered?: boolean;
  /** The size of its content, if a light node has saved only this placeholder. */
  unsaved_bytes?: number;
  /** If values were asked for: the newest 200 of its person, as many own ones, and 50 others. */
  values?: Value[];
  /** Present with `values`. */
  value_totals?: ValueTotals;
  /** With `values`, unless an archive is of release 0.3.0: its reactions, the commonest first. */
  reactions?: Reaction[];
  /** Likewise: how many replies it has that are not retracted. */
  replies?: number;
}

/** What one node has set for a subject and a key. */
export interface Value {
  /** The id of the node that has set it. */
  author: string;
  /** In a closed space: the member whose device `author` is. */
  member?: string;
  /** Who has written it: its `member`, or else its `author`. Compare this field. */
  person: string;
  key: string;
  /** Null if the content is not UTF-8. */
  text: string | null;
  bytes: Uint8Array;
  /** The hash of the entry that has set it. */
  hash: string;
  /** The author's clock, in milliseconds since 1970. */
  time_ms: number;
  /** Its place, which is the same on every node. Marks sort as plain strings. */
  mark: string;
  /** Whether this node wrote it, and no trusted archive is known to hold it yet. */
  pending: boolean;
  undelivered?: boolean;
}

/** An entry's text items, without binary items. Control and moderation records have none. */
export function texts(entry: Pick<Entry, "kind" | "items">): string[] {
  if (!isMessage(entry)) return [];
  return entry.items.flatMap((item) => ("text" in item ? [item.text] : []));
}

/** The bytes of an entry's items, whether they arrived as text or not. Only messages have any. */
export function contents(entry: Pick<Entry, "kind" | "items">): Uint8Array[] {
  if (!isMessage(entry)) return [];
  return entry.items.flatMap((item) => {
    const { bytes } = decode([item]);
    return bytes ? [bytes] : [];
  });
}

export function isMessage({ kind }: Pick<Entry, "kind">): boolean {
  return kind === PLAIN_KIND || kind === NOSTR_KIND;
}

export function topicMessage(entry: Entry): TopicMessage {
  const { hash, author, member, seq, time_ms, kind, items, reply_to } = entry;
  const payload = decode(items);
  const removed = payload.bytes ? null : removal(kind, items);
  const person = personOf(entry);
  const message = { hash, author, person, seq, time_ms, kind, items, removed, ...payload };
  return { ...message, ...(member && { member }), ...(reply_to && { reply_to }) };
}

export function timelineMessage({ values, ...raw }: RawTimelineMessage): TimelineMessage {
  const pending = raw.pending ?? false;
  const message = { ...raw, person: personOf(raw), pending, ...decode(raw.items) };
  return values ? { ...message, values: values.map(value) } : message;
}

export function value({ item, ...raw }: RawValue): Value {
  const { text, bytes } = decode([item]);
  return { ...raw, person: personOf(raw), text, bytes: bytes ?? new Uint8Array() };
}

function personOf({ author, member }: { author: string; member?: string }): string {
  return member ?? author;
}

export function encode(content: Content): Item {
  if (typeof content === "string") return { text: wellFormed(content) };
  const bytes = toBytes(content);
  let binary = "";
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return { base64: btoa(binary) };
}

export function decode(items: Item[]): Payload {
  for (const item of items) {
    if ("text" in item) return { text: item.text, bytes: new TextEncoder().encode(item.text) };
    if ("base64" in item) {
      const bytes = Uint8Array.from(atob(item.base64), (letter) => letter.charCodeAt(0));
      return { text: null, bytes };
    }
  }
  return { text: null, bytes: null };
}

/** JavaScript callers may also pass an ArrayBuffer or an array of bytes. */
function toBytes(content: unknown): Uint8Array {
  if (content instanceof ArrayBuffer) return new Uint8Array(content);
  if (ArrayBuffer.isView(content)) {
    return new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  }
  if (Array.isArray(content) && content.every(Number.isInteger)) return Uint8Array.from(content);
  const hint = "pass a string or a Uint8Array; JSON.stringify turns an object into a string";
  throw invalidInput(`cannot send a value of the type ${typeof content}`, hint);
}

function removal(kind: number, items: Item[]): Removal {
  for (const item of items) {
    if (!("gone" in item)) continue;
    // A retracted item is stored as `deleted`, and nothing else deletes an app's data.
    if (kind === PLAIN_KIND && item.gone.why === "deleted") return "retracted";
    return item.gone.why as Removal;
  }
  return "withheld";
}

const PLAIN_KIND = 0;
const NOSTR_KIND = 1;
