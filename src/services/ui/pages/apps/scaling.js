// The tab of an app with its demand, its instances, and the reasons for their changes.

import { pathOf, request } from "../core/api.js";
import { capitalize, count, number } from "../core/format.js";
import { load, refresh } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { confirmChange } from "../parts/dialog.js";
import { timeChart } from "../parts/graphics.js";
import { button, card, empty, notice, stat, time, whenLoaded } from "../parts/layout.js";
import { table } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

/** @param {Api.AppStatus} app */
export function scaling(app) {
  if (!app.scaling) {
    const text = "The labels MESOFORM_SCALE_METRIC, MESOFORM_SCALE_MAX and MESOFORM_SCALE_TARGET switch it on.";
    return html`<div class="card">${empty("app", "This app is not autoscaled", text)}</div>`;
  }
  /** @type {import("../core/resources.js").Resource<Api.ScalingDetails>} */
  const details = load(pathOf("/mesoform/scaling", app.id), { on: ["apps"], every: 2000 });
  return whenLoaded(details, (data) => [
    data.problem && notice("warn", "The demand is not fully known, so no instance stops", capitalize(data.problem)),
    html`<div class="stats">${stats(app, data)}</div>`,
    html`<div class="columns">${charts(data)}</div>`,
    decisions(data),
  ]);
}

/** @param {Api.AppStatus} app */
export function pauseNotice({ id, scaling }) {
  if (!scaling?.paused) return nothing;
  const resume = isReadOnly() ? "" : button("Resume autoscaling", () => setPaused(id, false), "small");
  return notice("warn", "Autoscaling is paused", "The number of instances does not follow the demand.", resume);
}

/**
 * @param {string} id
 * @param {boolean} paused
 */
function setPaused(id, paused) {
  const verb = paused ? "Pause" : "Resume";
  const effect = paused ? "keeps its current number of instances" : "follows its demand again";
  confirmChange({
    title: `${verb} autoscaling?`,
    body: () => html`<p>${id} ${effect}.</p>`,
    verb,
    async run() {
      await request("PATCH", pathOf("/mesoform/scaling", id), { paused });
      refresh(["apps"]);
      return `${verb}d the autoscaling of ${id}`;
    },
  });
}

/**
 * @param {Api.AppStatus} app
 * @param {Api.ScalingDetails} details
 */
function stats(app, { metric, min, max, target, unit, demand, instances, fallsInSeconds, priority, preemptible }) {
  const limits = max === null ? "" : `, from ${number(min)} to ${number(max)}`;
  const fall = fallsInSeconds === null ? "" : `; fewer in ${number(fallsInSeconds)} s`;
  const value = demand === null ? "–" : number(demand);
  return [
    target === null ? nothing : stat("Demand", value, `${unit || metric}, ${number(target)} per instance`),
    stat("Instances", number(app.running), `of ${number(instances)}${limits}${fall}`),
    stat(
      "Priority",
      number(priority),
      preemptible ? `makes room, down to ${count(min, "instance")}` : "keeps its room",
    ),
  ];
}

/** @param {Api.ScalingDetails} details */
function charts({ samples, target }) {
  const times = samples.map((sample) => sample.time);
  /** @type {import("../parts/graphics.js").Series[]} */
  const instances = [
    { kind: "good", title: "Running", values: samples.map((sample) => sample.running) },
    { kind: "idle", title: "Wanted", values: samples.map((sample) => sample.wanted) },
  ];
  /** @type {import("../parts/graphics.js").Series[]} */
  const demand = [
    { kind: "cpu", title: "Demand", values: samples.map((sample) => sample.demand) },
    { kind: "idle", title: "Capacity", values: samples.map((sample) => sample.running * (target ?? 0)) },
  ];
  /**
   * @param {string} title
   * @param {import("../parts/graphics.js").Series[]} series
   */
  const chart = (title, series) => {
    const legend = series.map(({ kind, title }) => html`<span class=${kind}>${title}</span>`);
    return card(title, timeChart(times, series), html`<div class="legend" aria-hidden="true">${legend}</div>`);
  };
  return [target === null ? nothing : chart("Demand", demand), chart("Instances", instances)];
}

/** @param {Api.ScalingDetails} details */
function decisions({ id, metric, paused, decisions }) {
  /** @type {import("../parts/table.js").Column<Api.ScalingDetails["decisions"][number]>[]} */
  const columns = [
    { title: "Instances", cell: ({ from, to }) => (from === to ? number(to) : `${number(from)} → ${number(to)}`) },
    { title: "Reason", kind: "wide", cell: ({ reason }) => capitalize(reason) },
    { title: "Time", kind: "number", cell: (decision) => time(decision.time) },
  ];
  const pause = html`<div class="actions">${button("Pause autoscaling", () => setPaused(id, true), "small")}</div>`;
  return card(
    "Changes",
    decisions.length > 0 ? table("Changes", columns, decisions) : html`<p class="remark">There are none yet.</p>`,
    metric && !paused && !isReadOnly() ? pause : nothing,
  );
}
