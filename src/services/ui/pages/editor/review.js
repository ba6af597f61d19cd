// Shows what the deployment of a draft would do.

import { capitalize, count } from "../core/format.js";
import { failure, riskNotice } from "../parts/dialog.js";
import { differenceList } from "../parts/differences.js";
import { lines, notice } from "../parts/layout.js";
import { html, nothing } from "../vendor/lit-html.js";

const MAX_APPS = 20;

/** @type {Record<string, string>} */
const ACTIONS = { create: "Creates", update: "Updates", scale: "Scales", remove: "Removes", none: "Does not change" };

/**
 * @param {import("./draft.js").Draft} draft
 * @param {import("../core/api.js").Mistake[]} unplaced the mistakes that no field shows
 */
export function review(draft, unplaced) {
  const { dryRun, error } = draft;
  const mistakes = draft.mistakes().length;
  if (mistakes > 0) {
    const text = unplaced.map(({ path, message }) => (path === "/" ? capitalize(message) : `${path}: ${message}`));
    return notice(
      "bad",
      `${count(mistakes, "mistake")} to correct`,
      text.length > 0 ? lines(text) : "See the marked fields.",
    );
  }
  if (error?.isTemporary && !dryRun)
    return notice("warn", "The definition cannot be checked", capitalize(error.message));
  if (error && error.mistakes.length === 0) return failure(error);
  if (!dryRun) return html`<p class="muted">When the definition is complete, this shows whether the app fits.</p>`;
  if (replacedApp(draft)) return notice("bad", `${replacedApp(draft)} exists already`, "Choose another ID.");
  const apps = dryRun.apps.toSorted((a, b) => Number(b.action === "remove") - Number(a.action === "remove"));
  const further = apps.length - MAX_APPS;
  return [
    apps.slice(0, MAX_APPS).map(appReview),
    further > 0 ? html`<p class="muted">and ${count(further, "further app")}</p>` : nothing,
    dryRun.risks?.length ? riskNotice(dryRun.risks) : nothing,
    dryRun.warnings.length > 0 ? notice("warn", "Warnings", lines(dryRun.warnings)) : nothing,
    dryRun.lockedBy.length > 0 ? notice("warn", "A deployment is still running", "This change replaces it.") : nothing,
  ];
}

/**
 * The existing app that has the id of a new one.
 * @param {import("./draft.js").Draft} draft
 */
function replacedApp(draft) {
  const app = draft.dryRun?.apps[0];
  return !draft.original && draft.isSingleApp() && app?.action !== "create" ? app?.id : undefined;
}

/** @param {Api.DeployPlan["apps"][number]} app */
function appReview({ id, action, differences, fit }) {
  const fits = () => {
    if (!fit) return nothing;
    if (fit.fits) return notice("good", `The agents have room for ${count(fit.needed, "instance")}`);
    return notice("warn", `${count(fit.needed - fit.placed, "instance")} would wait`, capitalize(fit.reason ?? ""));
  };
  return html`<p class=${action === "remove" ? "mistake" : ""}>${ACTIONS[action] ?? action} <strong>${id}</strong></p>
    ${action !== "create" && differences.length > 0 ? differenceList(differences) : nothing}${fits()}`;
}
