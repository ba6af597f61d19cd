// The scheduled backups, with their problems.

import { ago, bytes, capitalize, fullTime, period, sum } from "../core/format.js";
import { load } from "../core/resources.js";
import { badge, card, code, empty, facts, list, notice, time, whenLoaded } from "../parts/layout.js";
import { withCommands } from "../parts/problems.js";
import { pagedTable, pageOf } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

const INTERVAL_MS = 5000;

/** @returns {Content} */
export function backupScreen() {
  /** @type {import("../core/resources.js").Resource<Api.BackupStatus>} */
  const status = load("/mesoform/backups", { every: INTERVAL_MS });
  return {
    title: "Backups",
    subtitle: "Encrypted copies of the cluster's state and of volumes",
    body: whenLoaded(status, (data) => [notices(data), data.url ? [schedule(data), backupTable(data)] : setup()]),
  };
}

function setup() {
  const command = code("mesoform backup schedule s3://BUCKET --backup-key FILE");
  return html`<div class="card">${empty("backup", "No backups are scheduled", html`This sets up a daily one:<br>${command}`)}</div>`;
}

/** @param {Api.BackupStatus} status */
function notices({ problems, warnings = [], omittedApps }) {
  const cure = withCommands("Run `mesoform backup schedule` with `--volumes all`, or set the label `MESOFORM_BACKUP`");
  return [
    problems.map((it) => notice(it.warning ? "warn" : "bad", capitalize(it.cause), withCommands(it.cure))),
    warnings.map((text) => notice("warn", withCommands(text))),
    omittedApps.length > 0
      ? notice("warn", `The volumes of ${omittedApps.join(", ")} are in no backup`, cure)
      : nothing,
  ];
}

/** @param {Api.BackupStatus} status */
function schedule({ url, schedule, retention, nextAt, runningSince, runningApps = [] }) {
  const { keepSeconds = 0, thinSeconds } = retention ?? {};
  const thinning = thinSeconds && thinSeconds < keepSeconds ? `; after ${period(thinSeconds)}, one a day` : "";
  const details = facts([
    ["Location", code(url)],
    ["Times", schedule && html`${code(schedule)} (UTC)`],
    ["Kept for", retention && period(keepSeconds) + thinning],
    ["Running since", runningSince && fullTime(runningSince)],
    ["Saving", runningApps.join(", ")],
    ["Next backup", nextAt && fullTime(nextAt)],
  ]);
  return card("Schedule", details);
}

/** @param {Api.BackupStatus} status */
function backupTable({ backups }) {
  /** @type {import("../parts/table.js").Column<Api.Backup>[]} */
  const columns = [
    { title: "Time", cell: (it) => html`${fullTime(it.time)} <span class="muted">${ago(it.time)}</span>` },
    { title: "State", cell: state },
    { title: "Data", kind: "number", cell: ({ volumes }) => bytes(sum(volumes, (volume) => volume.bytes)) },
    { title: "Volumes of", kind: "wide", cell: content },
    { title: "Verified", cell: verified },
  ];
  const none = empty("backup", "No backup yet", html`${code("mesoform backup now")} makes one at once.`);
  const hint = html`<span class="muted">${code("mesoform backup verify")} tests a restore</span>`;
  const table = pagedTable("Backups", columns, pageOf(backups.toReversed()), none);
  return card("Stored backups", html`<div class="backups">${table}</div>`, hint);
}

/** @param {Api.Backup} backup */
function state({ hasQuorum, volumes, failedApps, unsaved = [], omissions = [] }) {
  if (!hasQuorum) return badge("idle", "partly pruned");
  if (volumes.some((volume) => volume.changedDatabase)) return badge("bad", "inconsistent");
  return failedApps.length + unsaved.length + omissions.length > 0
    ? badge("bad", "incomplete")
    : badge("good", "saved");
}

/**
 * The apps with saved volumes, and what the backup lacks.
 * @param {Api.Backup} backup
 */
function content({ volumes, failedApps, unsaved = [], omissions = [] }) {
  const lacking = new Set([...failedApps, ...unsaved.map(({ app }) => app)]);
  const saved = new Set(volumes.map(({ app }) => app).filter((app) => !lacking.has(app)));
  /** @param {string} app */
  const gap = (app) => {
    const paths = new Set(unsaved.filter((it) => it.app === app).map((it) => it.containerPath ?? "dump"));
    const result = failedApps.includes(app) ? "failed" : "not saved";
    return html`<div class="reason bad">${app}: ${[...paths].join(", ")} ${result}</div>`;
  };
  if (saved.size + lacking.size + omissions.length === 0) return html`<span class="muted">no app</span>`;
  return [
    list([...saved].map((app) => html`<span>${app}</span>`)),
    [...lacking].map(gap),
    omissions.map((text) => html`<div class="reason bad">Not saved: ${text}</div>`),
  ];
}

/** @param {Api.Backup} backup */
function verified({ verification }) {
  if (!verification) return html`<span class="muted">never</span>`;
  const whole = verification.isPartial ? badge("warn", "in part") : badge("good", "passed");
  const passed = verification.onlyRead > 0 ? badge("warn", "in part only read") : whole;
  return html`${verification.failures > 0 ? badge("bad", "failed") : passed} ${time(verification.time)}`;
}
