// The entry point for browsers. `browser/protocol.ts` explains how tabs share a node.

export { Osier } from "./browser/osier.js";
export * from "./common.js";
