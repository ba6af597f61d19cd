// What the cluster, a host or an app really uses, now and over the last day.

import { withQuery } from "../core/api.js";
import { ago, bytes, dateOf, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { html, nothing } from "../vendor/lit-html.js";
import { chart } from "./graphics.js";
import { notice, stat } from "./layout.js";

const INTERVAL_MS = 10_000;
const STEP_MS = 300_000;
const MAX_STEPS = 288;

/**
 * @param {{ app?: string, host?: string }} scope
 * @returns {import("../core/resources.js").Resource<Api.LoadReport>}
 */
export function loadReport(scope) {
  return load(withQuery("/mesoform/load", scope), { every: INTERVAL_MS });
}

/** @param {{ app?: string, host?: string }} scope */
export function loadStats(scope) {
  const report = loadReport(scope).data;
  if (scope.host && report && !report.now) {
    return notice("idle", "No figures of real use", "The agent does not answer, or has only just started.");
  }
  const [first, last] = [report?.day[0], report?.day.at(-1)];
  if (!report || !first || !last) return nothing;
  const step = (/** @type {Api.LoadPoint} */ point) => dateOf(point.time).getTime() / STEP_MS;
  const byStep = new Map(report.day.map((point) => [step(point), point.load]));
  const end = report.now ? step(last) : Math.max(step(last), Math.floor(Date.now() / STEP_MS));
  const length = Math.min(end - step(first) + 1, MAX_STEPS);
  /** @type {(title: string, kind: "cpu" | "memory" | "disk", name: keyof Api.Load, format: (value: number) => string) => View} */
  const figure = (title, kind, name, format) => {
    const values = Array.from({ length }, (_, index) => byStep.get(end - length + 1 + index)?.[name] ?? 0);
    const [now, capacity] = [report.now?.[name] ?? 0, report.capacity[name]];
    const peak = Math.max(now, ...values);
    if (peak === 0 && kind !== "cpu") return nothing;
    const graphic = html`${chart(kind, values, scope.app ? peak : capacity)}
      <p class="muted">Up to ${format(peak)} since ${ago(first.time)}</p>`;
    return stat(title, format(now), scope.app ? "in total" : `of ${format(capacity)}`, graphic);
  };
  return html`<div class="stats">
      ${figure("Used CPUs", "cpu", "cpus", (value) => number(value, 2))}${figure("Used memory", "memory", "memoryBytes", bytes)}
      ${figure(scope.app ? "Used in volumes" : "Used disk", "disk", "diskBytes", bytes)}
    </div>
    ${report.missing.length > 0 ? html`<p class="muted">These figures lack ${report.missing.join(", ")}.</p>` : nothing}`;
}
