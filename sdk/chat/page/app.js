// Opens the node, shows the space, and switches between its channels.

import { Osier } from "osier-client";
import { find, showProblem, showStatus } from "./dom.js";
import { showHistory } from "./history.js";
import { openSpace } from "./join.js";
import { offerLinks } from "./links.js";
import { showMembers } from "./members.js";
import { showAuthor, showNames } from "./names.js";
import { showTyping } from "./typing.js";
import { markRead, showBadges } from "./unread.js";

/** @import { NodeState, SpaceHandle, TopicHandle } from "osier-client" */

const composer = find("#composer", HTMLFormElement);
const input = find("#text", HTMLTextAreaElement);

/** @type {Map<string, HTMLButtonElement>} */
const buttons = new Map();

/** @type {{ topic: TopicHandle, leave: AbortController } | undefined} */
let current;

let drawBadges = () => {};

let hasAskedToPersist = false;
let hasFailed = false;

addEventListener("hashchange", () => location.reload());
main().catch((error) => {
  hasFailed = true;
  showStatus("failed", error.message);
});

async function main() {
  const node = await Osier.open({ onState });
  const space = await openSpace(node);
  const { closed } = await space.status();
  // In an open space, each node is a member of its own.
  const me = closed ? space.me : node.id;
  showAuthor(find("#me", HTMLElement), me);
  find("#me", HTMLElement).hidden = false;
  if (closed) {
    showMembers(space).catch(showProblem);
    offerLinks(space);
  }

  find("#space", HTMLElement).textContent = space.name;
  drawBadges = showBadges(space, buttons);
  listChannels(space, me);
  for await (const event of space.follow()) {
    if (event.type === "state") listChannels(space, me);
  }
}

/** @param {NodeState} state */
function onState({ running, text }) {
  // Once a channel is open, its timeline says what is known.
  if (current || hasFailed) return;
  showStatus("loading", running ? "Asking an archive for the channels." : text);
}

/**
 * @param {SpaceHandle} space
 * @param {string} me
 */
function listChannels(space, me) {
  const topics = space.topics();
  const isListed = (/** @type {TopicHandle} */ { id, name }) =>
    buttons.get(id)?.textContent === name;
  const isSame = topics.length === buttons.size && topics.every(isListed);
  // The list is also empty for a member who has been removed.
  if (topics.length === 0) showStatus("unproven", "There is no channel that you can read.");
  if (isSame) return;
  if (buttons.size === 0) showNames(space, me).catch(showProblem);
  buttons.clear();
  for (const topic of topics) {
    const button = document.createElement("button");
    button.textContent = topic.name;
    button.onclick = () => openChannel(topic, me);
    buttons.set(topic.id, button);
  }
  find("#channels", HTMLElement).replaceChildren(...buttons.values());
  const shown = topics.find(({ id }) => id === sessionStorage.getItem("channel")) ?? topics[0];
  if (shown) openChannel(shown, me);
}

/**
 * @param {TopicHandle} topic
 * @param {string} me
 */
function openChannel(topic, me) {
  for (const [id, button] of buttons) button.ariaCurrent = String(id === topic.id);
  drawBadges();
  find("#channel", HTMLElement).textContent = `# ${topic.name}`;
  input.placeholder = `Message #${topic.name}`;
  if (current?.topic.id === topic.id) return;
  current?.leave.abort();
  current = { topic, leave: new AbortController() };
  sessionStorage.setItem("channel", topic.id);
  input.disabled = false;
  // On a phone, this would open the keyboard over the messages.
  if (matchMedia("(hover: hover)").matches) input.focus();

  const timeline = topic.timeline({ newest: 50, values: true });
  const { signal } = current.leave;
  signal.addEventListener("abort", () => timeline.close());
  showHistory(topic, timeline, me, signal);
  markRead(topic, timeline, signal);
  showTyping(topic, timeline, me, signal).catch(showProblem);
}

input.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  composer.requestSubmit();
});

composer.addEventListener("submit", async (event) => {
  event.preventDefault();
  const text = input.value.trim();
  if (!text || !current) return;
  input.value = "";
  showProblem("");
  const history = find("#history", HTMLElement);
  history.scrollTop = history.scrollHeight;
  try {
    // This resolves once the message is on this browser's disk, with or without a network.
    await current.topic.publish(text);
    askToPersist();
  } catch (error) {
    // The text returns to the box, and its author decides whether to send it again.
    input.value = `${text}\n${input.value}`.trim();
    showProblem(error);
  }
});

/** Some browsers put the question to the user, so it waits until there is something to lose. */
function askToPersist() {
  if (hasAskedToPersist) return;
  hasAskedToPersist = true;
  navigator.storage.persist?.().catch(showProblem);
}
