// Shows the state of apps.

import { capitalize, number, sum } from "../core/format.js";
import { bar } from "../parts/graphics.js";
import { badge } from "../parts/layout.js";
import { html } from "../vendor/lit-html.js";

/**
 * The states of apps, most urgent first.
 * @type {Map<string, Tone>}
 */
export const STATES = new Map([
  ["failing", "bad"],
  ["waiting", "warn"],
  ["deploying", "busy"],
  ["running", "good"],
  ["idle", "idle"],
  ["suspended", "idle"],
  ["finished", "idle"],
  ["removing", "idle"],
]);

/** @param {Api.AppStatus} app */
export function toneOf(app) {
  return STATES.get(app.state) ?? "idle";
}

/** @param {Api.AppStatus} app */
export function appBadge(app) {
  return badge(
    toneOf(app),
    app.state === "running" && app.wanted > 0 && app.healthy === app.wanted ? "healthy" : app.state,
  );
}

/**
 * Why an app does not run as it should, if there is such a reason.
 * @param {Api.AppStatus} app
 */
export function troubleOf({ state, problem, waiting }) {
  return state === "failing" || state === "waiting" ? capitalize(problem?.cause ?? waiting ?? "") : "";
}

/** @param {Api.AppStatus[]} apps */
export function instanceBar(apps) {
  const unhealthy = sum(apps, (app) => app.unhealthy);
  const good = sum(apps, (app) => app.healthy ?? app.running);
  const present = sum(apps, (app) => app.running + app.starting);
  const wanted = sum(apps, (app) => app.wanted);
  /** @type {[Tone, number][]} */
  const parts = [
    ["good", good],
    ["busy", present - good - unhealthy],
    ["bad", unhealthy],
  ];
  return bar(parts, Math.max(wanted, present));
}

/** @param {Api.AppStatus[]} apps */
export function instanceMeter(apps) {
  const wanted = sum(apps, (app) => app.wanted);
  const running = sum(apps, (app) => Math.min(app.running, app.wanted));
  // Deployments start new instances before they stop old ones.
  const extra = sum(apps, (app) => app.running) - running;
  const detail = `of ${number(wanted)}${extra > 0 ? `, ${number(extra)} extra` : ""}`;
  return html`<span class="meter">
    <span>${number(running)} <span class="muted">${detail}</span></span>${instanceBar(apps)}
  </span>`;
}
