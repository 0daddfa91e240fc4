import type { Reply } from "../../wasm/osier_web.js";
import { sleep } from "../sleep.js";

/** Chunks that are ready go to a tab together, up to this many characters. The rest waits. */
const BATCH_LENGTH_MAX = 64 * 1024;

/** The body of one of the module's replies, as text. It reads at most one chunk ahead. */
export class Body {
  readonly status: number;
  readonly #reply: Reply;
  readonly #decoder = new TextDecoder();
  #next: Promise<Uint8Array | undefined> | undefined;
  #isClosed = false;

  constructor(reply: Reply) {
    this.status = reply.status;
    this.#reply = reply;
  }

  /** Reads to the end, and closes the body. */
  async all(): Promise<string> {
    let text = "";
    for (let chunk = await this.#peek(); chunk; chunk = await this.#peek()) {
      text += this.#take(chunk);
    }
    this.close();
    return text;
  }

  /** Waits for a chunk, and adds those that follow at once. Undefined at the end. */
  async batch(): Promise<string | undefined> {
    let chunk = await this.#peek();
    if (!chunk) return undefined;
    const pause = sleep(0).then(() => undefined);
    let text = "";
    while (chunk && text.length < BATCH_LENGTH_MAX) {
      text += this.#take(chunk);
      chunk = await Promise.race([this.#peek(), pause]);
    }
    return text;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#reply.cancel();
    // A waiting call still borrows the reply.
    const free = (): void => this.#reply.free();
    Promise.resolve(this.#next).then(free, free);
  }

  #peek(): Promise<Uint8Array | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    this.#next ??= this.#reply.next();
    return this.#next;
  }

  #take(chunk: Uint8Array): string {
    this.#next = undefined;
    return this.#decoder.decode(chunk, { stream: true });
  }
}
