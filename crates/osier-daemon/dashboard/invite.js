// The Invite tab: a topic's ticket as text and as a QR code.

import { at, set, text } from "./dom.js";
import { attempt } from "./form.js";
import * as node from "./node.js";

let selected = "";

/** Fetches the ticket every time, because its addresses change. @param {Topic} topic */
export function load(topic) {
  selected = topic.id;
  at("ticket-box").hidden = true;
  at("ticket-qr").hidden = true;
  text(at("ticket-rights"), topic.writing === "open" ? "read and write" : "read");
  at("ticket-local").hidden = !node.me.addresses.every((it) => /^(127\.|\[::1\])/.test(it));
  return attempt(at("invite-panel"), "Waiting for this node to make the ticket…", async () => {
    const { ticket } = await node.read(`/v1/topics/${topic.id}/ticket`);
    /** @type {{spaces: Space[]}} */
    const { spaces } = await node.read("/v1/spaces");
    if (selected !== topic.id) return;
    const isSpace = spaces.some((it) => it.id === topic.id);
    at("ticket-space").hidden = !isSpace;
    at("ticket-help").hidden = isSpace;
    text(at("ticket"), ticket);
    at("ticket-box").hidden = false;
    // An <img> cannot send the token, so the image is fetched and embedded.
    const svg = await node.read(`/v1/topics/${topic.id}/ticket.svg`);
    if (selected !== topic.id) return;
    set(at("ticket-qr"), { src: `data:image/svg+xml,${encodeURIComponent(svg)}` });
    at("ticket-qr").hidden = false;
  });
}
