// Gives the tests a node, a channel and its timeline as `app`, and records what happens to them.

import { exitBeforeTermination } from "../osier/dist/browser/exit.js";
import { Osier, OsierError } from "../osier/dist/browser.js";

/** @type {Map<number, () => void>} The SDK counts its seconds with these. */
const intervals = new Map();

const app = {
  Osier,
  /** The error code of each state, or "running" or "starting". */
  states: [],
  stateText: "",
  /** The workers that have not been terminated. */
  workers: new Set(),
  /** Whether the timeline was proven, at each of its changes and lifecycle events. */
  history: [],

  /** @param {object} options */
  async open(options = {}) {
    const onState = ({ running, error, text }) => {
      app.stateText = text;
      // Whether a step is slow depends on the machine.
      if (text.startsWith("Still ")) return;
      app.states.push(running ? "running" : (error?.code ?? "starting"));
    };
    app.node = await Osier.open({ onState, ...options });
    return app.node.id;
  },

  /** @param {string} ticket */
  async join(ticket) {
    app.channel = (await app.node.joinSpace(ticket)).topic("general");
    app.timeline = app.channel.timeline({ newest: 1000 });
    app.timeline.subscribe(({ status }) => app.history.push(status.proven));
  },

  /**
   * Says how a call has ended, in a form that reaches the test.
   * @param {Promise<unknown>} call
   * @returns {Promise<{ code: string, message?: string }>}
   */
  async outcome(call) {
    try {
      await call;
      return { code: "ok" };
    } catch (error) {
      if (!(error instanceof OsierError)) throw error;
      return { code: error.code, message: error.message };
    }
  },

  freezeAndResume() {
    document.dispatchEvent(new Event("freeze"));
    document.dispatchEvent(new Event("resume"));
  },

  /** Ends the worker behind the SDK's back, as a browser that is short of memory does. */
  killWorker() {
    for (const worker of app.workers) {
      exitBeforeTermination(worker);
      worker.terminate();
    }
  },

  /** @param {number} seconds */
  passSeconds(seconds) {
    for (let second = 0; second < seconds; second += 1) {
      for (const tick of intervals.values()) tick();
    }
  },

  /** What an upgrade must keep of each message in the timeline. */
  summary() {
    return app.timeline.messages.map(({ hash, author, text, removed, pending }) => {
      return { hash, author, text, removed, pending };
    });
  },

  /** Publishes "w0", "w1" and so on without a pause, and keeps the outcome of each. */
  startWriting() {
    app.written = [];
    app.isWriting = true;
    app.writing = (async () => {
      while (app.isWriting) {
        const { code } = await app.outcome(app.channel.publish(`w${app.written.length}`));
        app.written.push(code);
      }
    })();
  },

  async stopWriting() {
    app.isWriting = false;
    await app.writing;
    return app.written;
  },
};

globalThis.Worker = class extends Worker {
  constructor(url, options) {
    super(url, options);
    app.workers.add(this);
  }

  terminate() {
    app.workers.delete(this);
    super.terminate();
  }
};

const { setInterval: set, clearInterval: clear } = globalThis;
globalThis.setInterval = (tick, ms) => {
  const id = set(tick, ms);
  if (ms === 1000) intervals.set(id, tick);
  return id;
};
globalThis.clearInterval = (id) => {
  intervals.delete(id);
  clear(id);
};

// These come before the SDK's own listeners.
document.addEventListener("resume", () =>
  app.history.push(`resume ${app.timeline?.status.proven}`),
);
addEventListener("pageshow", ({ persisted }) => {
  if (persisted) app.history.push(`pageshow ${app.timeline?.status.proven}`);
});

globalThis.app = app;
