// The changes of jobs. Each asks first.

import { address, go } from "../core/address.js";
import { ApiError, request, withQuery } from "../core/api.js";
import { confirmChange } from "../parts/dialog.js";
import { html } from "../vendor/lit-html.js";

const EXAMPLE = { name: "hello", schedule: "*/5 * * * *", scheduleTimeZone: "UTC", command: "date", mem: 32 };

/**
 * Returns the scheduler's warnings.
 * @param {unknown} job
 * @param {boolean} mustBeNew
 */
async function deploy(job, mustBeNew) {
  /** @type {(dryRun: boolean) => Promise<{ jobs: { change: string }[], warnings: string[] }>} */
  const send = (dryRun) => request("POST", withQuery("/mesoform/jobs", { dryRun }), [job]);
  try {
    if (mustBeNew && (await send(true)).jobs[0]?.change !== "create") {
      throw new ApiError(409, { message: "A job with this name exists." });
    }
    return (await send(false)).warnings.map((warning) => warning.replace("(0)/", ""));
  } catch (cause) {
    const error = ApiError.from(cause);
    for (const mistake of error.mistakes) mistake.path = mistake.path.replace(/^\(0\)\/?/, "") || "job";
    throw error;
  }
}

/** @param {string} text */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new ApiError(400, { message: String(error) });
  }
}

/** @param {JobDefinition} [job] missing for a new job */
export function editJob(job) {
  const text = JSON.stringify(job ?? EXAMPLE, null, 2);
  confirmChange({
    title: job ? `Edit ${job.name}` : "Create a job",
    body: () => html`<label class="field">Definition
      <textarea class="job-definition" name="job" rows="16" spellcheck="false" autofocus .value=${text}></textarea>
    </label>`,
    verb: job ? "Save" : "Create",
    async run(_, fields) {
      const changed = parse(String(fields.get("job")));
      const warnings = await deploy(changed, changed?.name !== job?.name);
      go(address(["jobs", changed.name]));
      return [`Saved ${changed.name}`, ...warnings].join(". ");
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
  confirmChange({
    title: `${verb} ${name}?`,
    body: () => html`<p>${text}</p>`,
    verb,
    async run() {
      // Someone may have changed or removed the job since the dialog was opened.
      /** @type {JobDetails} */
      const current = await request("GET", withQuery("/mesoform/job", { name }));
      await deploy({ ...current.job, disabled: !job.disabled }, false);
      return `${verb}d ${name}`;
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
