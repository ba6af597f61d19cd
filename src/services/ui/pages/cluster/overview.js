// The whole cluster: its resources, a picture of its agents, and the health of its services.

import { address } from "../core/address.js";
import { capitalize, count, mebibytes, number } from "../core/format.js";
import { load } from "../core/resources.js";
import { bar } from "../parts/graphics.js";
import { badge, card, empty, link, stat, whenLoaded } from "../parts/layout.js";
import { loadStats } from "../parts/load.js";
import { hasFailures, loadHealth, problemNotice } from "../parts/problems.js";
import { html, nothing } from "../vendor/lit-html.js";
import { AGENT_TOPICS, agentState, resourceStats } from "./agents.js";

/** @import { Resource } from "../core/resources.js" */

/** Up to this number, each agent has a tile with its name and figures. More agents get a small square each. */
const MAX_TILES = 48;
const MAX_SQUARES = 1000;
const MAX_JOB_PROBLEMS = 10;

/** A line for each of the first jobs that need attention. */
export function jobProblems() {
  const { job_problems: found = [], jobs_with_problems: total = 0 } = loadHealth().data ?? {};
  /** @param {Api.JobProblem} problem */
  const line = ({ job, kind, cause, remedy }) =>
    html`The job ${link(job, "jobs", job)} is ${kind}: ${cause}. ${capitalize(remedy)}.`;
  const more = total > MAX_JOB_PROBLEMS ? [html`And ${number(total - MAX_JOB_PROBLEMS)} more`] : [];
  return [...found.slice(0, MAX_JOB_PROBLEMS).map(line), ...more];
}

/** @returns {Content} */
export function clusterScreen() {
  const health = loadHealth().data;
  /** @type {Resource<Api.AgentList>} */
  const agents = load(`/mesoform/agents?sort=host&limit=${MAX_SQUARES}`, { on: AGENT_TOPICS });
  return {
    title: "Cluster",
    badge: health && (hasFailures() ? badge("warn", "degraded") : badge("good", "healthy")),
    subtitle: health?.cluster,
    body: [problemNotice(), whenLoaded(agents, resources), health && services(health)],
  };
}

/** @param {Api.AgentList} page */
function resources({ totals, items }) {
  /** @type {[Tone, number][]} */
  const parts = [
    ["good", totals.active],
    ["bad", totals.agents - totals.active],
  ];
  const graphic = html`${bar(parts, totals.agents)}<p class="muted">${count(totals.tasks, "task")}</p>`;
  const legend = html`<div class="legend">
    <span class="cpu">CPUs</span><span class="memory">Memory</span>
    <a href="#/agents">All ${count(totals.agents, "agent")}</a>
  </div>`;
  return html`<div class="stats">
      ${stat("Agents", number(totals.active), `of ${number(totals.agents)} active`, graphic)}${resourceStats(totals)}
    </div>
    ${loadStats({})}${card("Reserved on each agent", picture(items), legend)}`;
}

/** @param {Api.AgentRow[]} agents */
function picture(agents) {
  if (agents.length === 0) return empty("agent", "No agent has joined yet");
  // Leave out a domain that all hosts have.
  const domain = /\.[a-z].*/i.exec(agents[0]?.host ?? "")?.[0] ?? "";
  const suffix = agents.every(({ host }) => host.endsWith(domain)) ? domain : "";
  if (agents.length <= MAX_TILES) return html`<div class="tiles">${agents.map((agent) => tile(agent, suffix))}</div>`;
  // Hundreds of links would obstruct keyboards and screen readers. The list of agents has the same figures.
  return html`<div class="squares" aria-hidden="true">${agents.map(square)}</div>`;
}

/**
 * @param {Api.AgentRow} agent
 * @param {string} suffix left out of its name
 */
function tile(agent, suffix) {
  const { id, host, used, total, tasks } = agent;
  const [tone, state] = agentState(agent);
  const free = (/** @type {string} */ amount) => (agent.state === "active" ? `${amount} free` : "–");
  return html`<a class="tile ${tone}" href=${address(["agents", id])}>
    <span class="tile-title">
      <strong>${host.slice(0, host.length - suffix.length)}</strong>
      ${tone === "good" ? html`<span class="muted">${count(tasks, "task")}</span>` : badge(tone, state)}
    </span>
    ${bar([["cpu", used.cpus]], total.cpus)}<span>${free(`${number(total.cpus - used.cpus, 1)} CPUs`)}</span>
    ${bar([["memory", used.mem]], total.mem)}<span>${free(mebibytes(total.mem - used.mem))}</span>
  </a>`;
}

/** @param {Api.AgentRow} agent */
function square(agent) {
  const { id, host, used, total } = agent;
  const [tone, state] = agentState(agent);
  const [cpu, memory] = [used.cpus / total.cpus, used.mem / total.mem].map((share) => Math.round(100 * share) || 0);
  return html`<a class=${tone} tabindex="-1" href=${address(["agents", id])} .style=${`--cpus: ${cpu}%; --mem: ${memory}%`}
    title="${host}, ${state}: ${cpu} % of the CPUs, ${memory} % of the memory"></a>`;
}

/** @param {Api.Health} health */
function services({ quorum, masters, schedulers, external_etcd }) {
  return html`<div class="stats">
    ${members(external_etcd ? "External etcd" : "Quorum", quorum)}${members("Masters", masters)}
    ${members("Schedulers", schedulers)}
  </div>`;
}

/**
 * @param {string} title
 * @param {Api.Member[]} all
 */
function members(title, all) {
  /** @param {Api.Member} member */
  const state = ({ reachable, leader, problem }) => {
    if (!reachable) return badge("bad", "unreachable");
    if (problem) return badge("warn", "not ready");
    return leader ? badge("good", "leader") : badge("idle", "follower");
  };
  /** @param {Api.Member} member */
  const row = (member) => html`<li>
    <span title=${member.address}>${member.host}</span><span class="muted">${member.version}</span>${state(member)}
    ${member.problem ? html`<div class="trouble bad">${capitalize(member.problem)}</div>` : nothing}
  </li>`;
  const reachable = all.filter((member) => member.reachable).length;
  const summary = html`<span class="muted">${reachable} of ${all.length} reachable</span>`;
  return card(title, html`<ul class="members">${all.map(row)}</ul>`, summary);
}
