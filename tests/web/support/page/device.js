// A member's app in a closed space. The same code runs in a page and in Node.js.

const WINDOW = 50;

/**
 * @typedef {object} Shown A message as a screen has it.
 * @property {string} hash
 * @property {string} mark
 * @property {string} author
 * @property {string | null} text
 * @property {boolean} pending
 * @property {number} edit The number of its author's latest edit, or 0.
 */

/**
 * @typedef {object} Screen
 * @property {import("../../../../sdk/typescript/src/api.js").TimelineStatus} status
 * @property {Shown[]} messages
 */

/**
 * @param {{ status: Screen["status"], messages: any[] }} window A timeline or a page, with values.
 * @returns {Screen}
 */
export function screenOf({ status, messages }) {
  const shown = messages.map(({ hash, mark, author, text, pending, values }) => {
    const edit = values?.find((value) => value.key === "edit" && value.author === author);
    return { hash, mark, author, text, pending, edit: Number(edit?.text ?? 0) };
  });
  return { status, messages: shown };
}

export class Device {
  /** @param {any} node The SDK's `Osier`. */
  constructor(node) {
    this.node = node;
  }

  /**
   * @param {string} link
   * @param {string} role
   */
  async join(link, role) {
    this.space = await this.node.joinSpace(link, { role, useRelay: true });
    return { id: this.node.id, member: this.space.me };
  }

  /** @param {string} channel */
  show(channel) {
    this.timeline?.close();
    this.timeline = this.space.topic(channel).timeline({ newest: WINDOW, values: true });
  }

  /** @returns {Screen} */
  screen() {
    return screenOf(this.timeline);
  }

  /**
   * @param {string} channel
   * @param {string} text
   * @returns {Promise<string>}
   */
  async publish(channel, text) {
    return (await this.space.topic(channel).publish(text)).hash;
  }

  /**
   * @param {string} channel
   * @param {string} mark
   * @param {number} number
   */
  async edit(channel, mark, number) {
    await this.space.topic(channel).set(mark, "edit", String(number));
  }

  /**
   * @param {string} channel
   * @param {string} hash
   */
  async retract(channel, hash) {
    await this.space.topic(channel).retract(hash);
  }

  /** @returns {Promise<{ membership: string, members: string[], halt: string | null }>} */
  async roster() {
    const { membership, members, halt } = await this.space.roster();
    return { membership, members: members.map((member) => member.id), halt: halt ?? null };
  }
}
