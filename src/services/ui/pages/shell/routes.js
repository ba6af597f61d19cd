// The screens with their addresses, and the sections of the navigation.

import { APP_TABS, appScreen } from "../apps/app.js";
import { deploymentList } from "../apps/deployments.js";
import { historyScreen } from "../apps/history.js";
import { appList } from "../apps/list.js";
import { secretList } from "../apps/secrets.js";
import { volumeList } from "../apps/volumes.js";
import { agentList, agentScreen } from "../cluster/agents.js";
import { backupScreen } from "../cluster/backups.js";
import { certificateScreen } from "../cluster/certificates.js";
import { frameworkList, frameworkScreen } from "../cluster/frameworks.js";
import { clusterScreen } from "../cluster/overview.js";
import { sandbox } from "../cluster/sandbox.js";
import { taskScreen } from "../cluster/task.js";
import { taskList } from "../cluster/tasks.js";
import { parameter } from "../core/address.js";
import { createScreen, editScreen } from "../editor/editor.js";
import { JOB_TABS, jobScreen } from "../jobs/job.js";
import { jobList } from "../jobs/list.js";
import { empty } from "../parts/layout.js";
import { html } from "../vendor/lit-html.js";

/**
 * The first part of the address is `name`. `g` and then `key` leads there.
 * @type {{ name: string, title: string, icon: import("../parts/icons.js").Icon, key: string }[]}
 */
export const SECTIONS = [
  { name: "apps", title: "Apps", icon: "app", key: "a" },
  { name: "deployments", title: "Deployments", icon: "deployment", key: "d" },
  { name: "jobs", title: "Jobs", icon: "job", key: "j" },
  { name: "volumes", title: "Volumes", icon: "volume", key: "v" },
  { name: "secrets", title: "Secrets", icon: "lock", key: "s" },
  { name: "cluster", title: "Cluster", icon: "cluster", key: "c" },
  { name: "agents", title: "Agents", icon: "agent", key: "n" },
  { name: "backups", title: "Backups", icon: "backup", key: "b" },
  { name: "certificates", title: "Certificates", icon: "certificate", key: "e" },
  { name: "tasks", title: "Tasks", icon: "task", key: "t" },
  { name: "frameworks", title: "Frameworks", icon: "framework", key: "f" },
];

/**
 * A pattern of an address, and its screen. The screen gets the parts at the stars.
 * @typedef {[string, (...values: string[]) => Content]} Route
 */

/** @type {Route[]} */
const ROUTES = [
  ["apps", () => appList("/")],
  ["group/*", (id) => appList(absolute(id))],
  ["new", createScreen],
  ["apps/*/edit", (id) => editScreen(absolute(id))],
  ...APP_TABS.map(({ part }) => /** @type {Route} */ ([`apps/*/${part}`, (id) => appScreen(absolute(id), part)])),
  ["deployments", deploymentList],
  ["deployments/history", historyScreen],
  ["jobs", jobList],
  ...JOB_TABS.map(({ part }) => /** @type {Route} */ ([`jobs/*/${part}`, (name) => jobScreen(name, part)])),
  ["volumes", volumeList],
  ["secrets", secretList],
  ["cluster", clusterScreen],
  ["agents", agentList],
  ["agents/*", agentScreen],
  ["agents/*/browse", (id) => ({ title: "Files", subtitle: parameter("path"), body: sandbox(id, parameter("path")) })],
  ["backups", backupScreen],
  ["certificates", certificateScreen],
  ["tasks", taskList],
  ["tasks/*", (id) => taskScreen(id, "")],
  ["tasks/*/logs", (id) => taskScreen(id, "logs")],
  ["tasks/*/files", (id) => taskScreen(id, "files")],
  ["frameworks", frameworkList],
  ["frameworks/*", frameworkScreen],
];

/** @param {string} id */
function absolute(id) {
  return `/${id.split("/").filter(Boolean).join("/")}`;
}

/**
 * The parts at the stars, if `parts` match the pattern.
 * @param {string} pattern
 * @param {string[]} parts
 */
export function match(pattern, parts) {
  const wanted = pattern.split("/").filter(Boolean);
  if (wanted.length !== parts.length || wanted.some((part, index) => part !== "*" && part !== parts[index])) return;
  return parts.filter((_, index) => wanted[index] === "*");
}

/** @param {string[]} parts */
export function screenAt(parts) {
  for (const [pattern, screen] of ROUTES) {
    const values = match(pattern, parts);
    if (values) return () => screen(...values);
  }
}

/** @returns {Content} */
export function unknownScreen() {
  const back = html`<a class="button" href="#/">Go to the start page</a>`;
  return {
    title: "Not found",
    body: html`<div class="card">${empty("search", "No page has this address", "", back)}</div>`,
  };
}

/** @param {string[]} parts */
export function sectionOf([first]) {
  return first === "group" || first === "new" ? "apps" : first;
}
