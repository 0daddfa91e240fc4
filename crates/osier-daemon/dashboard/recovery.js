// Asks a member to save its recovery link, for as long as this node holds it.

import { ask } from "./confirm.js";
import { at, text } from "./dom.js";
import * as form from "./form.js";
import * as node from "./node.js";

/** @type {Space | undefined} */
let space;

/** Counts checks, so that a slow response cannot overwrite a newer one. */
let checks = 0;

/** @param {Space} of */
const pathOf = (of) => `/v1/spaces/${of.id}/recovery-link`;

/** @param {Space} [next] */
export function select(next) {
  space = next;
  hide();
}

function hide() {
  checks += 1;
  at("recovery").hidden = true;
  form.reset("recovery");
  showLink("");
}

/** @param {string} link Empty to show none. */
function showLink(link) {
  text(at("recovery-link"), link);
  at("recovery-shown").hidden = !link;
  at("recovery-ask").hidden = link !== "";
}

/** @param {Roster} roster */
export async function show(roster) {
  if (!space || roster.membership !== "device") return hide();
  const turn = ++checks;
  // After any other error the reminder stays, and its button reports the error.
  const isAbsent = await node.read(pathOf(space)).then(() => false, (error) => error.status === 404);
  if (turn !== checks) return;
  if (isAbsent) hide();
  else at("recovery").hidden = false;
}

/** The link enters the page only on request, because others may see the screen. */
async function reveal() {
  const asked = space;
  if (!asked) return;
  const { link } = await node.read(pathOf(asked));
  if (asked !== space) return;
  showLink(link);
  at("recovery-copy").focus();
}

function askToErase() {
  const asked = space;
  if (!asked) return;
  ask({
    title: "Erase the recovery link here?",
    subject: asked.name,
    effect: "The copy that you have saved stays valid. Without one, the link is lost for good.",
    verb: "Erase",
    waiting: "Waiting for this node to erase the link…",
    focus: at("space"),
    async action() {
      await node.write("DELETE", pathOf(asked));
      if (asked === space) hide();
      form.report(at("space-status"), "This node no longer has the recovery link.");
    },
  });
}

export function init() {
  form.onSubmit("recovery", "Waiting for this node to send the link…", reveal);
  at("recovery-erase").addEventListener("click", askToErase);
}
