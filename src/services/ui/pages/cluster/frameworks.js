// The list of frameworks, and one framework.

import { mebibytes, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { badge, card, code, empty, externalLink, facts, link, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageOf } from "../parts/table.js";
import { html } from "../vendor/lit-html.js";
import { taskTable } from "./tasks.js";

/** @returns {import("../core/resources.js").Resource<{ items: Api.FrameworkRow[] }>} */
function loadFrameworks() {
  return load("/mesoform/frameworks", { on: ["frameworks", "tasks"] });
}

/** @param {Api.FrameworkRow} framework */
function stateBadge({ state }) {
  return badge(state === "connected" ? "good" : state === "completed" ? "idle" : "warn", state);
}

/** @type {import("../parts/table.js").Column<Api.FrameworkRow>[]} */
const COLUMNS = [
  { title: "Name", kind: "wide", cell: ({ name, id }) => link(name || id, "frameworks", id) },
  { title: "State", cell: stateBadge },
  { title: "Host", cell: ({ host }) => host ?? "" },
  { title: "Roles", cell: ({ roles }) => roles.join(", ") },
  { title: "Tasks", kind: "number", cell: ({ tasks }) => number(tasks) },
  { title: "Offers", kind: "number", cell: ({ offers }) => number(offers) },
  { title: "CPUs", kind: "number", cell: ({ used }) => number(used.cpus) },
  { title: "Memory", kind: "number", cell: ({ used }) => mebibytes(used.mem) },
  { title: "Registered", kind: "number", cell: (framework) => time(framework.registered_at) },
];

/** @returns {Content} */
export function frameworkList() {
  const none = empty("framework", "No framework has registered");
  const content = whenLoaded(loadFrameworks(), ({ items }) => pagedTable("Frameworks", COLUMNS, pageOf(items), none));
  return {
    title: "Frameworks",
    subtitle: "The schedulers that start tasks in this cluster",
    body: html`<section class="card">${content}</section>`,
  };
}

/**
 * @param {string} id
 * @returns {Content}
 */
export function frameworkScreen(id) {
  const all = loadFrameworks();
  const framework = all.data?.items.find((found) => found.id === id);
  return {
    title: framework?.name || id,
    crumbs: [["Frameworks", "#/frameworks"]],
    badge: framework && stateBadge(framework),
    body: whenLoaded(all, () => (framework ? details(framework) : empty("search", "This framework is not known"))),
  };
}

/** @param {Api.FrameworkRow} framework */
function details({ id, host, user, roles, webui_url, used, registered_at }) {
  const known = facts([
    ["ID", code(id)],
    ["Host", host],
    ["User", user],
    ["Roles", roles.join(", ")],
    ["Web UI", webui_url && externalLink(webui_url)],
    ["Reserved", `${number(used.cpus)} CPUs, ${mebibytes(used.mem)} of memory`],
    ["Registered", time(registered_at)],
  ]);
  return [card("Details", known), taskTable({ framework: id })];
}
