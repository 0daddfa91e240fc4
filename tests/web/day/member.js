// A member's device as the test drives it: a process or a browser.

import { join } from "node:path";
import { Osier } from "../../../sdk/typescript/dist/index.js";
import { binary } from "../support/archive.js";
import { launch } from "../support/browser.js";
import { emptyDir } from "../support/files.js";
import { Device } from "../support/page/device.js";
import { blankTab } from "../support/site.js";
import { pidOf } from "./server.js";

class Member {
  /** Whether the test may call it. */
  isUp = false;
  channel = "";

  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  /** @param {string} channel */
  async show(channel) {
    await this.call("show", channel);
    this.channel = channel;
  }
}

export class NativeMember extends Member {
  dataDir = join(emptyDir(), "data");

  /** @param {string} listenP2p */
  async start(listenP2p) {
    this.node = await Osier.start({ dataDir: this.dataDir, binary, listenP2p });
    this.device = new Device(this.node);
    return this;
  }

  /**
   * @param {keyof Device} method
   * @param {unknown[]} args
   */
  async call(method, ...args) {
    return this.device[method](...args);
  }

  async sleep() {
    process.kill(pidOf(this.dataDir), "SIGSTOP");
  }

  async wake() {
    process.kill(pidOf(this.dataDir), "SIGCONT");
  }

  async close() {
    await this.node.close();
  }
}

export class BrowserMember extends Member {
  async start() {
    this.browser = await launch();
    this.tab = await blankTab(this.browser);
    await this.tab.evaluate(async () => {
      const { Device } = await import("/sdk/device.js");
      app.device = new Device(await app.Osier.open());
    });
    return this;
  }

  /**
   * @param {keyof Device} method
   * @param {unknown[]} args
   */
  call(method, ...args) {
    return this.tab.evaluate(([method, args]) => app.device[method](...args), [method, args]);
  }

  async sleep() {
    await this.tab.evaluate(() => document.dispatchEvent(new Event("freeze")));
  }

  async wake() {
    await this.tab.evaluate(() => document.dispatchEvent(new Event("resume")));
  }

  async close() {
    await this.browser.close();
  }
}
