// The changes of jobs. Each asks first.

import { address, go } from "../core/address.js";
import { ApiError, parseDefinition, request, withQuery } from "../core/api.js";
import { isObject } from "../core/definition.js";
import { capitalize } from "../core/format.js";
import { draw } from "../core/state.js";
import { confirmChange } from "../parts/dialog.js";
import { differenceList } from "../parts/differences.js";
import { notice } from "../parts/layout.js";
import { html, nothing } from "../vendor/lit-html.js";

const FIELDS = { name: "Name", schedule: "Schedule", scheduleTimeZone: "Time zone", command: "Command" };
const EXAMPLE = { name: "hello", schedule: "*/5 * * * *", scheduleTimeZone: "UTC", command: "date", mem: 32 };

/**
 * @param {unknown} job
 * @param {boolean} dryRun
 */
async function send(job, dryRun) {
  try {
    /** @type {{ jobs: [Api.JobPlan], warnings: string[] }} */
    const { jobs, warnings } = await request("POST", withQuery("/mesoform/jobs", { dryRun }), [job]);
    return { ...jobs[0], warnings: warnings.map((warning) => warning.replace("(0)/", "")) };
  } catch (cause) {
    const error = ApiError.from(cause);
    for (const mistake of error.mistakes) mistake.path = mistake.path.replace(/^\(0\)\/?/, "") || "job";
    throw error;
  }
}

/** Stores the definition of a dialog. If that starts a run, the dialog says so, and needs a second confirmation. */
class JobChange {
  /** @type {View} */
  question = nothing;
  #announced = "";

  /**
   * Returns the remarks for the message of success, or nothing if the user must confirm `question`.
   * @param {unknown} job
   * @param {boolean} mustBeNew
   */
  async deploy(job, mustBeNew) {
    const announced = this.#announced;
    [this.question, this.#announced] = [nothing, ""];
    const { change, announcement, differences = [] } = await send(job, true);
    if (mustBeNew && change !== "create") throw new ApiError(409, { message: "A job with this name exists." });
    if (announcement && announced !== JSON.stringify(job)) {
      this.#announced = JSON.stringify(job);
      this.question = [
        notice("warn", capitalize(announcement), "Nothing is changed yet. Confirm again to continue."),
        differences.length > 0 ? differenceList(differences) : nothing,
      ];
      return undefined;
    }
    const result = await send(job, false);
    return [...(result.announcement ? [capitalize(result.announcement)] : []), ...result.warnings];
  }
}

/**
 * Fields for the usual settings, above the whole definition. Each changes the other.
 * @param {{ text: string, job?: Definition }} draft without `job` while the text is not understood
 */
function jobForm(draft) {
  const fields = Object.entries(FIELDS).map(([name, label]) => {
    /** @param {FieldEvent} event */
    const change = (event) => {
      draft.job = { ...draft.job, [name]: event.target.value || undefined };
      draft.text = JSON.stringify(draft.job, null, 2);
      draw();
    };
    const value = String(draft.job?.[name] ?? "");
    return html`<label class="field ${name === "command" ? "wide" : ""}">${label}
      <input spellcheck="false" autocapitalize="off" ?disabled=${!draft.job || value.includes("\n")} .value=${value} @input=${change}>
    </label>`;
  });
  /** @param {FieldEvent} event */
  const parse = async ({ target: { value } }) => {
    draft.text = value;
    const job = await parseDefinition(value).catch(() => undefined);
    if (draft.text === value) draft.job = isObject(job) ? job : undefined;
    draw();
  };
  return html`<div class="fields">${fields}</div>
    <label class="field">Definition
      <textarea class="job-definition" rows="9" spellcheck="false" .value=${draft.text} @input=${parse}></textarea>
    </label>`;
}

/** @param {JobDefinition} [job] missing for a new job */
export function editJob(job) {
  const draft = { job: job ?? EXAMPLE, text: JSON.stringify(job ?? EXAMPLE, null, 2) };
  const change = new JobChange();
  confirmChange({
    title: job ? `Edit ${job.name}` : "Create a job",
    body: () => html`${jobForm(draft)}
    <div role="status">${change.question}</div>`,
    verb: job ? "Save" : "Create",
    async run() {
      const changed = await parseDefinition(draft.text);
      const remarks = await change.deploy(changed, changed?.name !== job?.name);
      if (!remarks) return undefined;
      go(address(["jobs", changed.name]));
      return [`Saved ${changed.name}`, ...remarks].join(". ");
    },
  });
}

/** @param {JobDetails} job */
export function runJob({ name }) {
  confirmChange({
    title: `Run ${name} now?`,
    body: () => html`<label class="field">Arguments, in place of those of the job
      <input name="arguments" spellcheck="false" autocapitalize="off" autofocus>
    </label>`,
    verb: "Run",
    async run(_, fields) {
      const body = { arguments: fields.get("arguments") };
      /** @type {{ runs: number[] }} */
      const { runs } = await request("POST", withQuery("/mesoform/job/runs", { name }), body);
      return `Started run ${runs[0]} of ${name}`;
    },
  });
}

/**
 * @param {string} name
 * @param {number} run
 */
export function killRun(name, run) {
  confirmChange({
    title: `Kill run ${run} of ${name}?`,
    body: () => html`<p>It is not retried. The schedule continues.</p>`,
    verb: "Kill",
    isDangerous: true,
    async run() {
      await request("DELETE", withQuery("/mesoform/job/runs", { name, run }));
      return `Stopping run ${run}`;
    },
  });
}

/** @param {JobDetails} details */
export function toggleJob({ name, job }) {
  const [verb, text] = job.disabled
    ? ["Enable", "The job runs again from its next time on."]
    : ["Disable", "No further run starts. A current one continues."];
  const change = new JobChange();
  confirmChange({
    title: `${verb} ${name}?`,
    body: () => html`<p>${text}</p><div role="status">${change.question}</div>`,
    verb,
    async run() {
      // Someone may have changed or removed the job since the dialog was opened.
      /** @type {JobDetails} */
      const current = await request("GET", withQuery("/mesoform/job", { name }));
      const remarks = await change.deploy({ ...current.job, disabled: !job.disabled }, false);
      return remarks && [`${verb}d ${name}`, ...remarks].join(". ");
    },
  });
}

/** @param {JobDetails} job */
export function removeJob({ name }) {
  confirmChange({
    title: `Remove ${name}?`,
    body: () => html`<p>This stops its runs, and deletes its definition and its history.</p>`,
    verb: "Remove",
    isDangerous: true,
    async run() {
      await request("DELETE", withQuery("/mesoform/job", { name }));
      go("#/jobs");
      return `Removed ${name}`;
    },
  });
}
