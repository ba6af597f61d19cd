// The states of jobs and runs, and their times, as text.

import { dateOf, fullTime, period } from "../core/format.js";
import { badge, code, link } from "../parts/layout.js";
import { html } from "../vendor/lit-html.js";

/** @type {[Tone, string[]][]} */
const TONES = [
  ["good", ["succeeded"]],
  ["busy", ["starting", "running", "stopping"]],
  ["warn", ["queued", "retrying", "unreachable"]],
  ["bad", ["failed", "timed-out", "lost"]],
];

/** @param {string} state */
export function toneOf(state) {
  return TONES.find(([, states]) => states.includes(state))?.[0] ?? "idle";
}

/** @param {string} state */
export function stateBadge(state) {
  return badge(toneOf(state), state.replace("-", " "));
}

/**
 * How long the last attempt has taken so far.
 * @param {Api.Run} run
 */
export function secondsOf({ attempts }) {
  const last = attempts?.at(-1);
  if (!last) return 0;
  const end = last.endedAt ? dateOf(last.endedAt).getTime() : Date.now();
  return Math.max(end - dateOf(last.launchedAt).getTime(), 0) / 1000;
}

/** @param {string | null} time */
export function timeUntil(time) {
  if (!time) return "";
  const seconds = Math.ceil((dateOf(time).getTime() - Date.now()) / 5000) * 5;
  const text = seconds <= 0 ? "due" : `in ${seconds < 10 ? "5 s" : period(seconds)}`;
  return html`<span class="time" title=${fullTime(time)}>${text}</span>`;
}

/** @param {string[]} names */
export function jobLinks(names) {
  return names.map((name, index) => [index > 0 ? ", " : "", link(name, "jobs", name)]);
}

/**
 * The schedule or the parents.
 * @param {Api.JobRow} job
 */
export function trigger({ schedule, timeZone, parents }) {
  return html`<span>${schedule ? html`${code(schedule)} ${timeZone}` : html`after ${jobLinks(parents)}`}</span>`;
}
