// The list of jobs.

import { jobProblems } from "../cluster/overview.js";
import { parameter } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { icon } from "../parts/icons.js";
import { button, empty, lines, link, notice, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageQuery, tableSearch } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { editJob } from "./actions.js";
import { runStrip } from "./pictures.js";
import { stateBadge, timeUntil, trigger } from "./status.js";

/** @type {import("../parts/table.js").Column<Api.JobRow>[]} */
const COLUMNS = [
  { title: "Name", kind: "wide", sort: "name", cell: ({ name }) => link(name, "jobs", name) },
  { title: "State", sort: "state", cell: ({ state }) => stateBadge(state) },
  { title: "History", cell: ({ runs }) => runStrip(runs) },
  { title: "Schedule", cell: trigger },
  { title: "Last run", kind: "number", cell: ({ runs: [last] }) => time(last?.endedAt ?? last?.due) },
  { title: "Next run", kind: "number", sort: "next", cell: ({ nextRun }) => timeUntil(nextRun) },
];

/** @returns {Content} */
export function jobList() {
  /** @type {import("../core/resources.js").Resource<Page<Api.JobRow>>} */
  const jobs = load(withQuery("/mesoform/jobs", pageQuery()), { on: ["jobs"], slot: "jobs" });
  const none = parameter("q")
    ? empty("search", "No job matches")
    : empty("job", "No jobs yet", "A job runs a command to its end: on a schedule, after other jobs, or by hand.");
  const problems = jobProblems();
  return {
    title: "Jobs",
    actions: isReadOnly() ? "" : button(html`${icon("plus")}Create job`, () => editJob(), "primary"),
    body: html`${problems.length > 0 ? notice("warn", "Jobs need attention", lines(problems)) : nothing}
    <section class="card">
      <div class="toolbar">${tableSearch("Search jobs")}</div>
      ${whenLoaded(jobs, (page) => pagedTable("Jobs", COLUMNS, page, none))}
    </section>`,
  };
}
