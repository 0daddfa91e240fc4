// Entries known to be missing, over the last five minutes.

import { at, make, text } from "./dom.js";
import { plural } from "./format.js";

/** @typedef {[time: number, missing: number | null]} Sample Null means unknown. */
/** @typedef {(value: number) => number} Scale */

const SPAN_MS = 300000;
const BOX = { left: 56, right: 470, top: 12, bottom: 122 };

/** The smallest range of the y axis, in entries. */
const LEAST = 10;

/** By topic id, oldest first. @type {Map<string, Sample[]>} */
let samples = new Map();

/** @param {Topic[]} topics @param {number} time */
export function record(topics, time) {
  samples = new Map(topics.map(({ id, status: { missing } }) => {
    const list = samples.get(id) ?? [];
    const [one, two] = list.slice(-2);
    // A constant run needs only its first and last sample.
    if (two && one[1] === missing && two[1] === missing) two[0] = time;
    else list.push([time, missing]);
    while (list.length > 2 && list[1][0] < time - SPAN_MS) list.shift();
    return [id, list];
  }));
}

/** @param {Topic} topic @param {number} time */
export function draw(topic, time) {
  const list = samples.get(topic.id) ?? [];
  const words = caption(topic.status);
  text(at("lag-now"), words);
  const most = Math.max(LEAST, ...list.map(([, value]) => value ?? 0));
  const top = nice(most);
  /** @type {Scale} */
  const x = (at) => BOX.right - ((time - at) / SPAN_MS) * (BOX.right - BOX.left);
  /** @type {Scale} */
  const y = (value) => BOX.bottom - (value / top) * (BOX.bottom - BOX.top);
  const chart = at("lag");
  chart.setAttribute("aria-label", `Missing entries in the last five minutes. ${words}`);
  chart.toggleAttribute("hidden", list.every(([, value]) => value === null));
  chart.replaceChildren(...grid(top, y), ...curves(list, time, x, y));
}

/** @param {Topic["status"]} status */
function caption({ missing }) {
  if (missing) return `At least ${plural(missing, "entry is", "entries are")} missing now.`;
  if (missing === null) return "The number of missing entries is unknown.";
  return "None are known to be missing.";
}

/** Rounds up to 1, 2 or 5 times a power of ten. @param {number} value */
function nice(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value) ?? value;
}

/** @param {number} top @param {Scale} y */
function grid(top, y) {
  const lines = [0, top / 2, top].filter(Number.isInteger).flatMap((value) => [
    make("line", { x1: BOX.left, x2: BOX.right, y1: y(value), y2: y(value), class: "grid" }),
    make("text", { x: BOX.left - 8, y: y(value) + 4, class: "label end" }, short(value)),
  ]);
  const times = [[BOX.left, "5 min ago", ""], [BOX.right, "now", " end"]];
  const labels = times.map(([x, words, side]) =>
    make("text", { x, y: BOX.bottom + 20, class: `label${side}` }, `${words}`));
  return [...lines, ...labels];
}

/** @param {number} value */
function short(value) {
  if (value >= 1e6) return `${value / 1e6}M`;
  return value >= 1e4 ? `${value / 1e3}k` : String(value);
}

/**
 * One curve per run of known values.
 * @param {Sample[]} list @param {number} time @param {Scale} x @param {Scale} y
 */
function curves(list, time, x, y) {
  const stretches = [];
  let open = null;
  for (const [at, value] of list) {
    if (value === null) {
      if (open) open.end = at;
      open = null;
    } else if (open) {
      open.list.push([at, value]);
    } else {
      open = { list: [[at, value]], end: time };
      stretches.push(open);
    }
  }
  const drawn = stretches.flatMap((it) => curve(it.list, it.end, x, y));
  if (open) drawn.push(make("circle", { cx: x(time), cy: y(open.list.at(-1)?.[1] ?? 0), r: 4,
    class: "end-dot" }));
  return drawn;
}

/** @param {number[][]} list @param {number} time @param {Scale} x @param {Scale} y */
function curve(list, time, x, y) {
  /** @param {number[]} point */
  const inside = ([at, value]) => `${Math.max(BOX.left, x(at)).toFixed(1)},${y(value).toFixed(1)}`;
  const points = [...list, [time, list[list.length - 1][1]]];
  const steps = points.map((point, index) => {
    const before = index ? ` ${inside([point[0], points[index - 1][1]])}` : "";
    return `${before} ${inside(point)}`;
  }).join(" ");
  const first = inside([points[0][0], 0]);
  const last = inside([time, 0]);
  return [
    make("path", { d: `M${first} L${steps} L${last} Z`, class: "area" }),
    make("path", { d: `M${steps.trim().replace(" ", " L")}`, class: "curve" }),
  ];
}
