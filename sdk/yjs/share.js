// Keeps a Yjs document in a topic. It works in Node.js and in a browser.

import * as Y from "yjs";

/**
 * Each update is one message. Until `complete` resolves, an empty document may only be unloaded.
 * An update whose write has failed goes to `onError`, and is published again after the next write.
 * @param {import("osier-client").TopicHandle} topic
 * @param {Y.Doc} doc
 * @param {import("osier-client").ReplayOptions & { onError: (error: unknown) => void }} options
 */
export function share(topic, doc, { onStatus, onError }) {
  /**
   * Nobody can apply this member's later updates without these.
   * @type {Uint8Array[]}
   */
  const failed = [];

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
    if (origin !== topic) publish(update);
  }

  /** @param {Uint8Array} update */
  function publish(update) {
    topic.publish(update).then(publishFailed, (error) => {
      failed.push(update);
      onError(error);
    });
  }

  /** Yjs takes updates in any order, and ignores one that was written after all. */
  function publishFailed() {
    // Merged, they could be too large for one message.
    for (const update of failed.splice(0)) publish(update);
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
