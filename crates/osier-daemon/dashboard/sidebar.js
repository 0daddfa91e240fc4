// The lists of topics and spaces, the relay's figures, and the dialogs that add a topic.

import { announce, at, badge, dialog, facts, field, find, prose, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, plural, short } from "./format.js";
import * as grouping from "./grouping.js";
import * as node from "./node.js";

/** Badge kinds, the most urgent first. */
const ORDER = ["failed", "diverged", "degraded", "behind", "syncing", "floor", "offline", "synced"];

/** @param {Badge} value */
const urgency = (value) => ORDER.indexOf(value.kind);

/** @param {Topic} a @param {Topic} b */
export const byUrgency = (a, b) => urgency(a.status.badge) - urgency(b.status.badge);

/**
 * Lists the topics that are in no space, and then each space with its topics.
 * @param {Topic[]} all Sorted by urgency.
 * @param {string} [selected] A topic or a space.
 */
export function show(all, selected) {
  // The row of a space stands for its control topic.
  const ordinary = all.filter((topic) => !grouping.byId(topic.id));
  const groups = grouping.all().toSorted((a, b) => urgency(a.space.badge) - urgency(b.space.badge));
  const spaces = groups.map((group) => group.space);
  at("no-topics").hidden = all.length > 0;
  at("spaces").hidden = groups.length === 0;
  text(at("topics-sum"), summary(ordinary, spaces));
  const loose = ordinary.filter((topic) => !grouping.ofTopic(topic.id));
  const changes = topics(at("topics"), loose, selected);
  rows(at("spaces-list"), groups, (group) => group.space.id, (row, group) => {
    const { id, name, closed, ...state } = group.space;
    const link = find(row, "a");
    set(link, { href: `#space=${id}`, "aria-current": id === selected ? "page" : undefined });
    label(link, { id, name }, spaces);
    badge(find(link, ".badge"), state.badge);
    prose(find(link, ".brief"), `${closed ? "Closed" : "Open"} space. ${state.details}`);
    set(find(row, "ul"), { "aria-label": `Topics of ${name}` });
    const listed = ordinary.filter((topic) => group.topics.has(topic.id));
    changes.push(...topics(find(row, "ul"), listed, selected));
  });
  // Several spaces may list one topic.
  if (changes.length) announce([...new Set(changes)].join(". "));
}

/** @param {Topic[]} ordinary @param {Space[]} spaces */
function summary(ordinary, spaces) {
  const complete = ordinary.filter((topic) => topic.status.complete).length;
  if (ordinary.length === 0) return "";
  const sum = `${complete} of ${ordinary.length} complete`;
  // A space that is not complete may have topics that this node does not know yet.
  const unsure = spaces.filter((space) => !space.complete).length;
  return unsure && complete === ordinary.length ? `${sum}, ${plural(unsure, "space")} not` : sum;
}

/**
 * Fills a list, and returns the changes of state to announce.
 * @param {HTMLElement} list @param {Topic[]} listed @param {string} [selected]
 */
function topics(list, listed, selected) {
  const firstComplete = listed.find((topic) => topic.status.complete);
  /** @type {string[]} */
  const changes = [];
  rows(list, listed, (topic) => topic.id, (row, topic, isNew) => {
    const { id, name, status } = topic;
    if (!isNew && find(row, ".badge").textContent !== status.badge.text) {
      changes.push(`${name}: ${status.badge.text}`);
    }
    const heading = status.complete ? "Complete" : "Not complete";
    set(row, { "data-part": topic === listed[0] || topic === firstComplete ? heading : "" });
    const current = id === selected ? "page" : undefined;
    set(find(row, "a"), { href: `#topic=${id}`, "aria-current": current });
    label(row, topic, listed);
    set(find(row, ".name"), { "data-mark": grouping.inRoster(id)?.readers ? "private" : undefined });
    badge(find(row, ".badge"), status.badge);
    prose(find(row, ".brief"), status.brief);
    const bar = find(row, "progress");
    bar.hidden = !status.progress;
    set(bar, { max: status.progress?.expected, value: status.progress?.received });
  });
  return changes;
}

/**
 * Shows a name, with the start of the id if a neighbour has the same name.
 * @param {HTMLElement} row @param {Named} named @param {Named[]} neighbours
 */
function label(row, { id, name }, neighbours) {
  const hasNamesake = neighbours.some((other) => other.name === name && other.id !== id);
  set(find(row, ".name"), { title: name });
  text(find(row, ".name"), hasNamesake ? `${name} (${short(id)})` : name);
}

/** The previous sample, for rates. @type {{time: number, figures: Relay} | undefined} */
let previous;

/** @param {Relay | null} figures */
export function relay(figures) {
  at("relay").hidden = !figures;
  if (!figures) return;
  const time = performance.now();
  /** @param {number | null} value */
  const total = (value) => (value === null ? "" : count(value));
  /** @param {"events_in_total" | "events_out_total"} name */
  const rate = (name) => {
    if (figures[name] === null) return "";
    if (!previous) return "-";
    const added = figures[name] - (previous.figures[name] ?? 0);
    return `${((added * 1000) / (time - previous.time)).toFixed(1)}/s`;
  };
  const reasons = new Map();
  for (const it of figures.refused)
    reasons.set(it.reason, (reasons.get(it.reason) ?? 0) + it.total);
  const refusals = [...reasons].sort((a, b) => b[1] - a[1]);
  facts(at("relay-facts"), {
    address: figures.url,
    connections: total(figures.connections),
    subscriptions: total(figures.subscriptions),
    "events in": rate("events_in_total"),
    "events out": rate("events_out_total"),
    refused: total(figures.refused_total),
    ...Object.fromEntries(refusals.map(([reason, n]) => [`- ${reason}`, count(n)])),
  });
  previous = { time, figures };
}

function create() {
  const body = { name: field("create-name").value.trim(), writing: field("create-writing").value };
  return node.write("POST", "/v1/topics", body);
}

async function join() {
  const body = {
    // Mail and chat programs wrap long tickets.
    ticket: field("join-ticket").value.replace(/\s/g, ""),
    // Without a role, a topic that is already here keeps its own.
    role: field("join-role").value || undefined,
  };
  try {
    return await node.write("POST", "/v1/topics", body);
  } catch (error) {
    // Only the node can tell a space's ticket or link from a topic's.
    if (!(error instanceof node.ApiError && error.route === "/v1/spaces")) throw error;
    form.report(at("join-form"), "Waiting for this node to join the space…");
    return node.write("POST", "/v1/spaces", body);
  }
}

/** @param {() => Promise<void>} reload Fetches the topics again. */
export function init(reload) {
  for (const [verb, add] of Object.entries({ create, join })) {
    at(`${verb}-open`).addEventListener("click", () => {
      form.reset(`${verb}-form`);
      dialog(verb).showModal();
    });
    form.onSubmit(`${verb}-form`, `Waiting for this node to ${verb} the topic…`, async () => {
      const { id } = await add();
      await reload();
      dialog(verb).close();
      // A link is a secret, and may still be valid.
      form.reset(`${verb}-form`);
      location.hash = `${grouping.byId(id) ? "space" : "topic"}=${id}`;
    });
  }
  at("lists").addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    const links = [...at("lists").querySelectorAll("a")];
    links[links.findIndex((it) => it.matches(":focus")) + step]?.focus();
  });
}
