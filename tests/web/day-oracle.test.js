// The oracle of the day's test must be able to fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NEWS_MS, Oracle } from "./day/oracle.js";

const LATER = 1000 + NEWS_MS;

function shown(number, changes = {}) {
  const text = `text ${number}`;
  return { hash: `h${number}`, mark: `m${number}`, text, pending: false, edit: 0, ...changes };
}

/** Ada has written three messages, which the archive had at the time 1000. */
function oracleOf(onArchive = [shown(1), shown(2), shown(3)]) {
  const oracle = new Oracle();
  for (const { hash, text } of [shown(1), shown(2), shown(3)]) {
    oracle.wrote(hash, { channel: "general", author: "ada", text, at: 500 });
  }
  oracle.sawOnArchive("archive", onArchive, 1000);
  return oracle;
}

function faults(oracle, messages, changes = {}, now = LATER) {
  const status = { proven: true, has_older: false, away: [], text: "a status", ...changes };
  return oracle.judge("bob", "general", { status, messages }, now).length;
}

test("a proven window must have what the archive had", () => {
  const gap = [shown(1), shown(3)];
  assert.equal(faults(oracleOf(), [shown(1), shown(2), shown(3)]), 0);
  assert.equal(faults(oracleOf(), gap), 1);
  assert.equal(faults(oracleOf(), gap, { proven: false }), 0);
  assert.equal(faults(oracleOf(), gap, { proven: false, complete: true }), 1);
  assert.equal(faults(oracleOf(), gap, {}, LATER - 1), 0);
  assert.equal(faults(oracleOf(), gap, { away: [{ node: "archive", since: 999 }] }), 0);
  assert.equal(faults(oracleOf(), gap, { away: [{ node: "archive", since: 1000 }] }), 1);
  assert.equal(faults(oracleOf(), [shown(3)]), 2);
  assert.equal(faults(oracleOf(), [shown(3)], { has_older: true }), 0);
});

test("it must also have the edits and retractions", () => {
  const oracle = oracleOf([shown(1, { edit: 2 }), shown(2, { text: null })]);
  oracle.written.get("h2").isRetracted = true;
  assert.equal(faults(oracle, [shown(1, { edit: 2 }), shown(2, { text: null })]), 0);
  assert.equal(faults(oracle, [shown(1, { edit: 1 }), shown(2)]), 2);
  assert.equal(faults(oracle, [shown(1, { text: null }), shown(2, { text: null })]), 1);
});

test("a removed device must show nothing new", () => {
  const oracle = oracleOf();
  oracle.removed.set("bob", 499);
  assert.equal(faults(oracle, [shown(1)], { proven: false }), 1);
});

test("only a removed device's pending messages may be lost", () => {
  const oracle = oracleOf();
  assert.equal(oracle.lostIn("general", [shown(1)]).length, 2);
  oracle.written.get("h2").isConfirmed = true;
  oracle.removed.set("ada", LATER);
  assert.equal(oracle.lostIn("general", [shown(1)]).length, 1);
});
