// The problems that the cluster sees by itself.

import { capitalize, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { html, nothing } from "../vendor/lit-html.js";
import { code, link, notice, time } from "./layout.js";

/** @import { Resource } from "../core/resources.js" */

/** @type {Record<string, string>} */
const SCREENS = { app: "apps", job: "jobs", agent: "agents", obstacle: "agents" };

/** @returns {Resource<Api.Health>} */
export function loadHealth() {
  return load("/mesoform/health", { on: ["health"], every: 5000 });
}

/**
 * Those of the leading scheduler; without one, what the service that answers can see.
 * @returns {View[]}
 */
export function problems() {
  const list = loadProblems();
  if (!list) return loadHealth().data?.problems.map(capitalize) ?? [];
  return [...(list.data?.problems ?? []), ...(list.data?.warnings ?? [])].map(line);
}

/** Whether something fails. A warning alone is no failure. */
export function hasFailures() {
  const list = loadProblems();
  return (list ? (list.data?.problems ?? []) : problems()).length > 0;
}

/**
 * Undefined without a leading scheduler.
 * @returns {Resource<Api.ProblemList> | undefined}
 */
function loadProblems() {
  const hasLeader = loadHealth().data?.schedulers.some(({ leader }) => leader);
  return hasLeader ? load("/mesoform/problems", { every: 2000 }) : undefined;
}

/** @param {Api.CurrentProblem} problem */
function line({ kind, subject, cause, cure, since }) {
  const screen = SCREENS[kind];
  const backups = kind === "backup" ? link("Open the backups", "backups") : nothing;
  return html`<details>
    <summary>${capitalize(cause)}</summary>
    <p>${withCommands(cure)}. It began ${time(since)}. ${screen ? link(`Open ${subject}`, screen, subject) : backups}</p>
  </details>`;
}

/**
 * A message of the cluster, with the parts between backticks as code.
 * @param {string} text
 */
export function withCommands(text) {
  return capitalize(text)
    .split("`")
    .map((part, index) => (index % 2 ? code(part) : part));
}

/** @param {number} limit */
export function problemNotice(limit = Infinity) {
  const all = problems();
  if (all.length === 0) return nothing;
  const more = all.length > limit ? link(`And ${number(all.length - limit)} more`, "cluster") : nothing;
  return notice("warn", "The cluster needs attention", [
    all.slice(0, limit).map((item) => html`<div>${item}</div>`),
    more,
  ]);
}
