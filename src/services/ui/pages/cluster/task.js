// One task: its state and usage, its log, and its sandbox.

import { address, crumbsOf, parameter } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { capitalize, fullTime, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { button, card, code, facts, link, list, tabs, tags, time, whenLoaded } from "../parts/layout.js";
import { logs } from "../parts/logs.js";
import { table } from "../parts/table.js";
import { healthOf, healthProblem, killInstance, portLinks, taskBadge } from "../parts/task-parts.js";
import { usageOf, usageStats } from "../parts/usage.js";
import { html, nothing } from "../vendor/lit-html.js";
import { sandbox } from "./sandbox.js";

/** @import { Resource } from "../core/resources.js" */

/** @type {[string, string][]} */
const TABS = [
  ["", "Overview"],
  ["logs", "Log"],
  ["files", "Files"],
];

/**
 * @param {string} id
 * @param {string} tab
 * @returns {Content}
 */
export function taskScreen(id, tab) {
  const framework = parameter("framework");
  /** @type {Resource<Api.TaskDetails>} */
  const resource = load(withQuery(`/mesoform/tasks/${encodeURIComponent(id)}`, { framework }), { on: ["tasks"] });
  const task = resource.data;
  const instance = task?.app ? loadInstance(task.app, id) : undefined;
  /** @param {Api.TaskDetails} found */
  const details = (found) => (tab === "files" ? sandbox(found.agent_id, found.sandbox) : overview(found, instance));
  /** @type {[string, string][]} */
  const crumbs = task?.app
    ? [...crumbsOf(task.app), [task.app.split("/").at(-1) ?? "", address(["apps", task.app])]]
    : [["Tasks", "#/tasks"]];
  return {
    title: task?.app ? `Instance ${shortId(id)}` : task?.name || shortId(id),
    crumbs,
    badge: task && taskBadge(task.state, instance ? healthOf(instance) : task.healthy),
    subtitle: task?.host && `On ${task.host}`,
    actions: instance && !isReadOnly() ? button("Kill", () => killInstance(instance.appId, id)) : "",
    // An agent may have the log of a task that the master has forgotten.
    body: [
      tabs(["tasks", id], TABS, tab, { framework }),
      tab === "logs" ? logs({ task: id }) : whenLoaded(resource, details),
    ],
  };
}

/**
 * What the scheduler knows of a task that has not ended.
 * @param {string} app
 * @param {string} id
 */
function loadInstance(app, id) {
  /** @type {Resource<Page<Instance>>} */
  const page = load(withQuery("/mesoform/instances", { app, q: shortId(id) }), { on: ["apps"] });
  return page.data?.items.find((instance) => (instance.containers ?? [instance]).some((task) => task.id === id));
}

/**
 * @param {Api.TaskDetails} task
 * @param {Instance | undefined} instance
 */
function overview(task, instance) {
  const details = facts([
    ["ID", code(task.id)],
    ["App", task.app && link(task.app, "apps", task.app)],
    ["Version", instance && fullTime(instance.version)],
    ["Image", code(task.image)],
    ["Agent", link(task.host ?? task.agent_id, "agents", task.agent_id)],
    ["Framework", link(task.framework_name || task.framework_id, "frameworks", task.framework_id)],
    ["Ports", list(instance ? portLinks(instance) : [])],
    ["IP addresses", list(instance?.ipAddresses.map(({ ipAddress }) => code(ipAddress)) ?? [])],
    ["Failed check", instance && healthProblem(instance)],
    ["Labels", tags(task.labels)],
  ]);
  /** @type {import("../parts/table.js").Column<Api.TaskDetails["statuses"][number]>[]} */
  const columns = [
    { title: "State", cell: ({ state, healthy }) => taskBadge(state, healthy) },
    { title: "Message", kind: "wide", cell: ({ message }) => capitalize(message ?? "") },
    { title: "Time", kind: "number", cell: ({ timestamp }) => time(timestamp) },
  ];
  const usage = () =>
    usageStats(usageOf(task.id, { id: task.id, framework: task.framework_id }).average, task.resources);
  return html`${task.state === "TASK_RUNNING" ? html`<div class="stats">${usage()}</div>` : nothing}
    <div class="columns">
      ${card("Details", details)}${card("History", table("History", columns, task.statuses.toReversed()))}
    </div>`;
}
