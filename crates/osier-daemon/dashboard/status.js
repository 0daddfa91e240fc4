// The selected topic's state: its summary, and the providers and activity in the Sync tab.

import { at, badge, facts, find, make, prose, rows, set, text } from "./dom.js";
import { count, duration, localTimes, moment, plural, ROLES, sentence, short } from "./format.js";
import * as grouping from "./grouping.js";
import { hasTrouble, lossNotice } from "./roster.js";

/** Lines kept in the activity list. */
const ACTIVITY_MAX = 60;

/** The size of missing older history is unknown, so its share of the bar is only a symbol. */
const OLDER_SHARE = 0.28;

/** @param {Provider} provider */
const isFailing = (provider) => ["failed", "degraded"].includes(provider.badge.kind);

/** @param {Topic} topic */
export function show(topic) {
  document.title = `${topic.name}: ${topic.status.badge.text} - Osier`;
  text(at("name"), topic.name);
  badge(at("badge"), topic.status.badge);
  // Members come and go, so only the nodes that keep history for others deserve a warning.
  const keepers = topic.providers.filter((it) => it.trusted && it.role !== "peer");
  const failing = keepers.filter(isFailing).length;
  at("badge-more").hidden = !(failing && topic.phase === "synced");
  badge(at("badge-more"), { kind: "degraded", text: `${plural(failing, "provider")} failing` });
  prose(at("verdict"), topic.status.details);
  const loss = lossNotice(topic.status.lost_before);
  // Only a synced topic says so in its own text.
  at("topic-loss").hidden = !loss || localTimes(topic.status.details).includes(loss);
  text(at("topic-loss"), loss);
  showSpace(topic);
  historyBar(topic.status);
  const forks = topic.forks.map((it) => `${short(it.author)} at entry ${count(it.seq)}`);
  if (topic.more_forks) forks.push(`${count(topic.more_forks)} more`);
  const { pending, undelivered, withheld_items: withheld } = topic.status;
  const owner = topic.owned ? "this node" : short(topic.owner);
  facts(at("facts"), {
    authors: count(topic.authors),
    // A closed topic has no owner.
    owner: grouping.isClosed(topic) ? "" : owner,
    "this node's role": ROLES[topic.role],
    "who can read": readers(topic),
    "who can write": writers(topic),
    "own messages that no archive has confirmed": pending ? count(pending) : "",
    "own messages that were not delivered": undelivered ? count(undelivered) : "",
    "items without their text": withheld ? count(withheld) : "",
    "bucket problems": topic.buckets.flatMap((bucket) => bucket.problem ?? []).join("; "),
    "declared complete": topic.declared_complete ? moment(topic.declared_complete) : "",
    "authors with conflicting entries": forks.join(", "),
  });
  facts(at("technical"), {
    "entries stored": count(topic.entries),
    "referenced but not stored": count(topic.holes),
    "completion rule": topic.rule,
    "topic id": topic.id,
    "history fingerprint": topic.state_hash,
  });
  providers(topic);
}

/** @param {Topic} topic */
function readers(topic) {
  const listed = grouping.inRoster(topic.id);
  if (!listed) return "";
  return listed.readers ? `private: ${plural(listed.readers.length, "member")}` : "all members";
}

/** @param {Topic} topic */
function writers(topic) {
  if (!grouping.isClosed(topic)) {
    return topic.writing === "open" ? "anyone with the ticket" : "owner and granted nodes";
  }
  const writing = grouping.inRoster(topic.id)?.writing;
  if (!writing) return "";
  return writing === "open" ? "members who read it" : "admins who read it";
}

/** @param {Topic} topic */
function showSpace(topic) {
  const group = grouping.ofTopic(topic.id);
  const trouble = group?.roster && hasTrouble(group.roster) ? group.roster.details : "";
  // A topic that this node no longer gets says so in its own text.
  at("topic-trouble").hidden = !trouble || topic.status.details.includes(trouble);
  prose(at("topic-trouble"), trouble);
  at("in-space").hidden = !group;
  if (!group) return;
  const { id, name, closed } = group.space;
  const relation = id === topic.id ? `Holds the ${closed ? "roster" : "list of topics"} of` : "In";
  text(find(at("in-space"), "span"), `${relation} the ${closed ? "closed space" : "space"}`);
  text(find(at("in-space"), "a"), name);
  set(find(at("in-space"), "a"), { href: `#space=${id}` });
}

/** @param {Topic["status"]} status */
function historyBar({ complete, progress, missing, lost_before, badge: { kind } }) {
  let [absent, present, label] = [1, 0, "not confirmed"];
  if (complete) {
    [absent, present, label] = [0, 1, lost_before ? "all that is left" : "whole history"];
  } else if (kind === "floor") {
    [absent, present, label] = [OLDER_SHARE, 1 - OLDER_SHARE, "recent part only"];
  } else if (progress) {
    [absent, present] = [0, progress.received / progress.expected];
    label = `${count(progress.received)} of ${count(progress.expected)} entries`;
  } else if (missing) {
    label = `at least ${count(missing)} missing`;
  }
  at("strip-dropped").style.width = `${absent * 100}%`;
  at("strip-fill").style.width = `${present * 100}%`;
  text(at("strip-mid"), label);
  set(at("strip"), {
    "data-kind": kind,
    role: progress ? "progressbar" : "img",
    "aria-label": progress ? "Entries received" : label,
    "aria-valuemax": progress?.expected,
    "aria-valuenow": progress?.received,
  });
}

/** @param {Topic} topic */
function providers(topic) {
  const sorted = topic.providers.toSorted(
    (a, b) =>
      Number(b.trusted) - Number(a.trusted) ||
      (a.rank ?? 0) - (b.rank ?? 0) ||
      a.node.localeCompare(b.node),
  );
  at("no-providers").hidden = sorted.length > 0;
  const awaited = topic.waiting.map(short).join(", ");
  text(at("waiting"), awaited && topic.phase !== "failed" ? `Waiting for ${awaited}.` : "");
  rows(
    at("providers"),
    sorted,
    (it) => it.node,
    (row, it) => {
      set(row, { "data-kind": it.badge.kind });
      set(find(row, "code"), { title: it.node });
      text(find(row, "code"), short(it.node));
      const standing = [ROLES[it.role], it.trusted ? "trusted" : "not trusted"];
      if (it.node === topic.owner) standing.push("owner");
      text(find(row, ".standing"), standing.join(", "));
      text(find(row, ".reach"), it.connected ? "connected" : "not connected");
      set(find(row, ".reach"), { "data-up": it.connected });
      find(row, ".reach").hidden = isFailing(it) && !it.connected;
      badge(find(row, ".badge"), it.badge);
      prose(find(row, ".why"), sentence(it.why));
      countdown(find(row, ".deadline"), it);
      const bar = find(row, "progress");
      bar.hidden = !(it.outcome === "streaming" && it.expected);
      set(bar, { max: it.expected ?? 1, value: it.received });
    },
  );
  tick();
}

/** @param {HTMLElement} element @param {Provider} provider */
function countdown(element, provider) {
  const left = provider.deadline_ms ?? provider.retry_ms;
  const attempt = isFailing(provider) ? "trying for another" : "times out in";
  set(element, {
    "data-label": provider.deadline_ms === null ? "trying again in" : attempt,
    "data-until": left ? performance.now() + left : undefined,
  });
  if (!left)
    text(element, provider.retry_ms === 0 && isFailing(provider) ? "trying again now" : "");
}

/** Advances the countdowns between refreshes. */
export function tick() {
  for (const element of document.querySelectorAll("[data-until]")) {
    const left = Math.max(1, Number(element.getAttribute("data-until")) - performance.now());
    text(element, `${element.getAttribute("data-label")} ${duration(left)}`);
  }
}

/** @param {StreamEvent} event */
export function logActivity(event) {
  if (!event.text || event.type === "progress") return;
  const line = make("span");
  prose(line, event.text);
  const list = at("activity");
  list.prepend(make("li", { "data-tone": event.tone }, make("time", {}, moment(Date.now())), line));
  list.children[ACTIVITY_MAX]?.remove();
}
