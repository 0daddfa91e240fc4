// A day in the life of a closed space, with real processes and browsers (`docs/testing.md`).

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE_MS, until } from "../support/wait.js";
import { Community } from "./community.js";
import { MISHAPS } from "./mishaps.js";
import { usageOf } from "./usage.js";

const MINUTES = Number(process.env.OSIER_DAY_MINUTES ?? 0);
const SEED = process.env.OSIER_DAY_SEED ?? "1";
assert(MINUTES >= 0, "OSIER_DAY_MINUTES must be a number");

const PACE_MS = 1000;

/** Long enough to include the nodes' periodic work. */
const IDLE_MS = 60_000;

const began = Date.now();

/** @param {string} text */
function report(text) {
  console.log(`${String(Math.round((Date.now() - began) / 1000)).padStart(5)} s  ${text}`);
}

/**
 * A seed fixes the order of the mishaps, but not their timing.
 * @param {string} seed
 * @returns {() => number} Numbers from 0 to below 1.
 */
function seeded(seed) {
  let count = 0;
  return () => {
    count += 1;
    return createHash("sha256").update(`${seed} ${count}`).digest().readUInt32BE() / 2 ** 32;
  };
}

let queue = Promise.resolve();

/**
 * Runs work after all that was passed before, so that no call meets a node as it goes down.
 * @template T
 * @param {() => Promise<T>} work
 * @returns {Promise<T>}
 */
function alone(work) {
  const result = queue.then(work);
  queue = result.catch(() => {});
  return result;
}

const community = new Community(seeded(`${SEED} community`));

/** @param {string} when */
function reportUsage(when) {
  for (const { name, dataDir } of [...community.servers, community.bot, community.laptop]) {
    const { memoryMib, threads, files, diskMib } = usageOf(dataDir);
    const held = `${memoryMib} MiB of memory, ${threads} threads, ${files} files`;
    report(`${when}: ${name} has ${held}, ${diskMib} MiB on disk`);
  }
}

/** @param {string} when */
async function reportIdleTraffic(when) {
  // The minute after a mishap can have ten times the traffic.
  await sleep(IDLE_MS);
  const relayed = () => community.servers.reduce((sum, { network }) => sum + network.bytes, 0);
  const before = relayed();
  await sleep(IDLE_MS);
  report(
    `${when}: the relays pass ${Math.round((relayed() - before) / 1000)} KB in an idle minute`,
  );
}

/** @param {AbortSignal} signal */
async function chat(signal) {
  while (!signal.aborted) {
    await alone(() => community.act());
    await alone(() => community.inspect());
    await sleep(PACE_MS);
  }
}

/** Each round has every mishap once. */
async function suffer() {
  const random = seeded(`${SEED} mishaps`);
  const end = Date.now() + MINUTES * 60_000;
  do {
    const left = Object.keys(MISHAPS);
    while (left.length > 0) {
      const [mishap] = left.splice(Math.floor(random() * left.length), 1);
      const whom = await MISHAPS[mishap]({ community, alone });
      report(`${whom} ${mishap}`);
      await community.settle(alone);
    }
    reportUsage("after a round");
  } while (Date.now() < end);
}

async function live() {
  await community.found();
  await community.settle(alone);
  // The first rollback needs a copy.
  for (const server of community.servers) {
    await server.stop();
    server.takeSnapshot();
    await server.start();
    await community.settle(alone);
  }
  if (MINUTES > 0) await reportIdleTraffic("at the start");

  const stop = new AbortController();
  await Promise.all([chat(stop.signal), suffer().finally(() => stop.abort())]);

  let lost = [];
  const isAllThere = async () => {
    lost = await community.lostWrites();
    return lost.length === 0;
  };
  await until("no write is lost", isAllThere, PATIENCE_MS, () => lost);
  if (MINUTES > 0) await reportIdleTraffic("at the end");
  reportUsage("at the end");

  const { oracle, nostr } = community;
  const { proven, complete } = oracle.claims;
  assert(proven > 0 && complete > 0 && nostr.finishes > 0, "the oracle has seen no claims");
  report(`${oracle.written.size} messages and ${nostr.accepted.size} events are all there`);
  report(`true were ${proven} times proven, ${complete} complete and ${nostr.finishes} finish`);
}

try {
  await live();
} catch (error) {
  report(`failed with OSIER_DAY_SEED=${SEED}`);
  console.error(error);
  process.exitCode = 1;
} finally {
  await community.close();
}
// A mishap may still be waiting.
process.exit();
