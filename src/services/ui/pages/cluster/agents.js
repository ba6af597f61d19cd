// The list of agents, and one agent.

import { withQuery } from "../core/api.js";
import { bytes, capitalize, count, mebibytes, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { bar, meter } from "../parts/graphics.js";
import { badge, card, code, empty, facts, link, notice, stat, tags, time, whenLoaded } from "../parts/layout.js";
import { loadReport, loadStats } from "../parts/load.js";
import { pagedTable, pageQuery, tableSearch } from "../parts/table.js";
import { html } from "../vendor/lit-html.js";
import { taskTable } from "./tasks.js";

/** @import { Resource } from "../core/resources.js" */

export const AGENT_TOPICS = ["agents", "tasks"];

/**
 * @param {Api.AgentRow} agent
 * @returns {[Tone, string]}
 */
export function agentState({ state, drained, obstacles }) {
  if (state !== "active") return [state === "unreachable" ? "bad" : "warn", state];
  if (drained) return ["idle", "drained"];
  return obstacles.some(({ blocks }) => blocks === "all") ? ["warn", "blocked"] : ["good", "active"];
}

/**
 * How much of each resource tasks have reserved.
 * @param {{ used: Api.Amounts, total: Api.Amounts }} resources
 */
export function resourceStats({ used, total }) {
  /** @type {(title: string, kind: "cpu" | "memory" | "disk", name: keyof Api.Amounts, format: (value: number) => string) => View} */
  const share = (title, kind, name, format) => {
    const free = format(Math.max(total[name] - used[name], 0));

    const graphic = html`${bar([[kind, used[name]]], total[name])}<p class="muted">${free} free</p>`;
    return stat(title, format(used[name]), `of ${format(total[name])}`, graphic);
  };
  return [
    share("Reserved CPUs", "cpu", "cpus", number),
    share("Reserved memory", "memory", "mem", mebibytes),
    share("Reserved disk", "disk", "disk", mebibytes),
  ];
}

/**
 * @param {Resource<Api.LoadReport>} report
 * @returns {import("../parts/table.js").Column<Api.AgentRow>[]}
 */
function columns({ data, error }) {
  const hosts = new Map(Object.entries(data?.hosts ?? {}));
  /** @type {(kind: "cpu" | "memory" | "disk", name: keyof Api.Load, format: (value: number) => string) => (agent: Api.AgentRow) => View} */
  const real =
    (kind, name, format) =>
    ({ host, state }) => {
      const found = state !== "unreachable" && hosts.get(host);
      if (found) return meter(kind, found.now[name], found.capacity[name], format);
      return html`<span class="muted">${data || error ? "no figures" : "…"}</span>`;
    };
  return [
    { title: "Host", sort: "host", kind: "wide", cell: (it) => [link(it.host, "agents", it.id), tags(it.attributes)] },
    { title: "State", sort: "state", cell: (agent) => badge(...agentState(agent)) },
    { title: "Tasks", sort: "-tasks", kind: "number", cell: ({ tasks }) => number(tasks) },
    { title: "Used CPUs", cell: real("cpu", "cpus", (value) => number(value, 2)) },
    { title: "Reserved CPUs", sort: "-cpus", cell: ({ used, total }) => meter("idle", used.cpus, total.cpus, number) },
    { title: "Used memory", cell: real("memory", "memoryBytes", bytes) },
    {
      title: "Reserved memory",
      sort: "-mem",
      cell: ({ used, total }) => meter("idle", used.mem, total.mem, mebibytes),
    },
    { title: "Used disk", cell: real("disk", "diskBytes", bytes) },
  ];
}

/** @returns {Content} */
export function agentList() {
  /** @type {Resource<Api.AgentList>} */
  const page = load(withQuery("/mesoform/agents", pageQuery()), { on: AGENT_TOPICS, slot: "agents" });
  const report = loadReport({});
  const totals = page.data?.totals;
  const none = empty("agent", totals?.agents ? "No agent matches" : "No agent has joined yet");
  return {
    title: "Agents",
    subtitle: totals && `${number(totals.active)} of ${count(totals.agents, "agent")} active`,
    body: html`<section class="card agents">
      <div class="toolbar">${tableSearch("Filter by host or attribute")}</div>
      ${whenLoaded(page, (data) => pagedTable("Agents", columns(report), data, none))}
      <footer>Used: what all processes of the host use. Reserved: what its tasks have asked for.</footer>
    </section>`,
  };
}

/**
 * @param {string} id or the name of its host
 * @returns {Resource<Api.AgentRow>}
 */
export function loadAgent(id) {
  return load(`/mesoform/agents/${encodeURIComponent(id)}`, { on: AGENT_TOPICS });
}

/**
 * @param {string} id or the name of its host
 * @returns {Content}
 */
export function agentScreen(id) {
  const agent = loadAgent(id);
  return {
    title: agent.data?.host ?? id,
    crumbs: [["Agents", "#/agents"]],
    badge: agent.data && badge(...agentState(agent.data)),
    subtitle: agent.data?.address,
    body: whenLoaded(agent, agentDetails),
  };
}

/** @param {Api.AgentRow} agent */
function agentDetails(agent) {
  const obstacles = agent.obstacles.map(({ blocks, reason }) =>
    notice("warn", `This agent cannot start ${blocks === "all" ? "tasks" : blocks}`, capitalize(reason)),
  );
  const details = facts([
    ["ID", code(agent.id)],
    ["Attributes", tags(agent.attributes)],
    ["Registered", time(agent.registered_at)],
  ]);
  return html`${obstacles}<div class="stats">${resourceStats(agent)}</div>
    ${loadStats({ host: agent.id })}${taskTable({ agent: agent.id })}${card("Details", details)}`;
}
