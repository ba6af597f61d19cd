// The phase of a running release.

import { fullTime } from "../core/format.js";
import { html, nothing } from "../vendor/lit-html.js";

/**
 * In the order of a release, each with its title and its explanation.
 * @type {[Api.Phase, string, string][]}
 */
const PHASES = [
  ["dependencies", "Dependencies", "The apps that the new version depends on change first."],
  ["migration", "Migration", "The new version starts when the migration has succeeded."],
  ["canary", "Canary", "The new version gets a share of the requests until you promote it."],
  ["rolling", "Rolling", "Instances start and stop until all match the new version."],
  ["undoing", "Undoing", "The earlier version is being restored."],
];

/**
 * Marks only the current phase, since the API does not say which of the others a release skips.
 * @param {Api.AppStatus | undefined} app
 */
export function phases(app) {
  const current = PHASES.find(([name]) => name === app?.phase);
  if (!app || !current) return nothing;
  const [phase, , explanation] = current;
  const isUndoing = phase === "undoing";
  const steps = PHASES.filter(([name]) => (name === "undoing") === isUndoing).map(
    ([name, title]) => html`<li aria-current=${name === phase ? "step" : nothing}>${title}</li>`,
  );
  const deadline = app.deadline ? ` The release is rolled back unless it finishes by ${fullTime(app.deadline)}.` : "";
  return html`<div class="phases ${isUndoing ? "warn" : "busy"}">
    <ol aria-label="Phases">${steps}</ol><p>${explanation}${deadline}</p>
  </div>`;
}
