// Knows which topics belong to which space.

import * as node from "./node.js";

/**
 * @typedef {object} Group
 * @property {Space} space
 * @property {Roster} [roster] Of a closed space. Only its topics and this node's standing are current.
 * @property {Set<string>} topics
 */

/** @type {Group[]} */
let groups = [];

/** Groups the spaces of a poll, for `apply`. @param {Space[]} spaces */
export const read = (spaces) => Promise.all(spaces.map(group));

/** @param {Space} space @returns {Promise<Group>} */
async function group(space) {
  // A space lists only what this node still gets. The roster also names what it has kept.
  const roster = space.closed ? await rosterOf(space) : undefined;
  const listed = [...space.topics, ...(roster?.topics ?? [])];
  return { space, roster, topics: new Set(listed.map((topic) => topic.id)) };
}

/** @param {Space} space @returns {Promise<Roster | undefined>} */
async function rosterOf(space) {
  const known = byId(space.id);
  // A roster can be large. The version changes with its topics, and the text with a removal or halt.
  const isCurrent = known?.space.version === space.version && known.space.details === space.details;
  if (isCurrent && known.roster) return known.roster;
  try {
    return await node.read(`/v1/spaces/${space.id}/roster`);
  } catch (error) {
    // The node has no roster yet, or has just left the space.
    if (error instanceof node.ApiError && [400, 404].includes(error.status)) return undefined;
    throw error;
  }
}

/** @param {Group[]} next */
export function apply(next) {
  groups = next;
}

export const all = () => groups;

/** A space has the id of its control topic. @param {string} [id] */
export const byId = (id) => groups.find(({ space }) => space.id === id);

/** The first space that lists a topic, or whose control topic it is. @param {string} id */
export const ofTopic = (id) => byId(id) ?? groups.find(({ topics }) => topics.has(id));

/**
 * Also holds for a topic that was removed from its space, which no list names any more.
 * @param {Topic} topic
 */
export const isClosed = (topic) => topic.closed === true;

/** Only the roster says who reads and writes a closed topic. @param {string} id */
export const inRoster = (id) => ofTopic(id)?.roster?.topics.find((topic) => topic.id === id);
