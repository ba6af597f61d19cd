// The apps and groups within a group.

import { address, crumbsOf, groupAddress, groupsAbove, parameter, setParameters } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { capitalize, count, MEBIBYTE, matches, mebibytes, number, sum } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { icon } from "../parts/icons.js";
import { button, choice, empty, externalLink, time, whenLoaded } from "../parts/layout.js";
import { loadReport } from "../parts/load.js";
import { menu } from "../parts/menu.js";
import { problemNotice } from "../parts/problems.js";
import { pagedTable, pageOf, sorted, tableSearch } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { appActions, createGroup, groupActions } from "./actions.js";
import { loadGroups, loadOverview } from "./data.js";
import { firstApp } from "./first-app.js";
import { appBadge, instanceMeter, STATES, toneOf, troubleOf } from "./status.js";

/** @import { Column } from "../parts/table.js" */
/** @typedef {{ id: string, name: string, depth: number, apps: Api.AppStatus[], app?: Api.AppStatus }} Row an app or a group */

const MAX_PROBLEMS = 4;

/** @param {Row} row */
const cpus = ({ app, apps }) => app?.cpus ?? sum(apps, (each) => each.cpus * each.wanted);
/** @param {Row} row */
const memory = ({ app, apps }) => (app ? instanceMemory(app) : sum(apps, (each) => instanceMemory(each) * each.wanted));

/**
 * The MiB of one instance. Without a limit, `mem` says nothing about the use, so this is the use; 0 if it is unknown.
 * @param {Api.AppStatus} app
 */
function instanceMemory({ id, mem, unlimitedMem, running }) {
  if (!unlimitedMem) return mem;
  const used = loadReport({}).data?.apps?.[id]?.memoryBytes ?? 0;
  return running > 0 ? used / running / MEBIBYTE : 0;
}

/** @param {Row} row */
function memoryCell(row) {
  const size = memory(row);
  if (size === 0 && row.apps.some((app) => app.unlimitedMem)) return "no limit";
  if (!row.app) return `${mebibytes(size)} in all`;
  return mebibytes(size) + (row.app.unlimitedMem ? " used" : "");
}

/** @type {Record<string, (row: Row) => string | number>} */
const SORT_KEYS = {
  id: (row) => row.id,
  state: (row) => [...STATES.keys()].indexOf(row.app?.state ?? ""),
  instances: (row) => row.app?.wanted ?? 0,
  cpus,
  mem: memory,
  changed: (row) => row.app?.version ?? "",
};

/**
 * @param {string} group
 * @returns {Content}
 */
export function appList(group) {
  const isRoot = group === "/";
  const overview = loadOverview();
  const apps = overview.data?.apps.filter((app) => isRoot || app.id.startsWith(`${group}/`)) ?? [];
  const root = loadGroups().data;
  const groups = root && groupIds(root);
  const exists = apps.length > 0 || (groups?.includes(group) ?? true);
  const instances = sum(apps, (app) => app.running);
  const others = [{ text: "New group", run: () => createGroup(group) }, ...(isRoot ? [] : groupActions(group, apps))];
  const actions = html`
    <a class="button primary" href=${address(["new"], { group: !isRoot && group })}>${icon("plus")}New app</a>
    ${menu("More actions", others)}`;
  const subgroups = groups?.filter((id) => id !== group && (isRoot || id.startsWith(`${group}/`))) ?? [];
  const content = () => {
    if (apps.length > 0 || subgroups.length > 0) return filteredTable(group, apps, subgroups);
    return isRoot ? firstApp() : empty("folder", exists ? "This group is empty" : "This group does not exist");
  };
  return {
    title: isRoot ? "Apps" : (group.split("/").at(-1) ?? group),
    crumbs: isRoot ? [] : crumbsOf(group),
    subtitle: apps.length > 0 ? `${count(apps.length, "app")} with ${count(instances, "running instance")}` : "",
    actions: isReadOnly() || !exists ? "" : actions,
    body: html`${isRoot ? problemNotice(MAX_PROBLEMS) : nothing}<section class="card apps">${whenLoaded(overview, content)}</section>`,
  };
}

/**
 * @param {Group} group
 * @returns {string[]}
 */
function groupIds(group) {
  return [group.id, ...group.groups.flatMap(groupIds)];
}

/**
 * @param {string} group
 * @param {Api.AppStatus[]} apps
 * @param {string[]} subgroups
 */
function filteredTable(group, apps, subgroups) {
  const [text, state, label] = [parameter("q"), parameter("state"), parameter("label")];
  const labelled = label ? appsWithLabel(label) : undefined;
  const found = apps.filter((app) => matches(`${app.id} ${app.image ?? ""}`, text) && (labelled?.has(app.id) ?? true));
  const shown = found.filter((app) => !state || app.state === state);
  const rows = text || state || label || parameter("sort") ? flatRows(shown) : treeRows(group, shown, subgroups);
  const clear = button("Clear the filters", () => setParameters({ q: "", state: "", label: "" }));
  const removeLabel = html`Label ${label}<span class="invisible">: remove this filter</span>${icon("close")}`;
  const rowClass = (/** @type {Row} */ row) => (row.app ? "" : "group");
  return html`<div class="toolbar">
      ${tableSearch("Filter by name or image")}
      ${label ? button(removeLabel, () => setParameters({ label: "" })) : nothing}
      ${stateFilter(found, state)}
    </div>
    ${pagedTable("Apps and groups", columns(), pageOf(rows), empty("search", "No app matches", "", clear), rowClass)}`;
}

/** @param {string} label `NAME=VALUE`, or only a name */
function appsWithLabel(label) {
  const [name = "", ...value] = label.split("=");
  const parts = value.length > 0 ? [name, value.join("=")] : [name];
  const selector = parts.map((part) => part.replace(/[^\w.-]/gu, "\\$&")).join("==");
  /** @type {{ apps: { id: string }[] } | undefined} */
  const found = load(withQuery("/mesoform/apps", { label: selector }), { on: ["apps"] }).data;
  return new Set(found?.apps.map((app) => app.id));
}

/**
 * @param {Api.AppStatus[]} apps
 * @param {string} current
 */
function stateFilter(apps, current) {
  /** @type {[string, View][]} */
  const options = [["", html`All <span class="count">${number(apps.length)}</span>`]];
  for (const [state, tone] of STATES) {
    const amount = apps.filter((app) => app.state === state).length;
    const text = html`${capitalize(state)} <span class="count ${tone}">${number(amount)}</span>`;
    if (amount > 0 || state === current) options.push([state, text]);
  }
  return choice("State", options, current, (state) => setParameters({ state, page: "" }));
}

/**
 * @param {Api.AppStatus[]} apps
 * @returns {Row[]}
 */
function flatRows(apps) {
  const rows = apps.map((app) => ({ id: app.id, name: app.id, depth: 0, apps: [app], app }));
  return sorted(rows, SORT_KEYS);
}

/**
 * Each group is followed by its own apps, and then by its subgroups.
 * @param {string} top
 * @param {Api.AppStatus[]} apps
 * @param {string[]} subgroups
 */
function treeRows(top, apps, subgroups) {
  const skipped = top === "/" ? 0 : groupsAbove(top).length + 1;
  /** @type {(id: string) => Row} */
  const row = (id) => ({ id, name: id.split("/").at(-1) ?? "", depth: groupsAbove(id).length - skipped, apps: [] });
  const groups = new Map(subgroups.map((id) => [id, row(id)]));
  for (const app of apps) {
    for (const id of groupsAbove(app.id).slice(skipped)) {
      const group = groups.get(id) ?? row(id);
      group.apps.push(app);
      groups.set(id, group);
    }
  }
  const rows = [...apps.map((app) => ({ ...row(app.id), apps: [app], app })), ...groups.values()];
  // These separators sort before all characters of names, and that of an app before that of a group.
  const key = (/** @type {Row} */ { id, app }) => (app ? id.replace(/\/(?=[^/]*$)/, " ") : id).replaceAll("/", "!");
  const keyed = rows.map((item) => ({ item, key: key(item) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ item }) => item);
}

/** @returns {Column<Row>[]} */
function columns() {
  /** @type {{ apps: Record<string, Api.Addresses> } | undefined} */
  const addresses = load("/mesoform/addresses", { on: ["apps"] }).data;

  /** @type {Column<Row>} */
  const controls = {
    title: "Actions",
    kind: "controls",
    cell: ({ id, app, apps }) => menu(`Actions for ${id}`, app ? appActions(app) : groupActions(id, apps)),
  };
  return [
    { title: "Name", sort: "id", cell: nameCell },
    { title: "State", sort: "state", cell: ({ app }) => (app ? appBadge(app) : "") },
    { title: "Instances", sort: "-instances", cell: ({ apps }) => (apps.length > 0 ? instanceMeter(apps) : "") },
    { title: "Details", kind: "wide", cell: ({ id, app }) => (app ? detailsCell(app, addresses?.apps[id]) : "") },
    { title: "CPUs", sort: "-cpus", kind: "number", cell: (row) => number(cpus(row)) + (row.app ? "" : " in all") },
    { title: "Memory", sort: "-mem", kind: "number", cell: memoryCell },
    { title: "Changed", sort: "-changed", kind: "number", cell: ({ app }) => time(app?.version) },
    ...(isReadOnly() ? [] : [controls]),
  ];
}

/**
 * Why the app does not run, or else where it answers.
 * @param {Api.AppStatus} app
 * @param {Api.Addresses | undefined} addresses
 */
function detailsCell(app, addresses) {
  const [trouble, url, name] = [troubleOf(app), addresses?.urls[0], addresses?.names[0]];
  if (trouble) return html`<div class="trouble ${toneOf(app)}" title=${trouble}>${causeFirst(trouble)}</div>`;
  if (url) return externalLink(url, url.replace(/^https?:\/\//, ""));
  return name ? html`<span class="muted">${name}</span>` : "";
}

/**
 * The cell has room for two lines, and all apps that wait have the same beginning.
 * @param {string} trouble
 */
function causeFirst(trouble) {
  return capitalize(trouble.replace(/^[^:]* could not be (launched|replaced) for \d+ s: /, ""));
}

/** @param {Row} row */
function nameCell({ id, name, depth, app, apps }) {
  const pod = app?.containers && `pod of ${app.containers.join(", ")}`;
  const detail = app ? (pod ?? app.image?.split("@")[0]?.split("/").at(-1)) : count(apps.length, "app");
  return html`<div class="name" .style=${`--depth: ${depth}`}>
    ${icon(app ? "app" : "folder")}<a href=${app ? address(["apps", id]) : groupAddress(id)} title=${id}>${name}</a>
    <span class="muted">${detail}</span>
  </div>`;
}
