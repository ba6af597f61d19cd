// The tab of an app that tells why instances wait or have failed.

import { address } from "../core/address.js";
import { ApiError, pathOf, request, withQuery } from "../core/api.js";
import { capitalize, count, number, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { bar } from "../parts/graphics.js";
import { button, card, code, empty, facts, link, time } from "../parts/layout.js";
import { announce } from "../parts/messages.js";
import { table } from "../parts/table.js";
import { taskBadge } from "../parts/task-parts.js";
import { html, nothing } from "../vendor/lit-html.js";

/** @import { Resource } from "../core/resources.js" */

const MAX_ENDED_TASKS = 20;

/**
 * What an agent needs to pass each of the scheduler's tests.
 * @type {Record<string, string>}
 */
const REQUIREMENTS = {
  UnfulfilledRole: "Has an accepted role",
  UnfulfilledConstraint: "Meets the constraints",
  JoinedAgent: "May get new volumes",
  AgentObstacle: "Can start tasks",
  NoContainerEngine: "Can run the image",
  InsufficientCpus: "Has enough CPUs",
  InsufficientMemory: "Has enough memory",
  InsufficientDisk: "Has enough disk space",
  InsufficientPorts: "Has the ports",
};

/** @param {Api.AppStatus} app */
export function diagnosis(app) {
  // The scheduler's view of the offers changes without an event.
  /** @type {Resource<{ queue: QueueItem[] }>} */
  const queue = load("/v2/queue", { on: ["apps"], every: 2000 });
  const query = { app: app.id, state: "ended", sort: "-updated", limit: MAX_ENDED_TASKS };
  /** @type {Resource<Page<Api.TaskRow>>} */
  const ended = load(withQuery("/mesoform/tasks", query), { on: ["tasks"] });
  const item = queue.data?.queue.find((found) => (found.app ?? found.pod)?.id === app.id);
  const cards = [
    item && waitingCard(item),
    app.rollback && rollbackCard(app.rollback),
    app.lastFailure && failureCard(app.lastFailure),
    ended.data?.items.length ? endedCard(ended.data.items) : undefined,
  ];
  if (cards.some(Boolean) || !queue.data) return cards;
  return html`<div class="card">${empty("check", "Nothing to report", "No instance waits, and none has failed.")}</div>`;
}

/** @param {QueueItem} item */
function waitingCard({ app, pod, count: instances, since, delay, processedOffersSummary: offers }) {
  const steps = offers.rejectSummaryLastOffers.filter((step) => step.processed > 0);
  const agents = steps[0]?.processed ?? 0;
  /** @type {[string, View][]} */
  const requirements = steps.map(({ reason, processed, declined }) => {
    /** @type {[Tone, number][]} */
    const parts = [
      ["good", processed - declined],
      ["bad", declined],
    ];
    const text = `${number(processed - declined)} of ${count(processed, "agent")}`;
    return [REQUIREMENTS[reason] ?? reason, html`<span class="requirement">${bar(parts, agents)}${text}</span>`];
  });
  const retry = button("Start now", () => resetDelay((app ?? pod)?.id ?? ""), "small");
  return card(
    `${count(instances, "instance")} waiting`,
    facts([["Reason", capitalize(offers.reason)], ["Since", time(since)], ...(delay.overdue ? requirements : [])]),
    delay.overdue || isReadOnly() ? nothing : html`<div class="actions">${retry}</div>`,
  );
}

/** @param {string} id */
async function resetDelay(id) {
  try {
    await request("DELETE", `${pathOf("/v2/queue", id)}/delay`);
    announce(`Starting instances of ${id}`);
  } catch (error) {
    announce(ApiError.from(error).message, "bad");
  }
}

/** @param {NonNullable<Api.AppStatus["rollback"]>} rollback */
function rollbackCard({ reason, timestamp }) {
  return card(
    "The last deployment was rolled back",
    facts([
      ["Reason", reason],
      ["Time", time(timestamp)],
    ]),
  );
}

/** @param {NonNullable<Api.AppStatus["lastFailure"]>} failure */
function failureCard({ message, state, host, taskId, timestamp }) {
  const log = html`<a class="button small" href=${address(["tasks", taskId, "logs"])}>Show its log</a>`;
  return card(
    "Last failure",
    facts([
      ["Message", capitalize(message)],
      ["State", taskBadge(state)],
      ["Instance", link(code(shortId(taskId)), "tasks", taskId)],
      ["Agent", link(host, "agents", host)],
      ["Time", time(timestamp)],
    ]),
    isReadOnly() ? nothing : html`<div class="actions">${log}</div>`,
  );
}

/** @param {Api.TaskRow[]} tasks */
function endedCard(tasks) {
  /** @type {import("../parts/table.js").Column<Api.TaskRow>[]} */
  const columns = [
    { title: "Instance", cell: ({ id }) => link(code(shortId(id)), "tasks", id) },
    { title: "State", cell: ({ state }) => taskBadge(state) },
    { title: "Message", kind: "wide", cell: ({ message }) => capitalize(message ?? "") },
    { title: "Agent", cell: ({ host }) => host },
    { title: "Ended", kind: "number", cell: (task) => time(task.updated_at) },
  ];
  return card("Ended instances", table("Ended instances", columns, tasks));
}
