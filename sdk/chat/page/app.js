// Opens the node, shows the space, and switches between its channels.

import { Osier } from "osier-client";
import { showComposer } from "./composer.js";
import { find, showProblem, showStatus } from "./dom.js";
import { showHistory } from "./history.js";
import { openSpace } from "./join.js";
import { offerLinks } from "./links.js";
import { showMembers } from "./members.js";
import { showAuthor, showNames } from "./names.js";
import { showParent } from "./thread.js";
import { showTyping } from "./typing.js";
import { markRead, showBadges } from "./unread.js";

/** @import { NodeState, SpaceHandle, TopicHandle } from "osier-client" */

/**
 * A channel or one of its threads, while it is on the screen.
 * @typedef {object} Conversation
 * @property {TopicHandle} topic
 * @property {string | undefined} thread The hash of the message that it replies to.
 * @property {string} me
 * @property {AbortSignal} signal Fires when another takes its place.
 * @property {(thread: string | undefined) => void} open Shows a thread of this channel, or the channel.
 */

/** @type {Map<string, HTMLButtonElement>} */
const buttons = new Map();

/** @type {{ topic: TopicHandle, thread: string | undefined, leave: AbortController } | undefined} */
let current;

let drawBadges = () => {};

let hasFailed = false;

for (const line of ["#problem", "#progress"]) {
  find(line, HTMLElement).onclick = () => showProblem("");
}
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
  // Once there are channels, a timeline says what is known.
  if (buttons.size > 0 || hasFailed || !find("#join", HTMLElement).hidden) return;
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
  const isClosed = current !== undefined && !topics.some(({ id }) => id === current?.topic.id);
  if (isClosed) closeChannel();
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
  if (shown && !isClosed) openChannel(shown, me, current?.thread);
}

/**
 * @param {TopicHandle} topic
 * @param {string} me
 * @param {string} [thread]
 */
function openChannel(topic, me, thread) {
  for (const [id, button] of buttons) button.ariaCurrent = String(id === topic.id);
  drawBadges();
  buttons.get(topic.id)?.scrollIntoView({ block: "nearest", inline: "nearest" });
  find("#channel", HTMLElement).textContent = `# ${topic.name}`;
  const placeholder = thread ? `Reply in #${topic.name}` : `Message #${topic.name}`;
  find("#text", HTMLTextAreaElement).placeholder = placeholder;
  if (current?.topic.id === topic.id && current.thread === thread) return;
  current?.leave.abort();
  current = { topic, thread, leave: new AbortController() };
  sessionStorage.setItem("channel", topic.id);

  const { signal } = current.leave;
  /** @type {Conversation} */
  const conversation = { topic, thread, me, signal, open: (hash) => openChannel(topic, me, hash) };
  const timeline = topic.timeline({ newest: 50, values: true, ...(thread && { thread }) });
  signal.addEventListener("abort", () => timeline.close());
  showComposer(topic, thread, signal);
  showHistory(conversation, timeline);
  showTyping(topic, timeline, me, signal).catch(showProblem);
  // The reader of a thread has not seen the rest of the channel.
  if (thread) showParent(conversation, thread);
  else markRead(topic, timeline, signal);
}

/** No other channel takes its place, because the person may be in the middle of a sentence. */
function closeChannel() {
  current?.leave.abort();
  current = undefined;
  showStatus("unproven", "This channel is gone, or you can no longer read it.");
}
