// The Invite tab: a topic's ticket as text and as a QR code.

import { at, find, set, text } from "./dom.js";
import { attempt, report } from "./form.js";
import * as grouping from "./grouping.js";
import * as node from "./node.js";

let selected = "";

/** Fetches the ticket every time, because its addresses change. @param {Topic} topic */
export function load(topic) {
  selected = topic.id;
  at("ticket-box").hidden = true;
  at("ticket-qr").hidden = true;
  const space = grouping.ofTopic(topic.id)?.space;
  const isClosed = grouping.isClosed(topic);
  at("ticket-closed").hidden = !isClosed;
  at("ticket-open").hidden = isClosed;
  // The ticket of a closed topic admits nobody.
  if (isClosed) {
    at("ticket-closed-space").hidden = !space;
    set(find(at("ticket-closed-space"), "a"), { href: space && `#space=${space.id}` });
    return report(at("invite-panel"));
  }
  text(at("ticket-rights"), topic.writing === "open" ? "read and write" : "read");
  at("ticket-space").hidden = space?.id !== topic.id;
  at("ticket-local").hidden = !node.isLocalOnly();
  return attempt(at("invite-panel"), "Waiting for this node to make the ticket…", async () => {
    const { ticket } = await node.read(`/v1/topics/${topic.id}/ticket`);
    if (selected !== topic.id) return;
    text(at("ticket"), ticket);
    at("ticket-box").hidden = false;
    // An <img> cannot send the token, so the image is fetched and embedded.
    const svg = await node.read(`/v1/topics/${topic.id}/ticket.svg`);
    if (selected !== topic.id) return;
    set(at("ticket-qr"), { src: `data:image/svg+xml,${encodeURIComponent(svg)}` });
    at("ticket-qr").hidden = false;
  });
}
