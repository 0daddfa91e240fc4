// The view of one space: its state and, if it is closed, its live roster.

import { at, badge, facts, prose, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, short } from "./format.js";
import * as members from "./members.js";
import * as node from "./node.js";
import * as recovery from "./recovery.js";
import { hasTrouble } from "./roster.js";
import * as invites from "./space-invites.js";

const ROSTER_WAIT = "Waiting for this node to send the members…";

/** @type {Space | undefined} */
let space;
let stream = new AbortController();

/** Drops all that was shown of the previous space. @param {Space} [next] */
export function select(next) {
  space = next;
  at("space").hidden = !next;
  at("roster").hidden = true;
  at("space-trouble").hidden = true;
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
  prose(at("space-text"), current.text);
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
  node.roster(id, stream.signal, {
    update(roster) {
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
  text(at("roster-note"), "");
  at("roster").hidden = false;
  at("space-trouble").hidden = !hasTrouble(roster);
  // The space's own text is then the same sentence.
  at("space-text").hidden = hasTrouble(roster);
  prose(at("space-trouble"), roster.text);
  const lost = roster.lost.map((change) => change.text);
  at("lost-changes").hidden = lost.length === 0;
  rows(at("lost"), [...new Set(lost)], (line) => line, text);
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

export function init() {
  invites.init();
  recovery.init();
}
