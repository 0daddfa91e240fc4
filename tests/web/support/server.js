// The test site on an origin of its own, behind a web server that a test can break.

import { once } from "node:events";
import { createServer } from "node:http";
import { site } from "./site.js";

/** @import { RequestListener } from "node:http" */

export const WORKER = "/osier/dist/browser/worker.js";
export const MODULE = "/osier/wasm/osier_web_bg.wasm";

export class WebServer {
  /** @type {Map<string, RequestListener>} What answers a path in place of the site. */
  rules = new Map();

  /** @param {import("node:test").TestContext} t */
  static async of(t) {
    const web = new WebServer();
    web.server = createServer((request, response) => {
      const rule = web.rules.get(request.url);
      if (rule) rule(request, response);
      else site.server.emit("request", request, response);
    });
    await once(web.server.listen(0, "127.0.0.1"), "listening");
    web.origin = `http://127.0.0.1:${web.server.address().port}`;
    t.after(() => web.stop());
    return web;
  }

  /**
   * @param {string} path
   * @param {string | Buffer} body
   * @param {Record<string, string>} headers
   */
  replace(path, body, headers = {}) {
    const usual = { "content-type": site.files.get(path).type, "cache-control": "no-store" };
    this.rules.set(path, (_, response) => {
      response.writeHead(200, { ...usual, ...headers }).end(body);
    });
  }

  /** @param {string} path */
  remove(path) {
    this.rules.set(path, (_, response) => {
      response.writeHead(404, { "cache-control": "no-store" }).end();
    });
  }

  /**
   * Accepts requests for a path, and never answers them.
   * @param {string} path
   */
  stall(path) {
    this.rules.set(path, () => {});
  }

  /**
   * Makes each new worker run a function before it gets its first order. Firefox's protocol cannot
   * evaluate code in a worker.
   * @param {() => void} prepare
   */
  inWorkers(prepare) {
    this.replace(WORKER, `${site.files.get(WORKER).plain}\n(${prepare})();`);
  }

  /**
   * Gives the SDK's page another Content-Security-Policy.
   * @param {string} policy
   */
  setPolicy(policy) {
    const page = "/sdk/index.html";
    this.replace(page, site.files.get(page).plain, { "content-security-policy": policy });
  }

  stop() {
    this.server.close();
    this.server.closeAllConnections();
  }
}
