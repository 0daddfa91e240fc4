// Shows the secret links of a closed space: invites, device links and the recovery link.

import { find, showProblem } from "./dom.js";

/** @import { SpaceHandle } from "osier-client" */

const dialog = find("#link", HTMLDialogElement);
const address = find("input", HTMLInputElement, dialog);
const saved = find("#saved", HTMLButtonElement);

/** Tells `saveRecoveryLink` that the person has not saved the link, so that the node keeps it. */
const NOT_SAVED = new Error("the recovery link was not saved");

address.onfocus = () => address.select();

/** @param {SpaceHandle} space */
export function offerLinks(space) {
  onClick("#invite", async () => {
    const link = await space.invite({ uses: 1, expiresIn: "7d" });
    await show("Invite", "Send this link privately. It admits one person, within a week.", link);
  });
  onClick("#add-device", async () => {
    const advice = "Open this link on your other device. It works once, within ten minutes.";
    await show("Link another device", advice, await space.deviceLink());
  });
  onClick("#recovery", async () => {
    const title = "Recovery link";
    const advice =
      "This link brings you back if you lose all your devices. Whoever has it can act as you. " +
      "Keep it outside this browser, which erases it once you have saved it.";
    const hasLink = await space.saveRecoveryLink(async (link) => {
      if (!(await show(title, advice, link, { asksToSave: true }))) throw NOT_SAVED;
    });
    if (!hasLink) await show(title, "Only your first device has this link, until you save it.");
  });
}

/**
 * @param {string} selector
 * @param {() => Promise<void>} action
 */
function onClick(selector, action) {
  const button = find(selector, HTMLButtonElement);
  let isBusy = false;
  button.onclick = async () => {
    // A double click must not make a second link, which nobody would see.
    if (isBusy) return;
    isBusy = true;
    showProblem("");
    await action().catch((error) => error === NOT_SAVED || showProblem(error));
    isBusy = false;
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
  address.hidden = !link;
  address.value = link ? `${location.origin}${location.pathname}#${link}` : "";
  saved.hidden = !asksToSave;
  dialog.returnValue = "";
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
  address.value = "";
  return dialog.returnValue === saved.value;
}
