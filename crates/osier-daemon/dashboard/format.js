// Formats ids, numbers and times. Sentences about a topic's state come from the node.

/** @param {string} id */
export const short = (id) => id.slice(0, 8);

/** @param {number} number */
export const count = (number) => number.toLocaleString("en");

/** @param {number} number @param {string} one */
export const plural = (number, one, many = `${one}s`) =>
  `${count(number)} ${number === 1 ? one : many}`;

/** Capitalises a clause and ends it with a full stop. @param {string} text */
export const sentence = (text) =>
  text.charAt(0).toUpperCase() + text.slice(1) + (/(^|[.?!])$/.test(text) ? "" : ".");

const TIME = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DATE_TIME = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** Local time, with the date unless it is today. @param {number} ms */
export function moment(ms) {
  const date = new Date(ms);
  // Authors choose their own timestamps, which may be out of range.
  if (Number.isNaN(date.getTime())) return "invalid time";
  return (date.toDateString() === new Date().toDateString() ? TIME : DATE_TIME).format(date);
}

/** Converts the UTC times in one of the node's sentences. @param {string} text */
export const localTimes = (text) =>
  text.replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => moment(Date.parse(time)));

/** @param {number} ms */
export const duration = (ms) =>
  ms < 120000 ? `${Math.ceil(ms / 1000)} s` : `${Math.round(ms / 60000)} min`;

export const ROLES = { archive: "archive", peer: "peer", replay: "recent history only" };
