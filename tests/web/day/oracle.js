// Judges claims by what the test has written, and has seen on the archives. It knows nothing of the protocol.
//
// A window that is "proven" or "complete" has every message, edit and retraction in its range that an archive had a
// moment before. For an archive that it lists as away, that holds up to the time that it states.

/** @import { Screen, Shown } from "../support/page/device.js" */

/** A link that breaks without notice takes 15 s to be missed, and a change 5 s to be shown. */
export const NEWS_MS = 20_000;

/**
 * @typedef {object} Written
 * @property {string} channel
 * @property {string} author
 * @property {string} text
 * @property {number} at When the call began.
 * @property {number} edits The highest number that an edit was given.
 * @property {boolean} isRetracted
 * @property {boolean} isConfirmed Whether its author's screen has shown it as not pending.
 */

/**
 * @typedef {object} Held When an archive was first seen with a message, and with each change of it.
 * @property {string} mark
 * @property {number} at
 * @property {number} retractedAt
 * @property {Map<number, number>} editedAt
 */

export class Oracle {
  /** @type {Map<string, Written>} By hash. */
  written = new Map();
  /** @type {Map<string, Map<string, Held>>} By archive and hash. A rollback does not release an archive. */
  held = new Map();
  /** @type {Map<string, number>} For a removed device, from when on all other nodes knew. */
  removed = new Map();
  claims = { proven: 0, complete: 0 };

  /**
   * @param {string} hash
   * @param {Pick<Written, "channel" | "author" | "text" | "at">} message
   */
  wrote(hash, message) {
    this.written.set(hash, { ...message, edits: 0, isRetracted: false, isConfirmed: false });
  }

  /**
   * @param {string} archive
   * @param {Shown[]} messages
   * @param {number} now A time by which the archive had them.
   */
  sawOnArchive(archive, messages, now) {
    const held = this.held.get(archive) ?? new Map();
    this.held.set(archive, held);
    for (const { hash, mark, text, edit } of messages) {
      const known = held.get(hash) ?? { mark, at: now, retractedAt: Infinity, editedAt: new Map() };
      held.set(hash, known);
      if (text === null) known.retractedAt = Math.min(known.retractedAt, now);
      if (!known.editedAt.has(edit)) known.editedAt.set(edit, now);
    }
  }

  /**
   * @param {string} device
   * @param {string} channel
   * @param {Screen} screen
   * @param {number} now A time before the screen was read.
   * @returns {string[]} What is wrong with it.
   */
  judge(device, channel, screen, now) {
    const faults = screen.messages.flatMap((shown) => this.#judgeMessage(device, shown));
    const { proven, complete, text } = screen.status;
    if (!proven && !text) faults.push("it is not proven, and does not say why");
    this.claims.proven += Number(proven);
    this.claims.complete += Number(complete);
    if (proven || complete) faults.push(...this.#missing(channel, screen, now));
    return faults;
  }

  /**
   * @param {string} channel
   * @param {Shown[]} messages A whole history, after everything has settled.
   * @returns {string[]} The acknowledged writes that it lacks.
   */
  lostIn(channel, messages) {
    const shown = new Map(messages.map((message) => [message.hash, message]));
    const faults = [];
    for (const [hash, written] of this.written) {
      if (written.channel !== channel || !this.#mustStay(written)) continue;
      const message = shown.get(hash);
      if (!message) {
        faults.push(`"${written.text}" is lost`);
      } else if (this.removed.has(written.author)) {
        // Nothing has told the author that its last edit or retraction had arrived.
      } else if (written.isRetracted && message.text !== null) {
        faults.push(`the retraction of "${written.text}" is lost`);
      } else if (!written.isRetracted && message.edit !== written.edits) {
        faults.push(`edit ${written.edits} of "${written.text}" is lost`);
      }
    }
    return faults;
  }

  /** @param {Written} written */
  #mustStay(written) {
    return written.isConfirmed || !this.removed.has(written.author);
  }

  /**
   * @param {string} device
   * @param {Shown} shown
   * @returns {string[]}
   */
  #judgeMessage(device, shown) {
    const written = this.written.get(shown.hash);
    // A screen can be ahead of the call's result.
    if (!written) return [];
    if (device === written.author && !shown.pending) written.isConfirmed = true;
    if (written.at > (this.removed.get(device) ?? Infinity) && written.author !== device) {
      return [`a removed device has got "${written.text}"`];
    }
    if (shown.text !== written.text && !(shown.text === null && written.isRetracted)) {
      return [`"${written.text}" is shown as ${JSON.stringify(shown.text)}`];
    }
    return [];
  }

  /**
   * @param {string} channel
   * @param {Screen} screen
   * @param {number} now
   * @returns {string[]}
   */
  #missing(channel, { status, messages }, now) {
    const shown = new Map(messages.map((message) => [message.hash, message]));
    const first = status.has_older ? messages[0]?.mark : "";
    const faults = [];
    for (const [archive, held] of this.held) {
      const away = status.away.find(({ node }) => node === archive);
      const until = Math.min(now - NEWS_MS, away?.since ?? Infinity);
      for (const [hash, { mark, at, retractedAt, editedAt }] of held) {
        const written = this.written.get(hash);
        if (written?.channel !== channel || !this.#mustStay(written)) continue;
        if (at > until || mark < first) continue;
        const message = shown.get(hash);
        const claim = `it says "${status.text}", and lacks`;
        if (!message) {
          faults.push(`${claim} "${written.text}"`);
        } else if (message.text === null || this.removed.has(written.author)) {
          // A retraction takes the edits with it, and a removal may withdraw the last changes.
        } else if (retractedAt <= until) {
          faults.push(`${claim} the retraction of "${written.text}"`);
        } else if ([...editedAt].some(([edit, at]) => edit > message.edit && at <= until)) {
          faults.push(`${claim} an edit of "${written.text}"`);
        }
      }
    }
    return faults;
  }
}
