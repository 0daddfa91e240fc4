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

/** Local time, with the date unless it is today. @param {number} ms */
export function moment(ms) {
  const date = new Date(ms);
  const today = date.toDateString() === new Date().toDateString();
  const dateStyle = today ? undefined : "medium";
  return date.toLocaleString("en-GB", { dateStyle, timeStyle: "medium" });
}

/** @param {number} ms */
export const duration = (ms) =>
  ms < 120000 ? `${Math.ceil(ms / 1000)} s` : `${Math.round(ms / 60000)} min`;

export const ROLES = { archive: "archive", peer: "member", replay: "recent history only" };
