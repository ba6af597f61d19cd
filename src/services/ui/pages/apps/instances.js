// The tab of an app with its instances, what they use, and how to reach them.

import { address, parameter } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { number, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import {
  badge,
  button,
  card,
  code,
  empty,
  externalLink,
  facts,
  link,
  list,
  stat,
  time,
  whenLoaded,
} from "../parts/layout.js";
import { loadStats } from "../parts/load.js";
import { PAGE_SIZE, pagedTable, pageQuery, tableSearch } from "../parts/table.js";
import { healthOf, healthProblem, killInstance, portLinks, taskBadge } from "../parts/task-parts.js";
import { usageCell, usageOf, usageStats } from "../parts/usage.js";
import { html, nothing } from "../vendor/lit-html.js";
import { loadAddresses, loadDefinition } from "./data.js";
import { instanceBar } from "./status.js";

/** @import { Column } from "../parts/table.js" */

/** Shorter lists need no filter. */
const MIN_ROWS_FOR_FILTER = 10;

/** @param {Api.AppStatus} app */
export function instances(app) {
  const { q, sort, offset, limit } = pageQuery();
  const path = withQuery("/mesoform/instances", { app: app.id, q, sort: sort || "id", offset, limit });
  /** @type {import("../core/resources.js").Resource<Page<Instance>>} */
  const page = load(path, { on: ["apps"], slot: `instances ${app.id}` });
  const usage = usageOf(app.id, { app: app.id, q, offset, limit });
  const shown = columns(app, usage, (page.data?.total ?? 0) <= PAGE_SIZE);
  const none = empty("task", q ? "No instance matches" : app.wanted > 0 ? "No instance runs" : "This app is suspended");
  const hasFilter = parameter("q") || (page.data?.total ?? 0) > MIN_ROWS_FOR_FILTER;
  return html`<div class="stats">${countStat(app)}${app.containers ? nothing : usageStats(usage.average, app, " per instance")}</div>
    <section class="card">
      ${hasFilter ? html`<div class="toolbar">${tableSearch("Filter by ID or host")}</div>` : nothing}
      ${whenLoaded(page, (data) => pagedTable("Instances", shown, data, none))}
    </section>
    ${loadStats({ app: app.id })}${addresses(app.id)}`;
}

/** @param {Api.AppStatus} app */
function countStat(app) {
  const counts = [
    app.healthy === null ? "no health check" : `${number(app.healthy)} healthy`,
    app.unhealthy > 0 && `${number(app.unhealthy)} unhealthy`,
    app.starting > 0 && `${number(app.starting)} starting`,
  ];
  const graphic = html`${instanceBar([app])}<p class="muted">${counts.filter(Boolean).join(", ")}</p>`;
  const detail =
    app.running > app.wanted ? `running, ${number(app.wanted)} wanted` : `of ${number(app.wanted)} running`;
  return stat("Instances", number(app.running), detail, graphic);
}

/**
 * @param {Api.AppStatus} app
 * @param {import("../parts/usage.js").UsageHistory} usage
 * @param {boolean} isSortable false with several pages, since the pages of `usage` are sorted by id
 * @returns {Column<Instance>[]}
 */
function columns(app, usage, isSortable) {
  const configuredAt = loadDefinition(app.id).data?.versionInfo.lastConfigChangeAt ?? "";
  const sort = (/** @type {string} */ key) => (isSortable ? key : undefined);
  /** @param {Instance} instance */
  const name = ({ id, version }) => {
    const tag = version < configuredAt ? !app.canary && "old version" : app.canary && "canary";
    return html`${link(code(shortId(id)), "tasks", id)} ${tag ? html`<span class="tag">${tag}</span>` : ""}`;
  };
  /** @param {Instance} instance */
  const state = (instance) => {
    const isHealthy = healthOf(instance);
    if (instance.state === "TASK_RUNNING" && isHealthy === null && app.healthy !== null)
      return badge("busy", "checking");
    return html`${taskBadge(instance.state, isHealthy)}<div class="trouble bad">${healthProblem(instance)}</div>`;
  };
  /** @param {Instance} instance */
  const controls = ({ id, containers }) => {
    // The id of an instance selects the logs of all its containers.
    const subject = containers ? id.split(".").slice(0, -2).join(".") : id;
    const suffix = html`<span class="invisible"> ${shortId(id)}</span>`;
    return html`<div class="actions">
      <a class="button small" href=${address(["tasks", subject, "logs"])}>Log${suffix}</a>
      ${button(html`Kill${suffix}`, () => killInstance(app.id, id), "small")}
    </div>`;
  };
  /** @type {Column<Instance>} */
  const controlsColumn = { title: "Actions", kind: "controls", cell: controls };
  /** @type {Column<Instance>[]} */
  const usageColumns = [
    { title: "CPUs", cell: ({ id }) => usageCell("cpu", usage.tasks.get(id), app.cpus) },
    { title: "Memory", cell: ({ id }) => usageCell("memory", usage.tasks.get(id), app.mem) },
  ];
  return [
    { title: "Instance", cell: name },
    { title: "State", sort: sort("state"), cell: state },
    { title: "Agent", sort: sort("host"), cell: ({ host, slaveId }) => link(host, "agents", slaveId) },
    { title: "Ports", cell: (instance) => list(portLinks(instance)) },
    ...(app.containers ? [{ title: "Containers", cell: containerList }] : usageColumns),
    { title: "Started", sort: sort("-started"), kind: "number", cell: ({ startedAt }) => time(startedAt) },
    ...(isReadOnly() ? [] : [controlsColumn]),
  ];
}

/** @param {Instance} instance */
function containerList({ containers = [] }) {
  return containers.map(
    ({ id, name, state, healthy }) =>
      html`<div class="name">${link(name, "tasks", id)} ${taskBadge(state, healthy)}</div>`,
  );
}

/** @param {string} id */
function addresses(id) {
  const { urls = [], names = [], warnings = [], access, url_hint: hint } = loadAddresses(id).data ?? {};
  if (!access && urls.length + names.length + warnings.length === 0) return nothing;
  return card(
    "Addresses",
    facts([
      ["Reachable by", access],
      ["Load balancer", hint ? `No URL; ${hint}` : list(urls.map((url) => externalLink(url)))],
      ["Names in the cluster", list(names.map((name) => html`<code class="name-chip">${name}</code>`))],
      ["Warnings", warnings.map((warning) => html`<div class="trouble warn">${warning}</div>`)],
    ]),
  );
}
