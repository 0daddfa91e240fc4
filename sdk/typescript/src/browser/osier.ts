import { Client, type JoinSpaceOptions } from "../client.js";
import { OsierError } from "../error.js";
import { refuseMistyped } from "../known.js";
import type { OpenOptions } from "../options.js";
import type { SpaceHandle } from "../space.js";
import { checkLocation, type Files } from "./assets.js";
import { type Failure, toError } from "./failure.js";
import { storeName } from "./protocol.js";
import { Tab } from "./tab.js";
import { WorkerTransport } from "./transport.js";

/** A name becomes part of a directory's name. */
const NAME = /^[\w.-]{1,64}$/;

/** A join fails with these codes if it reaches nobody. */
const UNREACHED = ["no_list", "sequencer_unreachable"];

/** The node that the tabs of an origin share. Apps see the types of `node/osier.ts` instead. */
export class Osier extends Client {
  readonly dataDir: string;
  readonly id: string;
  readonly #tab: Tab;

  private constructor(dataDir: string, tab: Tab) {
    if (!(tab instanceof Tab)) throw onlyInNode("new Osier");
    super(new WorkerTransport(tab));
    this.dataDir = dataDir;
    this.id = tab.node;
    this.#tab = tab;
  }

  static async open(options: OpenOptions = {}): Promise<Osier> {
    refuseMistyped(options, {
      name: true,
      relays: true,
      cacheBytes: true,
      files: true,
      log: true,
      onState: true,
    });
    const { name = "default", relays, cacheBytes, log, onState } = options;
    const failure = checkBrowser() ?? checkName(name);
    if (failure) throw toError(failure);
    const files = locate(options.files);
    const store = storeName(name);
    const settings = JSON.stringify({ relays, log, cache_bytes: cacheBytes });
    const tab = new Tab({ store, settings, files }, onState);
    try {
      await tab.connected();
    } catch (error) {
      await tab.close();
      throw error;
    }
    return new Osier(store, tab);
  }

  static async start(): Promise<Osier> {
    throw onlyInNode("Osier.start");
  }

  static async connect(): Promise<Osier> {
    throw onlyInNode("Osier.connect");
  }

  override async joinSpace(ticket: string, options?: JoinSpaceOptions): Promise<SpaceHandle> {
    try {
      return await super.joinSpace(ticket, options);
    } catch (error) {
      const { blocked } = this.#tab;
      if (!blocked || !(error instanceof OsierError && UNREACHED.includes(error.code))) throw error;
      const what = `cannot join: this site's Content-Security-Policy forbids connecting to ${blocked}`;
      const hint = "add the relay to connect-src, with https:// and wss://";
      throw new OsierError(what, hint, error.status, error.code);
    }
  }

  /** If this tab runs the node, this waits until it has stopped. Another tab then takes over. */
  override async close(): Promise<void> {
    await super.close();
    await this.#tab.close();
  }
}

function checkBrowser(): Failure | undefined {
  if (globalThis.isSecureContext === false) {
    return { code: "unsupported", what: "the page is not in a secure context" };
  }
  const needs = {
    WebAssembly: globalThis.WebAssembly,
    workers: globalThis.Worker,
    BroadcastChannel: globalThis.BroadcastChannel,
    "Web Locks": globalThis.navigator?.locks,
  };
  for (const [feature, value] of Object.entries(needs)) {
    if (!value) return { code: "unsupported", what: `this browser has no ${feature}` };
  }
  if (!navigator.storage?.getDirectory) {
    return { code: "no_storage", what: "this browser has no origin private file system (OPFS)" };
  }
  return undefined;
}

function checkName(name: string): Failure | undefined {
  if (NAME.test(name)) return undefined;
  const rule = "1 to 64 letters, digits, dots, dashes or underscores";
  return { code: "invalid", what: `the name ${JSON.stringify(name)} does not consist of ${rule}` };
}

/** Makes the URLs absolute, because an app may change its own URL before the node restarts. */
function locate(files: OpenOptions["files"]): Files | undefined {
  if (!files) {
    const failure = checkLocation();
    if (failure) throw toError(failure);
    return undefined;
  }
  return {
    worker: absoluteUrl("worker", files.worker),
    module: absoluteUrl("module", files.module),
  };
}

function absoluteUrl(name: string, url: unknown): string {
  const invalid = toError({ code: "invalid", what: `the option files.${name} is not a URL` });
  if (typeof url !== "string" && !(url instanceof URL)) throw invalid;
  try {
    return new URL(url, globalThis.document?.baseURI ?? location.href).href;
  } catch {
    throw invalid;
  }
}

function onlyInNode(call: string): OsierError {
  const hint = "in a browser, call Osier.open()";
  return new OsierError(`${call} works only in Node.js`, hint, undefined, "unsupported");
}
