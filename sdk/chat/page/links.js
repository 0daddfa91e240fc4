// Shows the secret links of a closed space: invites, device links and the recovery link.

import { find, showFailure, showProblem, showProgress } from "./dom.js";

/** @import { SpaceHandle } from "osier-client" */

const dialog = find("#link", HTMLDialogElement);
const address = find("input", HTMLInputElement, dialog);
const copy = find("#copy", HTMLButtonElement);
const saved = find("#saved", HTMLButtonElement);

/** Tells `saveRecoveryLink` that the person has not saved the link, so that the node keeps it. */
const NOT_SAVED = new Error("the recovery link was not saved");

address.onfocus = () => address.select();

// Saving erases the recovery link, so the person must have taken it first.
address.oncopy = () => {
  saved.disabled = false;
};

copy.onclick = async () => {
  try {
    await navigator.clipboard.writeText(address.value);
    copy.textContent = "Copied";
    saved.disabled = false;
  } catch {
    // A browser may deny the page its clipboard, but not the person.
    address.focus();
    copy.textContent = "Copy it by hand";
  }
};

/** @param {SpaceHandle} space */
export function offerLinks(space) {
  onClick("#invite", async () => {
    const link = await space.invite({ uses: 1, expiresIn: "7d" });
    const advice = "Send this link privately. It admits one person, within a week.";
    await show("Invite", advice, asAddress(link));
  });
  onClick("#add-device", async () => {
    const advice = "Open this link on your other device. It works once, within ten minutes.";
    await show("Link another device", advice, asAddress(await space.deviceLink()));
  });
  onClick("#recovery", async () => {
    const title = "Recovery link";
    const advice =
      "If you lose all your devices, paste this on the chat's first page. Whoever has it can act " +
      "as you. Keep it outside this browser, which erases it once you have saved it.";
    const hasLink = await space.saveRecoveryLink(async (link) => {
      // It stays valid, so it is no address: that would end up in a browser's history.
      if (!(await show(title, advice, link, { asksToSave: true }))) throw NOT_SAVED;
    });
    if (hasLink) showProgress("Your recovery link is now erased from this browser.");
    else await show(title, whereRecoveryLinkIs());
  });
}

function whereRecoveryLinkIs() {
  const absent =
    "This browser does not have your recovery link. Only your first device gets it, and erases " +
    "it once you have saved it.";
  if (document.body.dataset.role !== "owner") return absent;
  return `${absent} That device is the server, where “osier space recovery-link” prints the link.`;
}

/** @param {string} link */
function asAddress(link) {
  return `${location.origin}${location.pathname}#${link}`;
}

/**
 * @param {string} selector
 * @param {() => Promise<void>} action
 */
function onClick(selector, action) {
  const button = find(selector, HTMLButtonElement);
  button.onclick = async () => {
    // A double click must not make a second link, which nobody would see.
    if (button.ariaBusy === "true") return;
    button.ariaBusy = "true";
    showProblem("");
    await action().catch((error) => error === NOT_SAVED || showFailure("No link was made", error));
    button.ariaBusy = "false";
  };
}

/**
 * @param {string} title
 * @param {string} advice
 * @param {string} [link]
 * @returns {Promise<boolean>} Once the dialog has closed: whether the person has saved the link.
 */
async function show(title, advice, link, { asksToSave = false } = {}) {
  if (dialog.open) throw new Error("Another link is open. Close it, and try again.");
  find("h3", HTMLElement, dialog).textContent = title;
  find("p", HTMLElement, dialog).textContent = advice;
  address.hidden = copy.hidden = !link;
  address.value = link ?? "";
  copy.textContent = "Copy";
  saved.hidden = !asksToSave;
  saved.disabled = true;
  dialog.returnValue = "";
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
  address.value = "";
  return dialog.returnValue === saved.value;
}
