// What a member has written, by which an admin knows it. The roster itself has only ids.

import { describe, printable } from "./content.js";
import * as node from "./node.js";

/** A space can have a thousand topics, and each costs two requests. */
const TOPICS_MAX = 16;

const MESSAGES_PER_TOPIC = 200;
const LETTERS_MAX = 80;

/**
 * @typedef {object} Trace
 * @property {string} [name] Its value `name` of the subject `profile`, which anybody can choose.
 * @property {{text: string, topic: string, time: number}} [last] Its newest message that was found.
 */

/** @param {Roster} roster @returns {Promise<Map<string, Trace>>} By member. */
export async function find(roster) {
  /** @type {Map<string, Trace>} */
  const traces = new Map(roster.members.map(({ id }) => [id, {}]));
  const read = roster.topics.slice(0, TOPICS_MAX).map((topic) => collect(topic, traces));
  // This node does not read every topic that the roster lists.
  await Promise.allSettled(read);
  return traces;
}

/** @param {Named} topic @param {Map<string, Trace>} traces */
async function collect(topic, traces) {
  const path = `/v1/topics/${topic.id}`;
  const [{ values }, { messages }] = await Promise.all([
    node.read(`${path}/values?subject=profile`),
    node.read(`${path}/messages?limit=${MESSAGES_PER_TOPIC}`),
  ]);
  for (const { member, key, item } of values) {
    const trace = traces.get(member);
    if (trace && key === "name" && item.text) trace.name = shorten(printable(item.text));
  }
  for (const message of messages) {
    const trace = traces.get(message.member);
    const text = message.items[0] && describe(message, message.items[0]).body;
    if (!trace || !text || (trace.last && trace.last.time > message.time_ms)) continue;
    trace.last = { text: shorten(text), topic: topic.name, time: message.time_ms };
  }
}

/** @param {string} text */
function shorten(text) {
  const letters = [...text];
  return letters.length > LETTERS_MAX ? `${letters.slice(0, LETTERS_MAX).join("")}…` : text;
}
