// One message, with its edit, its reactions and the way to its thread.

import { find, showProblem } from "./dom.js";
import { askToRemove } from "./members.js";
import { showAuthor } from "./names.js";
import { showText } from "./text.js";

/** @import { TimelineMessage, TopicHandle } from "osier-client" */
/** @import { Conversation } from "./app.js" */

const template = find("#message", HTMLTemplateElement);

/** A member can set any key, so only these are shown. */
const REACTIONS = ["👍", "❤️", "😂"];

const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: "full" });
const TIME = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });

/**
 * @param {Conversation} conversation
 * @param {TimelineMessage} message
 */
export function createRow(conversation, message) {
  const { topic, me } = conversation;
  const { hash, person, time_ms, removed, pending, undelivered, values = [] } = message;
  // Anybody can set the key `edit`, and only that of the message's writer counts.
  const edit = values.find((value) => value.key === "edit" && value.person === person);
  const text = edit?.text ?? message.text;
  const row = find("li", HTMLLIElement, document.importNode(template.content, true));
  row.id = hash;
  row.classList.toggle("own", person === me);
  row.classList.toggle("removed", text === null);
  showAuthor(row, person);
  // An author can state any time, also one that no calendar has.
  const date = new Date(time_ms);
  const isDate = !Number.isNaN(date.getTime());
  find(".day", HTMLElement, row).textContent = isDate ? DAY.format(date) : "Unknown date";
  find("time", HTMLElement, row).textContent = isDate ? TIME.format(date) : "";
  showText(find(".text", HTMLElement, row), text ?? whyAbsent(message));
  find(".edited", HTMLElement, row).hidden = !edit;
  const isUndelivered = undelivered || edit?.undelivered;
  find(".pending", HTMLElement, row).hidden = isUndelivered || !(pending || edit?.pending);
  find(".undelivered", HTMLElement, row).hidden = !isUndelivered;
  find(".actions", HTMLElement, row).hidden = removed !== null;
  showReactions(row, topic, message);
  showWaysToThread(row, conversation, message);

  const change = find(".edit", HTMLButtonElement, row);
  const retract = find(".retract", HTMLButtonElement, row);
  change.hidden = person !== me;
  change.onclick = () => {
    const edited = prompt("Edit the message", text ?? "")?.trim();
    // A mark works offline too, for a message that this browser does not store.
    if (edited && edited !== text) topic.set(message.mark, "edit", edited).catch(showProblem);
  };
  retract.onclick = () => {
    const question = "Retract this message for everybody? That cannot be undone.";
    if (confirm(question)) topic.retract(hash).catch(showProblem);
  };
  find(".expel", HTMLButtonElement, row).onclick = () => askToRemove(person, text ?? "");
  row.onclick = (event) => select(row, event);
  return row;
}

/**
 * A finger cannot hover, so a tap shows a message's author and buttons.
 * @param {HTMLElement} row
 * @param {MouseEvent} event
 */
function select(row, { target }) {
  if (target instanceof HTMLButtonElement || matchMedia("(hover: hover)").matches) return;
  const selected = document.querySelector(".selected");
  selected?.classList.remove("selected");
  row.classList.toggle("selected", selected !== row);
}

/**
 * @param {HTMLElement} row
 * @param {TopicHandle} topic
 * @param {TimelineMessage} message
 */
function showReactions(row, topic, { mark, reactions = [] }) {
  const shown = find(".reactions", HTMLElement, row);
  const offered = [];
  for (const emoji of REACTIONS) {
    const forms = reactions.filter(({ name }) => bare(name) === bare(emoji));
    const count = forms.reduce((sum, form) => sum + form.count, 0);
    const mine = forms.filter(({ own }) => own);
    const button = document.createElement("button");
    button.name = `reaction/${emoji}`;
    button.ariaPressed = String(mine.length > 0);
    button.onclick = () => {
      if (mine.length === 0) topic.set(mark, `reaction/${emoji}`, "").catch(showProblem);
      for (const { name } of mine) topic.set(mark, `reaction/${name}`, null).catch(showProblem);
    };
    button.textContent = count === 0 ? emoji : `${emoji} ${count}`;
    if (count === 0) offered.push(button);
    else shown.append(button);
  }
  find(".actions", HTMLElement, row).prepend(...offered);
}

/**
 * Other apps write an emoji with or without its variation selector.
 * @param {string} emoji
 */
function bare(emoji) {
  return emoji.replaceAll("\uFE0F", "");
}

/**
 * Threads have one level, so a reply leads to the thread that it is in.
 * @param {HTMLElement} row
 * @param {Conversation} conversation
 * @param {TimelineMessage} message
 */
function showWaysToThread(row, { thread, open }, { hash, reply_to, replies }) {
  const reply = find(".reply", HTMLButtonElement, row);
  const summary = find(".replies", HTMLButtonElement, row);
  reply.hidden = thread !== undefined;
  summary.hidden = thread !== undefined || !(reply_to || replies);
  const count = replies === 1 ? "1 reply" : `${replies} replies`;
  summary.textContent = reply_to ? "In a thread" : count;
  reply.onclick = summary.onclick = () => open(reply_to ?? hash);
}

/** @param {TimelineMessage} message */
function whyAbsent({ removed, unsaved_bytes }) {
  if (unsaved_bytes !== undefined) {
    return `This message (${Math.ceil(unsaved_bytes / 1000)} KB) appears when you are online.`;
  }
  return removed ? `This message was ${removed}.` : "This message is not text.";
}
