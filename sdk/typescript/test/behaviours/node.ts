// The driver's process for Node.js. Each line of its input has commands, and each of its output replies.

import { createInterface } from "node:readline";
import * as sdk from "osier-client";
import { drive } from "./driver.js";

const perform = drive(sdk, (dataDir) => sdk.Osier.connect({ dataDir }), console.log);
createInterface(process.stdin)
  .on("line", perform)
  .on("close", () => process.exit());
