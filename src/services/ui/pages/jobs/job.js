// A job: its history, its dependencies, the output of its runs, and its definition.

import { address, parameter, setParameters } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { capitalize, count, fullTime, mebibytes, number, period } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { button, card, code, empty, facts, lines, notice, tabs, time, whenLoaded } from "../parts/layout.js";
import { logs } from "../parts/logs.js";
import { menu } from "../parts/menu.js";
import { table } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { editJob, killRun, removeJob, runJob, toggleJob } from "./actions.js";
import { dependencyGraph, historyChart } from "./pictures.js";
import { jobLinks, secondsOf, stateBadge, timeUntil, toneOf, trigger } from "./status.js";

/** @type {{ part: string, title: string, view: (job: JobDetails) => View }[]} */
export const JOB_TABS = [
  { part: "", title: "Runs", view: overview },
  { part: "logs", title: "Output", view: output },
  {
    part: "definition",
    title: "Definition",
    view: ({ job }) => html`<pre class="card text">${JSON.stringify(job, null, 2)}</pre>`,
  },
];

/**
 * @param {string} name
 * @param {string} tab
 * @returns {Content}
 */
export function jobScreen(name, tab) {
  // The reason why a run waits changes without an event.
  /** @type {import("../core/resources.js").Resource<JobDetails>} */
  const resource = load(withQuery("/mesoform/job", { name }), { on: ["jobs"], every: 5000 });
  const job = resource.data;
  /** @type {Omit<Content, "body">} */
  const heading = { title: name, crumbs: [["Jobs", "#/jobs"]] };
  if (!job) return { ...heading, body: html`<div class="card">${whenLoaded(resource, () => "")}</div>` };
  /** @type {[string, string][]} */
  const titles = JOB_TABS.map(({ part, title }) => [part, title]);
  return {
    ...heading,
    badge: stateBadge(job.state),
    subtitle: [trigger(job), job.job.description && html`<span>${job.job.description}</span>`],
    actions: isReadOnly() ? "" : actions(job),
    body: [trouble(job), tabs(["jobs", name], titles, tab), JOB_TABS.find(({ part }) => part === tab)?.view(job)],
  };
}

/** @param {JobDetails} job */
function actions(job) {
  const toggle = { text: job.job.disabled ? "Enable" : "Disable", run: () => toggleJob(job) };
  return [
    job.job.disabled ? nothing : button("Run now", () => runJob(job), "primary"),
    button("Edit", () => editJob(job.job)),
    menu("More actions", [toggle, { text: "Remove", run: () => removeJob(job), isDangerous: true }]),
  ];
}

/** @param {JobDetails} job */
function trouble({ runs, state }) {
  const run = runs.find((run) => run.state === state);
  if (!run?.message || !["bad", "warn"].includes(toneOf(state))) return nothing;
  return notice(toneOf(state), `Run ${run.number}: ${state.replace("-", " ")}`, capitalize(run.message));
}

/** @param {JobDetails} job */
function overview(job) {
  const { runs, related, name } = job;
  const results = html`<span class="muted">${number(job.successCount)} succeeded, ${number(job.errorCount)} failed</span>`;
  const history = runs.length > 0 ? historyChart(runs) : empty("job", "This job has not run yet");
  return [
    html`<div class="columns">${card("History", history, results)}${card("Details", details(job))}</div>`,
    related.length > 1 ? card("Dependencies", dependencyGraph(related, name)) : nothing,
    runs.length > 0 ? html`<section class="card">${table("Runs", runColumns(name), runs)}</section>` : nothing,
  ];
}

/** @param {JobDetails} details */
function details({ job, nextRuns, awaitedParents, lastSkip }) {
  return facts([
    ["Next runs", lines(nextRuns.slice(0, 3).map(({ local, time }) => html`${local} · ${timeUntil(time)}`))],
    ["Waits for", jobLinks(awaitedParents)],
    ["Last skipped", lastSkip && `${fullTime(lastSkip.due)}: ${lastSkip.reason}`],
    ["Image", job.container?.image],
    ["Command", code(job.command)],
    ["Each run", `${number(job.cpus)} CPUs, ${mebibytes(job.mem)} of memory`],
    ["Retries", job.retries],
    ["Time limit", job.maxCompletionTime > 0 ? period(job.maxCompletionTime) : ""],
    ["Owner", job.owner],
  ]);
}

/**
 * @param {string} name
 * @returns {import("../parts/table.js").Column<Api.Run>[]}
 */
function runColumns(name) {
  const title = (/** @type {Api.Run} */ { number, attempts }) => {
    const href = address(["jobs", name, "logs"], { task: attempts?.at(-1)?.taskId });
    return attempts ? html`<a href=${href}>Run ${number}</a>` : `Run ${number}`;
  };
  const remark = (/** @type {Api.Run} */ { trigger, attempts, message }) => {
    const tries = attempts?.at(-1)?.number ?? 0;
    return [trigger === "manual" && "by hand", tries > 1 && count(tries, "attempt"), message]
      .filter(Boolean)
      .join("; ");
  };
  const kill = (/** @type {Api.Run} */ { number, endedAt }) =>
    endedAt || isReadOnly() ? "" : button("Kill", () => killRun(name, number), "small");
  return [
    { title: "Run", cell: title },
    { title: "State", cell: ({ state }) => stateBadge(state) },
    { title: "Remark", kind: "wide", cell: remark },
    { title: "Host", cell: ({ attempts }) => attempts?.at(-1)?.host ?? "" },
    { title: "Exit code", kind: "number", cell: ({ exitCode }) => exitCode ?? "" },
    { title: "Duration", kind: "number", cell: (run) => (run.attempts ? period(secondsOf(run)) : "") },
    { title: "Due", kind: "number", cell: ({ due }) => time(due) },
    { title: "Actions", kind: "controls", cell: kill },
  ];
}

/** @param {JobDetails} job */
function output({ runs }) {
  const attempts = runs.flatMap((run) => (run.attempts ?? []).toReversed().map((attempt) => ({ run, attempt })));
  const task = parameter("task") || attempts[0]?.attempt.taskId;
  if (!task) return html`<div class="card">${empty("job", "This job has not run yet")}</div>`;
  const options = attempts.map(({ run, attempt: { number, taskId, launchedAt } }) => {
    const text = `Run ${run.number}${number > 1 ? `, attempt ${number}` : ""}: ${fullTime(launchedAt)}`;
    return html`<option value=${taskId} .selected=${taskId === task}>${text}</option>`;
  });
  const select = (/** @type {FieldEvent} */ event) => setParameters({ task: event.target.value });
  return html`<div><select aria-label="Run" @change=${select}>${options}</select></div>${logs({ task })}`;
}
