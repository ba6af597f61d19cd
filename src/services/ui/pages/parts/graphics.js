// Bars and charts. They only illustrate figures that the text beside them also has.

import { ago, dateOf, number } from "../core/format.js";
import { html, svg } from "../vendor/lit-html.js";

/**
 * A bar with a segment for each part. The rest of `total` stays empty.
 * @param {[Tone | "cpu" | "memory" | "disk", number][]} parts
 * @param {number} total
 */
export function bar(parts, total) {
  // The content security policy forbids the attribute `style`, but not the property.
  const segments = parts.map(([tone, amount]) => {
    const width = total > 0 && amount > 0 ? `width: ${(100 * amount) / total}%` : "display: none";
    return html`<span class=${tone} .style=${width}></span>`;
  });
  return html`<span class="bar" aria-hidden="true">${segments}</span>`;
}

/**
 * A figure above a bar of its share.
 * @param {"cpu" | "memory" | "disk" | "idle"} kind
 * @param {number} used
 * @param {number} total
 * @param {(value: number) => string} format
 */
export function meter(kind, used, total, format) {
  return html`<span class="meter">
    <span>${format(used)} <span class="muted">of ${format(total)}</span></span>${bar([[kind, used]], total)}
  </span>`;
}

/**
 * A line through `values`, the newest at the right edge.
 * @param {"cpu" | "memory" | "disk"} kind
 * @param {number[]} values
 * @param {number} reserved the top of the chart, unless a value is higher
 */
export function chart(kind, values, reserved) {
  const top = Math.max(reserved, ...values) || 1;
  const shown = values.length === 1 ? [...values, ...values] : values;
  const points = shown.map((value, index) => `${(100 * index) / (shown.length - 1)},${30 - (29 * value) / top}`);
  const line = svg`<polygon points="0,30 ${points.join(" ")} 100,30" /><polyline points=${points.join(" ")} />`;
  return html`<svg class="chart ${kind}" viewBox="0 0 100 30" preserveAspectRatio="none" aria-hidden="true">
    <path d="M0 ${30 - (29 * reserved) / top}H100" />${values.length > 0 ? line : ""}
  </svg>`;
}

/** @typedef {{ kind: Tone | "cpu", title: string, values: (number | null)[] }} Series */

/**
 * Lines over time, with gaps where values are missing. The first series is filled.
 * @param {string[]} times the time of each value, oldest first
 * @param {Series[]} series
 */
export function timeChart(times, series) {
  const moments = times.map((time) => dateOf(time).getTime());
  const [start = 0, end = 0] = [moments[0], moments.at(-1)];
  const top = Math.ceil(Math.max(1, ...series.flatMap(({ values }) => values.map((value) => value ?? 0))));
  const x = (/** @type {number} */ index) => (100 * ((moments[index] ?? end) - start)) / (end - start || 1);
  const lines = series.map(({ kind, values }, order) => {
    const parts = runsOf(values).map(({ first, run }) => {
      // Each value lasts until the next one.
      const steps = run.map((value, index) =>
        [x(first + index), x(first + index + 1)].map((at) => `${at},${30 - (30 * value) / top}`),
      );
      const points = steps.flat().join(" ");
      const area = svg`<polygon points="${x(first)},30 ${points} ${x(first + run.length)},30" />`;
      return svg`${order === 0 ? area : ""}<polyline points=${points} />`;
    });
    return svg`<g class=${kind}>${parts}</g>`;
  });
  return html`<div class="time-chart" aria-hidden="true">
    <div class="axis"><span>${number(top)}</span><span>0</span></div>
    <svg class="chart" viewBox="0 0 100 30" preserveAspectRatio="none"><path d="M0 0H100M0 15H100M0 30H100" />${lines}</svg>
    <div class="axis"><span>${times[0] ? ago(times[0]) : ""}</span><span>now</span></div>
  </div>`;
}

/**
 * The parts of `values` without gaps, each with the index of its first value.
 * @param {(number | null)[]} values
 */
function runsOf(values) {
  /** @type {{ first: number, run: number[] }[]} */
  const runs = [];
  for (const [index, value] of values.entries()) {
    if (value === null) continue;
    if (typeof values[index - 1] === "number") runs.at(-1)?.run.push(value);
    else runs.push({ first: index, run: [value] });
  }
  return runs;
}
