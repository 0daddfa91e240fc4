// Runs the behaviours against Node.js and both Python clients. `tests/web` runs them in a browser.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { againstRelease, HTTP } from "./behaviours/http.js";
import { Served } from "./behaviours/served.js";
import { BEHAVIOURS, register } from "./behaviours/suite.js";

const python = process.env.SDK_PYTHON ?? assert.fail("set SDK_PYTHON to a Python with the SDK");
const released = process.env.RELEASED_BIN;

const nodeDriver = fileURLToPath(new URL("behaviours/node.js", import.meta.url));
const pythonDriver = fileURLToPath(new URL("../../../tests/driver.py", import.meta.url));

const DRIVERS = {
  "Node.js": [process.execPath, nodeDriver],
  "blocking Python": [python, pythonDriver, "blocking"],
  asyncio: [python, pythonDriver, "asyncio"],
};

// The cases of one SDK share a node and its faults, so only the SDKs run side by side.
describe("behaviours", { concurrency: true }, () => {
  for (const [sdk, command] of Object.entries(DRIVERS)) {
    describe(sdk, { concurrency: 1 }, () => {
      let subject: Served;
      before(() => {
        subject = new Served(command);
      });
      after(() => subject.end());
      register(sdk, { ...BEHAVIOURS, ...HTTP }, () => subject);
      if (released) register(sdk, againstRelease(released), () => subject);
      else test(`${sdk}: a node of release 0.2.0`, { skip: "runs in the suite all-releases" });
    });
  }
});
