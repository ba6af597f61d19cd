// The history and the dependencies of jobs as pictures.

import { address } from "../core/address.js";
import { fullTime, period } from "../core/format.js";
import { html, nothing, svg } from "../vendor/lit-html.js";
import { secondsOf, toneOf } from "./status.js";

/** The size of a job's box, and the distance between the corners of neighbours, in pixels. */
const BOX = { width: 176, height: 46 };
const STEP = { x: 232, y: 62 };
const MAX_NAME_LENGTH = 20;

/**
 * A square for each run, the newest at the right.
 * @param {Api.Run[]} runs newest first
 */
export function runStrip(runs) {
  if (runs.length === 0) return "";
  const label = `Latest runs: ${runs.map(({ state }) => state).join(", ")}`;
  const squares = runs
    .toReversed()
    .map(({ number, state }) => html`<span class=${toneOf(state)} title="Run ${number}: ${state}"></span>`);
  return html`<span class="run-strip" role="img" aria-label=${label}>${squares}</span>`;
}

/**
 * A column for each run, as high as its duration. The table of runs has the same figures.
 * @param {Api.Run[]} runs newest first
 */
export function historyChart(runs) {
  const longest = Math.max(...runs.map(secondsOf), 0.1);
  const columns = runs.toReversed().map((run) => {
    const title = `Run ${run.number}, ${fullTime(run.due)}: ${run.state}, ${period(secondsOf(run))}`;
    const height = `height: ${(100 * secondsOf(run)) / longest}%`;
    return html`<span class=${toneOf(run.state)} title=${title} .style=${height}></span>`;
  });
  return html`<div class="run-chart" aria-hidden="true">
    <p><span>${period(longest)}</span><span>0</span></p>
    <div>${columns}</div>
  </div>`;
}

/**
 * Each job is right of its parents, and near their rows. The scheduler refuses cycles.
 * @param {Api.RelatedJob[]} jobs
 */
function positionsOf(jobs) {
  const byName = new Map(jobs.map((job) => [job.name, job]));
  /** @type {Map<string, number>} */
  const depths = new Map();
  /**
   * @param {string} name
   * @returns {number}
   */
  const depthOf = (name) => {
    const job = byName.get(name);
    if (!job) return -1;
    const depth = depths.get(name) ?? Math.max(-1, ...job.parents.map(depthOf)) + 1;
    depths.set(name, depth);
    return depth;
  };
  const length = Math.max(...jobs.map(({ name }) => depthOf(name))) + 1;
  const columns = Array.from({ length }, (_, depth) => jobs.filter(({ name }) => depthOf(name) === depth));
  const rows = Math.max(...columns.map((column) => column.length));
  /** @type {Map<string, { x: number, y: number }>} */
  const positions = new Map();
  const wanted = (/** @type {Api.RelatedJob} */ { parents }) =>
    parents.reduce((total, parent) => total + (positions.get(parent)?.y ?? 0), 0) / (parents.length || 1);
  for (const [depth, column] of columns.entries()) {
    const ordered = column.toSorted((a, b) => wanted(a) - wanted(b) || a.name.localeCompare(b.name));
    for (const [row, { name }] of ordered.entries()) {
      positions.set(name, { x: 2 + depth * STEP.x, y: 2 + row * STEP.y });
    }
  }
  const size = { width: 4 + (columns.length - 1) * STEP.x + BOX.width, height: rows * STEP.y };
  return { positions, size };
}

/**
 * An arrow between two boxes. It passes other columns in the gap below the row of its start.
 * @param {{ x: number, y: number }} from
 * @param {{ x: number, y: number }} to
 */
function arrow(from, to) {
  const [x1, y1, x2, y2] = [from.x + BOX.width, from.y + BOX.height / 2, to.x - 1, to.y + BOX.height / 2];
  const [gap, lane] = [STEP.x - BOX.width, from.y + (BOX.height + STEP.y) / 2];
  /** @type {(x: number, start: number, end: number) => string} */
  const curve = (x, start, end) => `C${x + gap / 2} ${start} ${x + gap / 2 - 8} ${end} ${x + gap - 8} ${end}`;
  const line = x2 - x1 > gap ? `${curve(x1, y1, lane)}H${to.x - gap}${curve(to.x - gap, lane, y2)}` : curve(x1, y1, y2);
  return svg`<path d="M${x1} ${y1}${line}H${x2}m-5 -4l5 4l-5 4" />`;
}

/**
 * @param {Api.RelatedJob[]} jobs
 * @param {string} current
 */
export function dependencyGraph(jobs, current) {
  const { positions, size } = positionsOf(jobs);
  const arrows = jobs.flatMap(({ name, parents }) =>
    parents.map((parent) => {
      const [from, to] = [positions.get(parent), positions.get(name)];
      return from && to ? arrow(from, to) : nothing;
    }),
  );
  const boxes = jobs.map(({ name, state }) => {
    const { x, y } = positions.get(name) ?? { x: 0, y: 0 };
    const shown = name.length > MAX_NAME_LENGTH ? `${name.slice(0, MAX_NAME_LENGTH - 1)}…` : name;
    return svg`<a class=${toneOf(state)} href=${address(["jobs", name])} aria-current=${name === current ? "page" : nothing}>
      <title>${name}: ${state}</title>
      <rect x=${x} y=${y} width=${BOX.width} height=${BOX.height} rx="8" />
      <circle cx=${x + 15} cy=${y + 32} r="3.5" />
      <text x=${x + 11} y=${y + 19}>${shown}</text>
      <text class="state" x=${x + 24} y=${y + 36}>${state}</text>
    </a>`;
  });
  return html`<div class="job-graph">
    <svg width=${size.width} height=${size.height} role="group" aria-label="Dependencies">${arrows}${boxes}</svg>
  </div>`;
}
