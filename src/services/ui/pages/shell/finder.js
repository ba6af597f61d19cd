// The dialog that finds apps, jobs, agents and tasks by name.

import { loadOverview } from "../apps/data.js";
import { appBadge } from "../apps/status.js";
import { agentState } from "../cluster/agents.js";
import { address } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { matches, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { draw, focus } from "../core/state.js";
import { stateBadge } from "../jobs/status.js";
import { closeDialog, openDialog } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { badge, searchField } from "../parts/layout.js";
import { taskBadge } from "../parts/task-parts.js";
import { html } from "../vendor/lit-html.js";

const MAX_OF_A_KIND = 5;

export function openFinder() {
  let text = "";
  const change = (/** @type {string} */ value) => {
    text = value;
    draw();
  };
  openDialog("Search", () => {
    const found = results(text);
    return html`<div class="finder" @keydown=${move}>
      ${searchField("Apps, agents and tasks", text, change)}
      ${found.length > 0 ? html`<ul>${found}</ul>` : html`<p class="remark">Nothing matches.</p>`}
    </div>`;
  });
}

/** @param {string} text */
function results(text) {
  const apps = loadOverview().data?.apps.filter((app) => matches(app.id, text)) ?? [];
  /** @type {Api.JobRow[]} */
  const jobs = text ? search("jobs", text) : [];
  /** @type {Api.AgentRow[]} */
  const agents = text ? search("agents", text) : [];
  /** @type {Api.TaskRow[]} */
  const tasks = text ? search("tasks", text) : [];
  return [
    ...apps.slice(0, MAX_OF_A_KIND).map((app) => result("app", app.id, ["apps", app.id], appBadge(app))),
    ...jobs.map(({ name, state }) => result("job", name, ["jobs", name], stateBadge(state))),
    ...agents.map((agent) => result("agent", agent.host, ["agents", agent.id], badge(...agentState(agent)))),
    ...tasks.map(({ id, app, name, state }) =>
      result("task", `${app ?? name} ${shortId(id)}`, ["tasks", id], taskBadge(state)),
    ),
  ];
}

/**
 * @template T
 * @param {string} kind
 * @param {string} q
 */
function search(kind, q) {
  /** @type {import("../core/resources.js").Resource<Page<T>>} */
  const page = load(withQuery(`/mesoform/${kind}`, { q, limit: MAX_OF_A_KIND }), { slot: `search ${kind}` });
  return page.data?.items ?? [];
}

/**
 * @param {"app" | "job" | "agent" | "task"} kind
 * @param {string} name
 * @param {string[]} parts
 * @param {View} state
 */
function result(kind, name, parts, state) {
  // A link that is no longer in the page would not be followed.
  const close = () => setTimeout(closeDialog);
  return html`<li><a href=${address(parts)} @click=${close}>
    ${icon(kind)}<span><span class="invisible">${kind} </span>${name}</span>${state}
  </a></li>`;
}

/**
 * The arrow keys move through the results. Enter in the field opens the first one.
 * @param {KeyboardEvent} event
 */
function move(event) {
  const stops = [...document.querySelectorAll(".finder :is(input, a)")];
  const index = stops.findIndex((stop) => stop.matches(":focus"));
  const first = stops[1];
  if (event.key === "ArrowDown") focus(stops[index + 1]);
  else if (event.key === "ArrowUp") focus(stops[index - 1]);
  else if (event.key === "Enter" && index === 0 && first instanceof HTMLElement) first.click();
  else if (event.key === "Escape") closeDialog();
  else return;
  event.preventDefault();
}
