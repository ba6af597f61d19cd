// Bars and charts. They only illustrate figures that the text beside them also has.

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
 * @param {"cpu" | "memory" | "disk"} kind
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
 * @param {"cpu" | "memory"} kind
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
