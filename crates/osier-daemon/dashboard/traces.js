// What a member has written, by which an admin knows it. The roster itself has only ids.

import { describe, printable } from "./content.js";
import * as node from "./node.js";

/** A space can have a thousand topics, and the rest of the page needs connections too. */
const REQUESTS_MAX = 2;

export const MESSAGES_PER_TOPIC = 200;
const LETTERS_MAX = 80;

/**
 * @typedef {object} Trace
 * @property {string} [name] Its value `name` of the subject `profile`, which anybody can choose.
 * @property {{text: string, topic: string, time: number}} [last] Its newest message that was found.
 */

/**
 * @typedef {object} Search
 * @property {Map<string, Trace>} traces By member.
 * @property {number} total The topics of the space.
 * @property {number} done The topics that have been tried.
 * @property {number} unsure Those of them that could not be read, or are not proven.
 */

/**
 * Looks in all topics of a space.
 * @param {Roster} roster @param {AbortSignal} signal
 * @param {(search: Search) => void} onProgress Called at once, and after each topic.
 */
export async function find({ members, topics }, signal, onProgress) {
  const traces = new Map(members.map(({ id }) => [id, {}]));
  const search = { traces, total: topics.length, done: 0, unsure: 0 };
  const queue = topics.values();
  async function work() {
    for (const topic of queue) {
      // This node does not read every topic that the roster lists.
      const isProven = await collect(topic, traces).catch(() => false);
      if (signal.aborted) return;
      search.done += 1;
      if (!isProven) search.unsure += 1;
      onProgress(search);
    }
  }
  onProgress(search);
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work));
}

/**
 * Returns whether what it has read is proven.
 * @param {Named} topic @param {Map<string, Trace>} traces
 */
async function collect(topic, traces) {
  const path = `/v1/topics/${topic.id}`;
  const profiles = await node.read(`${path}/values?subject=profile`);
  for (const { member, key, item } of profiles.values) {
    const trace = traces.get(member);
    if (trace && key === "name" && item.text) trace.name = shorten(printable(item.text));
  }
  const { messages, status } = await node.read(`${path}/messages?limit=${MESSAGES_PER_TOPIC}`);
  for (const message of messages) {
    const trace = traces.get(message.member);
    const text = message.items[0] && describe(message, message.items[0]).body;
    if (!trace || !text || (trace.last && trace.last.time > message.time_ms)) continue;
    trace.last = { text: shorten(text), topic: topic.name, time: message.time_ms };
  }
  return profiles.status.proven && status.proven;
}

/** @param {string} text */
function shorten(text) {
  const letters = [...text];
  return letters.length > LETTERS_MAX ? `${letters.slice(0, LETTERS_MAX).join("")}…` : text;
}
