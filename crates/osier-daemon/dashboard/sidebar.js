// The lists of topics and spaces, the relay's figures, and the dialogs that add a topic.

import { announce, at, badge, dialog, facts, field, find, prose, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count } from "./format.js";
import * as node from "./node.js";

/** Badge kinds, the most urgent first. */
const ORDER = ["failed", "diverged", "degraded", "behind", "syncing", "floor", "offline", "synced"];

/** @param {Topic} a @param {Topic} b */
export const byUrgency = (a, b) =>
  ORDER.indexOf(a.status.badge.kind) - ORDER.indexOf(b.status.badge.kind);

/** A space's list is a topic of the same name and id. @type {Set<string>} */
let spaceIds = new Set();

/** @param {Topic[]} all Sorted by urgency. @param {string} [selected] */
export function topics(all, selected) {
  /** @type {Map<string, number>} */
  const uses = new Map();
  for (const { name } of all) uses.set(name, (uses.get(name) ?? 0) + 1);
  at("no-topics").hidden = all.length > 0;
  const complete = all.filter((it) => it.status.complete);
  text(at("topics-sum"), all.length ? `${complete.length} of ${all.length} complete` : "");
  /** @type {string[]} */
  const changes = [];
  rows(
    at("topics"),
    all,
    (it) => it.id,
    (row, topic, isNew) => {
      const { id, name, status } = topic;
      if (!isNew && find(row, ".badge").textContent !== status.badge.text) {
        changes.push(`${name}: ${status.badge.text}`);
      }
      const heading = status.complete ? "Complete" : "Not complete";
      set(row, { "data-part": topic === all[0] || topic === complete[0] ? heading : "" });
      const current = id === selected ? "page" : undefined;
      set(find(row, "a"), { href: `#topic=${id}`, "aria-current": current });
      set(find(row, ".name"), { title: name });
      const hasNamesake = (uses.get(name) ?? 0) > 1;
      const note = spaceIds.has(id) ? " (list of the space)" : hasNamesake && ` (${id.slice(0, 8)})`;
      text(find(row, ".name"), name + (note || ""));
      badge(find(row, ".badge"), status.badge);
      prose(find(row, ".brief"), status.brief);
      const bar = find(row, "progress");
      bar.hidden = !status.progress;
      set(bar, { max: status.progress?.expected, value: status.progress?.received });
    },
  );
  if (changes.length) announce(changes.join(". "));
}

/** Whether a topic is only the list of a space. @param {string} id */
export const isSpace = (id) => spaceIds.has(id);

/** @param {Space[]} all */
export function spaces(all) {
  spaceIds = new Set(all.map((it) => it.id));
  at("spaces").hidden = all.length === 0;
  rows(
    at("spaces-list"),
    all,
    (it) => it.id,
    (row, space) => {
      text(find(row, ".name"), space.name);
      badge(find(row, ".badge"), space.badge);
      prose(find(row, ".faint"), space.text);
    },
  );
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

/** @param {() => Promise<void>} reload Fetches the topics again. */
export function init(reload) {
  const bodies = {
    create: () => ({
      name: field("create-name").value.trim(),
      writing: field("create-writing").value,
    }),
    join: () => ({
      // Mail and chat programs wrap long tickets.
      ticket: field("join-ticket").value.replace(/\s/g, ""),
      // Without a role, a topic that is already here keeps its own.
      role: field("join-role").value || undefined,
    }),
  };
  for (const [verb, body] of Object.entries(bodies)) {
    at(`${verb}-open`).addEventListener("click", () => {
      form.reset(`${verb}-form`);
      dialog(verb).showModal();
    });
    form.onSubmit(`${verb}-form`, `Waiting for this node to ${verb} the topic…`, async () => {
      const { id } = await node.write("POST", "/v1/topics", body());
      await reload();
      dialog(verb).close();
      location.hash = `topic=${id}`;
    });
  }
  at("topics").addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    const links = [...at("topics").querySelectorAll("a")];
    links[links.findIndex((it) => it.matches(":focus")) + step]?.focus();
  });
}
