// The canary of an app: the figures of both versions, and the decision.

import { pathOf, request } from "../core/api.js";
import { count, duration, fullTime, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { confirmChange } from "../parts/dialog.js";
import { button, card, whenLoaded } from "../parts/layout.js";
import { table } from "../parts/table.js";
import { html } from "../vendor/lit-html.js";
import { rollBackDeployment } from "./actions.js";

const REFRESH_MS = 2000;

const timeOf = (/** @type {number | null | undefined} */ millis) =>
  typeof millis === "number" ? duration(millis) : "";

/** @type {import("../parts/table.js").Column<Api.VersionFigures & { name: string }>[]} */
const COLUMNS = [
  {
    title: "Version",
    kind: "wide",
    cell: ({ name, version }) => html`${name} <span class="muted">${fullTime(version)}</span>`,
  },
  { title: "Requests", kind: "number", cell: ({ requests }) => number(requests) },
  {
    title: "Errors",
    kind: "number",
    cell: ({ errors, requests }) => (errors > 0 ? `${number(errors)} (${number((100 * errors) / requests, 1)}%)` : "0"),
  },
  { title: "Median", kind: "number", cell: ({ medianMillis }) => timeOf(medianMillis) },
  { title: "99%", kind: "number", cell: ({ p99Millis }) => timeOf(p99Millis) },
];

/**
 * @param {string} id
 * @param {Api.CanaryStatus} canary
 * @param {Deployment} deployment
 */
export function canaryCard(id, { percent, ready, wanted }, deployment) {
  /** @type {import("../core/resources.js").Resource<Api.CanaryFigures>} */
  const figures = load(pathOf("/mesoform/canary", id), { every: REFRESH_MS });
  /** @param {Api.CanaryFigures} data */
  const show = ({ stable, canary, notices }) => [
    table("Versions", COLUMNS, [
      { name: "Stable", ...stable },
      { name: "Canary", ...canary },
    ]),
    notices.map((text) => html`<p class="remark">${text}</p>`),
  ];
  const state = html`<span class="muted">${number(ready)} of ${count(wanted, "instance")} ready</span>`;
  const buttons = html`<div class="actions">${canaryButtons(id, deployment)}</div>`;
  return card(`A canary gets ${percent}% of the requests`, whenLoaded(figures, show), [state, buttons]);
}

/**
 * @param {string} id
 * @param {Deployment} deployment
 */
export function canaryButtons(id, deployment) {
  if (isReadOnly()) return "";
  return [
    button("Roll back", () => rollBackDeployment(deployment), "small"),
    button("Promote", () => promote(id), "small"),
  ];
}

/** @param {string} id */
function promote(id) {
  confirmChange({
    title: "Promote the canary?",
    body: () => html`<p>This replaces all instances of ${id} with the canary's version.</p>`,
    verb: "Promote",
    async run() {
      await request("POST", pathOf("/mesoform/promote", id));
      return `Promoting the canary of ${id}`;
    },
  });
}
