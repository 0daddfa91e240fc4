// The view of one space: its state and, if it is closed, its live roster.

import { ask } from "./confirm.js";
import { at, badge, facts, find, prose, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, plural, short } from "./format.js";
import * as members from "./members.js";
import * as node from "./node.js";
import * as recovery from "./recovery.js";
import { change, hasTrouble, lossNotice, rights, SERVER_WAIT } from "./roster.js";
import * as invites from "./space-invites.js";

const ROSTER_WAIT = "Waiting for this node to send the members…";

const DECISIONS = {
  take: {
    verb: "Take",
    done: "Took",
    effect:
      "All readers of the topic get them. They could have been written after this device lost " +
      "write access, for example by a thief.",
  },
  dismiss: {
    verb: "Dismiss",
    done: "Dismissed",
    effect: "They stay aside, and can still be taken.",
  },
};

/** @type {Space | undefined} */
let space;
let stream = new AbortController();

/** Drops all that was shown of the previous space. @param {Space} [next] */
export function select(next) {
  space = next;
  at("space").hidden = !next;
  at("roster").hidden = true;
  at("space-trouble").hidden = true;
  at("space-loss").hidden = true;
  at("space-text").hidden = false;
  at("space-facts").replaceChildren();
  text(at("roster-note"), next?.closed ? ROSTER_WAIT : "");
  form.report(at("space-status"));
  invites.select(next);
  recovery.select(next);
}

/** @param {Space} current The selected space, as the latest poll describes it. */
export function show(current) {
  document.title = `${current.name}: ${current.badge.text} - Osier`;
  text(at("space-name"), current.name);
  badge(at("space-badge"), current.badge);
  prose(at("space-text"), current.details);
  at("space-open").hidden = current.closed;
  at("space-closed").hidden = !current.closed;
  set(at("space-control"), { href: `#topic=${current.id}` });
  text(at("space-control"), current.closed ? "How the roster syncs" : "Ticket, access and sync");
}

/** @param {() => void} onChange Called for each roster that arrives. */
export function connect(onChange) {
  if (!space?.closed) return;
  const { id } = space;
  stream = new AbortController();
  let drawn = "";
  node.roster(id, stream.signal, {
    update(roster) {
      text(at("roster-note"), "");
      // A window that polls gets the same roster again and again.
      const json = JSON.stringify(roster);
      if (json === drawn) return;
      drawn = json;
      draw(id, roster);
      onChange();
    },
    lost: (problem) =>
      text(at("roster-note"), `The members may have changed: ${problem}. Trying again…`),
  });
}

export const disconnect = () => stream.abort();

/** @param {string} id @param {Roster} roster */
function draw(id, roster) {
  at("roster").hidden = false;
  at("space-trouble").hidden = !hasTrouble(roster);
  // The space's own text is then the same sentence.
  at("space-text").hidden = hasTrouble(roster);
  prose(at("space-trouble"), roster.details);
  const loss = lossNotice(Math.max(0, ...roster.topics.map((topic) => topic.lost_before ?? 0)));
  at("space-loss").hidden = !loss;
  text(at("space-loss"), loss);
  showLines(at("lost-changes"), roster.lost.map((it) => it.text));
  showLines(at("suspended-card"), roster.suspended.map((it) => it.text));
  showLines(at("outdated-card"), roster.outdated);
  showSetAside(id, roster);
  /** @param {string} archive */
  const name = (archive) => (archive === node.me.node ? "this node" : short(archive));
  const me = roster.members.find((member) => member.id === roster.me);
  facts(at("space-facts"), {
    "your role": roster.membership === "device" && me ? me.role : "none",
    members: count(roster.members.length),
    server: name(roster.server),
    archives: roster.archives.map(name).join(", "),
  });
  members.show(id, roster);
  invites.show(roster);
  recovery.show(roster);
}

/** @param {HTMLElement} card @param {string[]} lines */
function showLines(card, lines) {
  card.hidden = lines.length === 0;
  rows(find(card, "ul"), [...new Set(lines)], (line) => line, text);
}

/** @param {string} id @param {Roster} roster */
function showSetAside(id, roster) {
  at("set-aside-card").hidden = roster.set_aside.length === 0;
  const may = rights(roster);
  rows(at("set-aside"), roster.set_aside, (it) => `${it.topic}/${it.device}`, (row, it) => {
    const topic = roster.topics.find((listed) => listed.id === it.topic);
    const what = `${plural(it.entries, "entry", "entries")} in ${topic?.name ?? short(it.topic)}`;
    const whose = `device ${short(it.device)} of member ${short(it.member)}`;
    text(find(row, ".name"), what);
    text(find(row, ".standing"), `${whose}; ${it.dismissed ? "dismissed" : "undecided"}`);
    for (const decision of /** @type {const} */ (["take", "dismiss"])) {
      const button = find(row, `.${decision}`);
      button.hidden = !may.settle(topic) || (decision === "dismiss" && it.dismissed);
      button.onclick = () => askToSettle(id, it, what, decision);
      set(button, { "aria-label": `${button.textContent}: ${what}, by ${short(it.device)}` });
    }
  });
}

/**
 * The server refuses if the number that the dialog shows is no longer right.
 * @param {string} id @param {SetAside} setAside
 * @param {string} what @param {keyof typeof DECISIONS} decision
 */
function askToSettle(id, { topic, device, entries, erases }, what, decision) {
  const { verb, done, effect } = DECISIONS[decision];
  const warning = `That erases ${erases.length} of the entries of the member's other devices.`;
  ask({
    title: `${verb} ${what}?`,
    subject: device,
    effect: decision === "take" && erases.length > 0 ? `${effect} ${warning}` : effect,
    verb,
    waiting: SERVER_WAIT,
    focus: at("space"),
    async action() {
      await change(id, { action: `${decision}_set_aside`, topic, node: device, entries });
      form.report(at("space-status"), `${done} ${what}.`);
    },
  });
}

export function init() {
  invites.init();
  recovery.init();
}
