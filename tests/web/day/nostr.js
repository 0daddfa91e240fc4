// A Nostr client, which checks that an answer with the hint `finish` has every event that got an `OK`.

import assert from "node:assert/strict";
import { on, once } from "node:events";
import { finalizeEvent, generateSecretKey } from "nostr-tools/pure";
import WebSocket from "ws";
import { NEWS_MS } from "./oracle.js";

const ANSWER_MS = 30_000;

/** A whole day's notes. Pages would not do, because `finish` speaks only for the last of them. */
export const PAGE = 5000;

export class NostrClient {
  #key = generateSecretKey();
  /** @type {Map<string, number>} When each event was accepted. */
  accepted = new Map();
  finishes = 0;

  /**
   * A relay that is recovering may refuse the note.
   * @param {number} port
   */
  async post(port) {
    const now = Date.now();
    const draft = { kind: 1, tags: [], content: `${now}`, created_at: Math.floor(now / 1000) };
    const event = finalizeEvent(draft, this.#key);
    const [, , isAccepted] = (await exchange(port, ["EVENT", event], "OK")).at(-1);
    if (isAccepted) this.accepted.set(event.id, Date.now());
  }

  /**
   * @param {number} port
   * @param {number} newsMs How long another node's event may take to arrive.
   * @returns {Promise<{ isFinished: boolean, missing: string[] }>}
   */
  async read(port, newsMs = NEWS_MS) {
    const until = Date.now() - newsMs;
    const answers = await exchange(port, ["REQ", "day", { kinds: [1], limit: PAGE }], "EOSE");
    const hints = answers.at(-1)[2] ?? [];
    assert(!hints.includes("more"), "the day is too long for one page");
    const isFinished = hints.includes("finish");
    this.finishes += Number(isFinished);
    const ids = new Set(answers.filter(([type]) => type === "EVENT").map(([, , { id }]) => id));
    const due = [...this.accepted].filter(([, at]) => at <= until);
    return { isFinished, missing: due.map(([id]) => id).filter((id) => !ids.has(id)) };
  }
}

/**
 * @param {number} port
 * @param {unknown[]} request
 * @param {string} last The type of the last answer.
 * @returns {Promise<any[][]>}
 */
async function exchange(port, request, last) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`).on("error", () => {});
  const signal = AbortSignal.timeout(ANSWER_MS);
  const answers = [];
  try {
    await once(socket, "open", { signal });
    socket.send(JSON.stringify(request));
    for await (const [data] of on(socket, "message", { signal })) {
      answers.push(JSON.parse(data));
      if (answers.at(-1)[0] === last) break;
    }
    return answers;
  } finally {
    socket.terminate();
  }
}
