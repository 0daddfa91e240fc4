// What befalls the nodes, one mishap at a time, while the members go on writing.

import { setTimeout as sleep } from "node:timers/promises";
import { BrowserMember, NativeMember } from "./member.js";

/** @import { Community } from "./community.js" */

/**
 * @typedef {object} Day
 * @property {Community} community
 * @property {<T>(work: () => Promise<T>) => Promise<T>} alone Runs work while nothing else calls a node.
 */

/** The longest outlast the time that the oracle allows for news. */
const OUTAGES_MS = [1000, 8000, 25_000];

/** A process that was frozen looks for that every two seconds. */
const WAKING_MS = 4000;

/** After an outage, iroh waits up to 32 s before it tries that relay again. A dial takes 5 s more. */
const RECONNECT_MS = 40_000;

/**
 * Repeats a change of the laptop, which may be proven by the second archive before it reaches the server's relay again.
 * @template T
 * @param {() => Promise<T>} change
 * @returns {Promise<T>}
 */
async function onceInReach(change) {
  const end = Date.now() + RECONNECT_MS;
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if (error.code !== "sequencer_unreachable" || Date.now() > end) throw error;
      await sleep(1000);
    }
  }
}

/** @param {Day} day */
function outage({ community }) {
  return sleep(community.pick(OUTAGES_MS));
}

/**
 * @param {Day} day
 * @param {"stop" | "kill"} how
 * @param {(server: import("./server.js").Server) => unknown} meanwhile
 */
async function restart(day, how, meanwhile) {
  const server = day.community.pick(day.community.servers);
  await day.alone(() => server[how]());
  await meanwhile(server);
  await outage(day);
  await day.alone(() => server.start());
  return server.name;
}

/**
 * @param {Day} day
 * @param {NativeMember | BrowserMember} member
 */
async function nap(day, member) {
  await day.alone(async () => {
    member.isUp = false;
    await member.sleep();
  });
  await outage(day);
  await member.wake();
  await sleep(WAKING_MS);
  member.isUp = true;
  return member.name;
}

/** @type {Record<string, (day: Day) => Promise<string>>} Each returns whom it has befallen. */
export const MISHAPS = {
  "is restarted": (day) => restart(day, "stop", (server) => server.takeSnapshot()),
  "is killed": (day) => restart(day, "kill", () => {}),
  "is rolled back": (day) => restart(day, "stop", (server) => server.rollBack()),
  "is restored from its bucket": (day) => {
    return restart(day, "stop", (server) => server.restoreFromBucket());
  },

  "loses its relay's links": async (day) => {
    const server = day.community.pick(day.community.servers);
    server.network.cut();
    await outage(day);
    server.network.mend();
    return server.name;
  },

  "is frozen": async (day) => {
    const server = day.community.pick(day.community.servers);
    await day.alone(async () => server.signal("SIGSTOP"));
    await outage(day);
    server.signal("SIGCONT");
    return server.name;
  },

  sleeps: (day) => nap(day, day.community.pick([day.community.laptop, day.community.bot])),
  "is in the background": (day) => nap(day, day.community.browser),

  "is replaced, and returns as an archive": async (day) => {
    const { community } = day;
    const [lost, next] = community.servers;
    await day.alone(() => lost.kill());
    await outage(day);
    await day.alone(() => community.replaceServer(next));
    await outage(day);
    await day.alone(async () => {
      await lost.start();
      await community.space.addArchive(await lost.node.serverToken());
    });
    return lost.name;
  },

  "is lost": async (day) => {
    const { community } = day;
    const space = await community.laptop.node.space("club");
    const phone = await new NativeMember("phone").start("127.0.0.1:0");
    await community.admit(phone, "light", await onceInReach(() => space.deviceLink()));
    await day.alone(() => community.act(phone));
    await outage(day);
    await day.alone(async () => {
      community.members.splice(community.members.indexOf(phone), 1);
      await phone.close();
      await onceInReach(() => space.keepDevices([]));
      community.oracle.removed.set(phone.id, Date.now());
    });
    return phone.name;
  },

  "joins and is removed": async (day) => {
    const { community } = day;
    // The last guest has gone on running since its removal, so that the oracle could look at its screen.
    const last = community.members.find((member) => community.oracle.removed.has(member.id));
    if (last) {
      await day.alone(async () => community.members.splice(community.members.indexOf(last), 1));
      await last.close();
    }
    const isNative = community.random() < 0.5;
    const guest = isNative ? new NativeMember("guest") : new BrowserMember("browsing guest");
    await guest.start("127.0.0.1:0");
    await community.admit(guest, isNative ? community.pick(["peer", "light"]) : "light");
    await outage(day);
    await day.alone(() => community.remove(guest));
    return guest.name;
  },
};
