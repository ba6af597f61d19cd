// The CPU time and memory that tasks use. These charts begin when their screen opens; `load.js` has the last day.

import { withQuery } from "../core/api.js";
import { MEBIBYTE, mebibytes, number, sum } from "../core/format.js";
import { load } from "../core/resources.js";
import { keep } from "../core/state.js";
import { html } from "../vendor/lit-html.js";
import { chart } from "./graphics.js";
import { stat } from "./layout.js";

const INTERVAL_MS = 2000;
const MAX_SAMPLES = 90;

/** @typedef {{ cpu: number[], memory: number[], last?: Api.TaskUsage }} Samples cores and MiB, oldest first */
/** @typedef {{ tasks: Map<string, Samples>, average: Samples, page?: Page<Api.TaskUsage> }} UsageHistory */

/**
 * Samples the running tasks that `query` selects.
 * @param {string} name identifies the history
 * @param {Parameters<typeof withQuery>[1]} query
 */
export function usageOf(name, query) {
  const slot = `usage ${name}`;
  /** @type {Page<Api.TaskUsage> | undefined} */
  const page = load(withQuery("/mesoform/usage", query), { every: INTERVAL_MS, slot }).data;
  /** @type {UsageHistory} */
  const history = keep(slot, () => ({ tasks: new Map(), average: { cpu: [], memory: [] } }));
  if (page && page !== history.page) record(history, page);
  return history;
}

/**
 * @param {UsageHistory} history
 * @param {Page<Api.TaskUsage>} page
 */
function record(history, page) {
  history.page = page;
  history.tasks = new Map(page.items.map((usage) => [usage.id, withSample(history.tasks.get(usage.id), usage)]));
  for (const kind of /** @type {const} */ (["cpu", "memory"])) {
    const latest = [...history.tasks.values()].flatMap((samples) => samples[kind].slice(-1));
    const average = sum(latest, (value) => value) / latest.length;
    history.average[kind] = latest.length > 0 ? append(history.average[kind], average) : [];
  }
}

/**
 * @param {Samples | undefined} samples
 * @param {Api.TaskUsage} usage
 * @returns {Samples}
 */
function withSample(samples, usage) {
  let { cpu = [], memory = [], last } = samples ?? {};
  const seconds = (usage.timestamp ?? 0) - (last?.timestamp ?? 0);
  if (usage.cpu_seconds !== null && last && last.cpu_seconds !== null && seconds > 0) {
    cpu = append(cpu, Math.max(usage.cpu_seconds - last.cpu_seconds, 0) / seconds);
  }
  memory = usage.mem_bytes === null ? [] : append(memory, usage.mem_bytes / MEBIBYTE);
  return { cpu: usage.cpu_seconds === null ? [] : cpu, memory, last: usage };
}

/**
 * @param {number[]} values
 * @param {number} value
 */
function append(values, value) {
  return [...values.slice(1 - MAX_SAMPLES), value];
}

/**
 * @param {"cpu" | "memory"} kind
 * @param {Samples | undefined} samples
 */
function latest(kind, samples) {
  const value = samples?.[kind].at(-1);
  if (value === undefined) return "–";
  return kind === "cpu" ? number(value) : mebibytes(value);
}

/**
 * The latest value and a small chart, for a table.
 * @param {"cpu" | "memory"} kind
 * @param {Samples | undefined} samples
 * @param {number} reserved
 */
export function usageCell(kind, samples, reserved) {
  if (!samples?.[kind].length) return html`<span class="muted">–</span>`;
  return html`<span class="usage">${chart(kind, samples[kind], reserved)}<span>${latest(kind, samples)}</span></span>`;
}

/**
 * @param {Samples} samples
 * @param {{ cpus: number, mem: number }} reserved
 * @param {string} [suffix] for the titles
 */
export function usageStats(samples, { cpus, mem }, suffix = "") {
  const [cpu, memory] = [chart("cpu", samples.cpu, cpus), chart("memory", samples.memory, mem)];
  return [
    stat(`CPUs${suffix}`, latest("cpu", samples), `used, ${number(cpus)} reserved`, cpu),
    stat(`Memory${suffix}`, latest("memory", samples), `used, ${mebibytes(mem)} reserved`, memory),
  ];
}
