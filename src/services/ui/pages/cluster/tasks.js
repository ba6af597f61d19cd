// Tables of tasks of all frameworks, as the master knows them.

import { address, parameter, setParameters } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { mebibytes, number, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { choice, empty, link, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageQuery, tableSearch } from "../parts/table.js";
import { taskBadge } from "../parts/task-parts.js";
import { html } from "../vendor/lit-html.js";

/** @type {[string, View][]} */
const STATES = [
  ["", "Active"],
  ["ended", "Ended"],
  ["all", "All"],
];

/** @type {import("../parts/table.js").Column<Api.TaskRow>[]} */
const COLUMNS = [
  { title: "Task", sort: "name", kind: "wide", cell: name },
  { title: "State", sort: "state", cell: ({ state, healthy }) => taskBadge(state, healthy) },
  { title: "Agent", sort: "host", cell: (task) => link(task.host ?? task.agent_id, "agents", task.agent_id) },
  {
    title: "Framework",
    cell: (task) => link(task.framework_name || task.framework_id, "frameworks", task.framework_id),
  },
  { title: "CPUs", kind: "number", cell: ({ resources }) => number(resources.cpus) },
  { title: "Memory", kind: "number", cell: ({ resources }) => mebibytes(resources.mem) },
  { title: "Started", sort: "-started", kind: "number", cell: (task) => time(task.started_at) },
];

/** @param {Api.TaskRow} task */
function name(task) {
  // The ids of other frameworks' tasks need not be unique in the cluster.
  const href = address(["tasks", task.id], { framework: !task.app && task.framework_id });
  const container = /\.instance-[^.]+\.([^._][^.]*)\.\d+$/.exec(task.id)?.[1];
  return html`<a href=${href}>${task.app ?? task.name}${container ? ` (${container})` : ""} <code class="muted">${shortId(task.id)}</code></a>`;
}

/** @param {{ agent?: string, framework?: string }} scope */
export function taskTable(scope) {
  const state = parameter("state");
  const query = { ...scope, ...pageQuery(), state: state !== "all" && (state || "active") };
  /** @type {import("../core/resources.js").Resource<Page<Api.TaskRow>>} */
  const page = load(withQuery("/mesoform/tasks", query), { on: ["tasks"], slot: withQuery("tasks", scope) });
  const columns = COLUMNS.filter(({ title }) => !(title.toLowerCase() in scope));
  const none = empty("task", query.q ? "No task matches" : `No ${query.state || "known"} tasks`);
  return html`<section class="card">
    <div class="toolbar">
      ${tableSearch("Filter by name, ID or host")}
      ${choice("State", STATES, state, (value) => setParameters({ state: value, page: "" }))}
    </div>
    ${whenLoaded(page, (data) => pagedTable("Tasks", columns, data, none))}
  </section>`;
}

/** @returns {Content} */
export function taskList() {
  return { title: "Tasks", subtitle: "The instances of apps, and the tasks of other frameworks", body: taskTable({}) };
}
