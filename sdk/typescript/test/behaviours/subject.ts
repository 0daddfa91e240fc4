// The behaviours are written once, and run against each SDK. A case calls a `Remote` object, which
// sends the call to a driver beside the SDK under test: `driver.ts` in Node.js and in a browser,
// and `sdk/tests/driver.py` in Python.

import type { TestContext } from "node:test";
import type { Osier } from "osier-client";

/**
 * What happens to a request that writes. `cut`: the node does its work, and the connection breaks
 * instead of the reply. `kill`: the node is killed at that moment. `kill_early`: it is killed as
 * the request arrives. A killed node comes back.
 */
export type Fault = "none" | "cut" | "kill" | "kill_early";

/** An SDK and its node. */
export interface Subject {
  /** Has `contents(entry)`, and `record(topic, failAt)`, which starts a replay. */
  readonly driver: Remote;
  /** A new client. It starts the node, if that is not running. */
  open(): Promise<Remote>;
  /** Stops the node, whose clients are closed. */
  stop(): Promise<void>;
  /** The faults of the next requests that write. */
  plan(faults: Fault[]): Promise<void>;
  /** How many of those have yet to happen. */
  faultsLeft(): Promise<number>;
  /** Another node, which the subject's node can reach. */
  owner(t: TestContext): Promise<Osier>;
}

/** Has the methods of the SDK's object, by their names in TypeScript. All return promises. */
// biome-ignore lint/suspicious/noExplicitAny: the object is in another process or language.
export type Remote = any;

export interface Command {
  id: number;
  /** The number of an object. 0 is the driver itself. */
  on: number;
  method: string;
  args: unknown[];
}

export interface Reply {
  id: number;
  value?: unknown;
  error?: { message: string; code: string; status: number | null };
}

/** Carries commands to a driver, which starts them in order and waits for none. */
export class Link {
  readonly driver: Remote = this.#remote({ $object: 0 });
  readonly #send: (commands: string) => void;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  readonly #unsent: Command[] = [];
  #lastId = 0;

  constructor(send: (commands: string) => void) {
    this.#send = send;
  }

  /** Takes a JSON array of replies. */
  receive(replies: string): void {
    const revive = (_: string, value: { $object?: number } | null): unknown => {
      return value?.$object ? this.#remote({ ...value, $object: value.$object }) : value;
    };
    for (const reply of JSON.parse(replies, revive) as Reply[]) {
      this.#waiting.get(reply.id)?.(reply);
      this.#waiting.delete(reply.id);
    }
  }

  /** Fails the calls of a driver that has ended. */
  end(message: string): void {
    for (const [id, settle] of this.#waiting) {
      settle({ id, error: { message, code: "driver", status: null } });
    }
  }

  #remote(fields: { $object: number }): Remote {
    return new Proxy(fields, {
      get: (_, name) => {
        if (name in fields || name === "then" || typeof name === "symbol") {
          return Reflect.get(fields, name);
        }
        return (...args: unknown[]) => this.#call(fields.$object, name, args);
      },
    });
  }

  #call(on: number, method: string, args: unknown[]): Promise<unknown> {
    this.#lastId += 1;
    const id = this.#lastId;
    // The calls of one turn travel together, so the driver makes them without a pause.
    if (this.#unsent.length === 0) {
      queueMicrotask(() => this.#send(JSON.stringify(this.#unsent.splice(0))));
    }
    this.#unsent.push({ id, on, method, args });
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ value, error }) => {
        if (error) reject(Object.assign(new Error(error.message), error));
        else resolve(value);
      });
    });
  }
}
