// The open invites of a closed space, and the form that makes one.

import { at, field, find, rows, set, text } from "./dom.js";
import * as form from "./form.js";
import { count, moment, short } from "./format.js";
import * as node from "./node.js";
import { change, isOutside, rights, SERVER_WAIT } from "./roster.js";

let selected = "";

/** The invite whose link is shown, and whether a roster has listed it yet. */
let shown = { key: "", wasListed: false };

/** @param {Space} [space] */
export function select(space) {
  selected = space?.id ?? "";
  form.reset("new-invite");
  showLink("", "");
}

/** @param {Roster} roster */
export function show(roster) {
  const may = rights(roster);
  at("invites-card").hidden = isOutside(roster);
  at("new-invite").hidden = !may.invite;
  at("invites-none").hidden = roster.invites.length > 0;
  at("invite-local").hidden = !(roster.server === node.me.node && node.isLocalOnly());
  rows(at("invites"), roster.invites, (invite) => invite.key, (row, invite) => {
    text(find(row, ".name"), `Invite ${short(invite.key)}`);
    text(find(row, ".standing"), describe(invite, roster.me));
    const button = find(row, "button");
    button.hidden = !may.closeInvite;
    button.onclick = () => close(invite.key);
    set(button, { "aria-label": `Close invite: ${short(invite.key)}` });
  });
  // The link of an invite that is closed or used up must not be passed on.
  if (isListed(shown.key)) shown.wasListed = true;
  else if (shown.wasListed) showLink("", "");
}

/** @param {string} key */
const isListed = (key) => at("invites").querySelector(`[data-key="${key}"]`) !== null;

/** @param {RosterInvite} invite @param {string | null} me */
function describe({ maker, uses, used, expires_ms: expires }, me) {
  let expiry = "never expires";
  if (expires !== null) expiry = `${expires < Date.now() ? "expired" : "expires"} ${moment(expires)}`;
  const by = maker === me ? "you" : short(maker);
  return `${count(used)} of ${count(uses)} used; ${expiry}; made by ${by}`;
}

/** @param {string} key @param {string} link Empty to show none. */
function showLink(key, link) {
  shown = { key, wasListed: isListed(key) };
  text(at("invite-link"), link);
  at("invite-made").hidden = !link;
}

async function make() {
  const space = selected;
  const uses = field("invite-uses").valueAsNumber;
  const body = { kind: "invite", uses, expires_in: field("invite-expiry").value || undefined };
  const { key, link } = await node.write("POST", `/v1/spaces/${space}/links`, body);
  // The link must not appear under the name of another space.
  if (space !== selected) return;
  showLink(key, link);
  at("invite-copy").focus();
  return `Made invite ${short(key)}.`;
}

/** @param {string} key */
function close(key) {
  // The button is gone once the invite is closed.
  at("invites-card").focus({ preventScroll: true });
  form.attempt(at("space-status"), SERVER_WAIT, async () => {
    await change(selected, { action: "close_invite", invite: key });
    return `Closed invite ${short(key)}.`;
  });
}

export function init() {
  form.onSubmit("new-invite", SERVER_WAIT, make);
}
