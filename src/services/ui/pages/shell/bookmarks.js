// Translates the addresses of the web UIs of Marathon and Mesos.

import { createGroup } from "../apps/actions.js";
import { address } from "../core/address.js";
import { match, screenAt } from "./routes.js";

/**
 * Patterns of addresses without a screen, and the addresses that replace them.
 * @type {[string, (...values: string[]) => string][]}
 */
const MOVED = [
  ["", () => address([document.documentElement.dataset.start ?? "apps"])],
  ["about", () => "#/cluster"],
  ["roles", () => "#/frameworks"],
  ["offers", () => "#/frameworks"],
  ["maintenance", () => "#/agents"],
  ["apps/*/*", (_app, task) => address(["tasks", task])],
  ["agents/*/frameworks/*", (agent) => address(["agents", agent])],
  // Each task has an executor with the same id.
  ["agents/*/frameworks/*/executors/*", (_agent, framework, task) => address(["tasks", task], { framework })],
  [
    "agents/*/frameworks/*/executors/*/browse",
    (_agent, framework, task) => address(["tasks", task, "files"], { framework }),
  ],
  [
    "agents/*/frameworks/*/executors/*/tasks/*/browse",
    (_agent, framework, _executor, task) => address(["tasks", task, "files"], { framework }),
  ],
];

/** @type {Record<string, string>} */
const STATES = { delayed: "failing", unhealthy: "failing", healthy: "running" };

/**
 * The address that replaces an old one.
 * @param {string[]} parts
 * @param {URLSearchParams} query
 * @returns {string | undefined}
 */
export function newAddress(parts, query) {
  if (parts[0] === "slaves") return address(["agents", ...parts.slice(1)], Object.fromEntries(query));
  if (query.has("modal")) return ofDialog(parts, query.get("modal") ?? "");
  if ([...query.keys()].some((name) => name.startsWith("filter"))) return ofFilters(parts, query);
  if (screenAt(parts)) return;
  for (const [pattern, replace] of MOVED) {
    const values = match(pattern, parts);
    if (values) return replace(...values);
  }
}

/**
 * @param {string[]} parts
 * @param {string} dialog
 */
function ofDialog(parts, dialog) {
  const group = parts[0] === "group" ? parts[1] : undefined;
  if (dialog === "new-app") return address(["new"], { group });
  // Ids may contain `--`, versions do not.
  const [, app, version] = /^edit-app--(.+?)(?:--(\d{4}-[\d-]+T.*))?$/.exec(dialog) ?? [];
  if (app) return address(["apps", app, "edit"], { version });
  if (dialog === "new-group") queueMicrotask(() => createGroup(group ?? "/"));
  return address(parts);
}

/**
 * Marathon's filters are lists. The first element of each applies.
 * @param {string[]} parts
 * @param {URLSearchParams} query
 */
function ofFilters(parts, query) {
  /** @param {string} prefix */
  const first = (prefix) => [...query].find(([name]) => name.startsWith(prefix))?.[1];
  const state = (first("filterStatus") ?? first("filterHealth"))?.split(",")[0] ?? "";
  const filters = {
    q: first("filterText"),
    state: Object.hasOwn(STATES, state) ? STATES[state] : state,
    label: first("filterLabels")?.replace(/[:,]/, "="),
  };
  return address(parts.length > 0 ? parts : ["apps"], filters);
}
