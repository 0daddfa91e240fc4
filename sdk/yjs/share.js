// Keeps a Yjs document in a topic. It works in Node.js and in a browser.

import * as Y from "yjs";

/**
 * Each update is one message. Until `complete` resolves, an empty document may only be unloaded.
 * @param {import("osier-client").TopicHandle} topic
 * @param {Y.Doc} doc
 * @param {import("osier-client").ReplayOptions & { onError: (error: unknown) => void }} options
 */
export function share(topic, doc, { onStatus, onError }) {
  /** @param {import("osier-client").ReplayMessage} message */
  function apply({ bytes }) {
    try {
      Y.applyUpdate(doc, bytes, topic);
    } catch (error) {
      // Any member can write anything, and one bad message must not end the replay.
      onError(error);
    }
  }

  /**
   * @param {Uint8Array} update
   * @param {unknown} origin
   */
  function send(update, origin) {
    if (origin !== topic) topic.publish(update).catch(onError);
  }

  const replay = topic.replay(apply, { onStatus });
  doc.on("update", send);
  return {
    complete: replay.complete,
    close() {
      doc.off("update", send);
      replay.close();
    },
  };
}
