// The entry point for Node.js. Only the files in `node/` may use Node.js, so that the others can
// also run in a browser. `tsconfig.browser.json` checks that.
//
// Its types serve browsers too, because TypeScript ignores the export condition "browser" by default.

export * from "./common.js";
export { Osier } from "./node/osier.js";
