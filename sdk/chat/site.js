// A server for static files. It sees no message: any web server or CDN would do.

import { createHash } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname } from "node:path";
import { gzipSync } from "node:zlib";

/** The directory that is served under each path. */
export const CHAT = {
  "/": new URL("page/", import.meta.url),
  "/osier/dist/": new URL("../typescript/dist/", import.meta.url),
  "/osier/wasm/": new URL("../typescript/wasm/", import.meta.url),
};

/** @type {Record<string, string>} */
const TYPES = {
  ".css": "text/css",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
  ".wasm": "application/wasm",
};

/** @typedef {{ type: string, plain: Buffer, gzipped: Buffer, etag: string }} File */

/**
 * Reads and compresses all files once, and serves them on loopback.
 * @param {Record<string, URL>} directories
 * @param {number} port
 */
export async function serveSite(directories, port) {
  const files = new Map(Object.entries(directories).flatMap(([path, url]) => readAll(path, url)));
  const policy = securityPolicy(String(files.get("/index.html")?.plain));
  const server = createServer(({ url, headers }, response) => {
    const path = url?.split("?")[0];
    const file = files.get(path === "/" ? "/index.html" : String(path));
    if (!file) return response.writeHead(404).end();
    response.setHeader("content-type", file.type);
    response.setHeader("content-security-policy", policy);
    response.setHeader("cache-control", "no-cache");
    response.setHeader("etag", file.etag);
    response.setHeader("vary", "accept-encoding");
    if (headers["if-none-match"] === file.etag) return response.writeHead(304).end();
    if (!headers["accept-encoding"]?.includes("gzip")) return response.end(file.plain);
    return response.setHeader("content-encoding", "gzip").end(file.gzipped);
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  return { origin: `http://127.0.0.1:${address.port}`, server, files };
}

/**
 * @param {string} path
 * @param {URL} directory
 * @returns {[string, File][]}
 */
function readAll(path, directory) {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const { name } = entry;
    if (entry.isDirectory()) return readAll(`${path}${name}/`, new URL(`${name}/`, directory));
    const type = TYPES[extname(name)];
    if (!type) return [];
    const plain = readFileSync(new URL(name, directory));
    const file = { type, plain, gzipped: gzipSync(plain), etag: `W/"${sha256(plain)}"` };
    return [[path + name, file]];
  });
}

/**
 * The least that a node needs. The page's import map is an inline script, so its hash is listed.
 * @param {string} page
 */
function securityPolicy(page) {
  const importMap = /<script type="importmap">(.*?)<\/script>/s.exec(page)?.[1] ?? "";
  const scripts = `script-src 'self' 'wasm-unsafe-eval' 'sha256-${sha256(importMap)}'`;
  // Without this server, the node restarts from a copy of its script that the page has in memory.
  const workers = "worker-src 'self' blob:";
  const relays = "connect-src 'self' ws://127.0.0.1:* http://127.0.0.1:*";
  return `default-src 'self'; ${scripts}; ${workers}; ${relays}`;
}

/** @param {string | Buffer} content */
function sha256(content) {
  return createHash("sha256").update(content).digest("base64");
}
