// The tab of an app with its releases, and its migrations with their output.

import { pathOf, withQuery } from "../core/api.js";
import { capitalize, dateOf, fullTime, period } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly, session } from "../core/session.js";
import { badge, card, code, empty, link, time, whenLoaded } from "../parts/layout.js";
import { plainText } from "../parts/log-buffer.js";
import { pageOf, pager, table } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

/** @import { Resource } from "../core/resources.js" */
/** @typedef {{ begin: Api.PastEvent, isRollback: boolean, change: string, commit: string | null, end?: Api.PastEvent, migration?: Api.CommandRun }} Release */

const RELEASES_PER_PAGE = 10;
/** Past events and the output of migrations are stored shortly after the change that is reported. */
const LIVE = { on: ["deployments"], every: 3000 };

/** @type {Record<string, Tone>} */
const TONES = { running: "busy", succeeded: "good", failed: "bad" };

/** @param {Api.AppStatus} app */
export function releases(app) {
  /** @type {Resource<Api.PastEventList>} */
  const history = load(withQuery("/mesoform/history", { app: app.id }), LIVE);
  /** @type {Partial<Resource<Api.CommandList>>} */
  const commands = session() && !isReadOnly() ? load(pathOf("/mesoform/commands", app.id), LIVE) : {};
  const migrations = commands.data?.commands.filter((command) => command.isMigration) ?? [];
  const noAccess = html`<p class="remark">Migrations need full access, since their output can contain secrets.</p>`;
  return [
    card(
      "Releases",
      whenLoaded(history, ({ events }) => releaseTable(app, releasesIn(events, migrations))),
    ),
    card("Migrations", isReadOnly() ? noAccess : whenLoaded(commands, () => migrationList(migrations))),
  ];
}

/**
 * Newest first.
 * @param {Api.PastEvent[]} events
 * @param {Api.CommandRun[]} migrations
 */
function releasesIn(events, migrations) {
  /** @type {Map<string | null, Release>} */
  const byId = new Map();
  for (const event of events.filter(({ kind }) => kind === "deployment")) {
    const begun = byId.get(event.deployment);
    if (event.release?.state === "begun") byId.set(event.deployment, { ...event.release, begin: event });
    else if (begun) begun.end = event;
  }
  const all = [...byId.values()].reverse();
  // A migration does not name its release, but an app has only one release at a time.
  for (const migration of migrations) {
    const release = all.find(
      ({ begin, end, isRollback }) =>
        !isRollback && begin.timestamp <= migration.startedAt && (!end || migration.startedAt <= end.timestamp),
    );
    if (release) release.migration ??= migration;
  }
  return all;
}

/**
 * @param {Api.AppStatus} app
 * @param {Release[]} all
 */
function releaseTable(app, all) {
  if (all.length === 0)
    return empty("deployment", "No recent releases", html`${code("mesoform app deploy")} starts one.`);
  /** @param {Release} release */
  const state = ({ begin, end }) => {
    if (end) return end.release?.state === "finished" ? badge("good", "finished") : badge("bad", "given up");
    return begin.deployment === app.deployment ? badge("busy", app.phase ?? "running") : badge("idle", "ended");
  };
  /** @type {(import("../parts/table.js").Column<Release> | false)[]} */
  const columns = [
    { title: "Change", kind: "wide", cell: (it) => (it.isRollback ? `Rollback: ${it.change}` : capitalize(it.change)) },
    all.some((it) => it.commit) && { title: "Commit", cell: (it) => it.commit ?? "" },
    { title: "State", cell: state },
    all.some((it) => it.migration) && {
      title: "Migration",
      cell: (it) => (it.migration ? migrationBadge(it.migration) : ""),
    },
    { title: "By", cell: ({ begin }) => begin.author ?? "the cluster" },
    { title: "Started", cell: ({ begin }) => time(begin.timestamp) },
    {
      title: "Duration",
      kind: "number",
      cell: ({ begin, end }) => (end ? between(begin.timestamp, end.timestamp) : ""),
    },
  ];
  const page = pageOf(all, RELEASES_PER_PAGE);
  const shown = columns.filter((column) => column !== false);
  return [html`<div class="releases">${table("Releases", shown, page.items)}</div>`, pager(page, RELEASES_PER_PAGE)];
}

/** @param {Api.CommandRun[]} migrations newest first */
function migrationList(migrations) {
  if (migrations.length === 0) {
    return html`<p class="remark">No migration has run. To run a command before each new version, put it into the label
      ${code("MESOFORM_PRE_DEPLOY")}, and run ${code("mesoform app deploy")}.</p>`;
  }
  return migrations.map((migration, index) => {
    const { startedAt, endedAt, host, message } = migration;
    const details = [capitalize(message), host && `on ${host}`, endedAt && `took ${between(startedAt, endedAt)}`];
    return html`<details class="migration" ?open=${index === 0}>
      <summary>
        ${fullTime(startedAt)} ${migrationBadge(migration)} <span class="muted">${details.filter(Boolean).join(" · ")}</span>
      </summary>
      ${outputOf(migration)}
    </details>`;
  });
}

/** @param {Api.CommandRun} migration */
function outputOf({ output, task, endedAt }) {
  if (output?.length) return html`<pre class="text">${output.map(plainText).join("\n")}</pre>`;
  if (output) return html`<p class="remark">It has printed nothing.</p>`;
  const text = endedAt ? "Its output has not been stored." : "Its output appears here when it ends.";
  return html`<p class="remark">${text} ${task ? link("Show its log", "tasks", task, "logs") : nothing}</p>`;
}

/** @param {Api.CommandRun} migration */
function migrationBadge({ state }) {
  return badge(TONES[state] ?? "warn", state);
}

/**
 * @param {string} start
 * @param {string} end
 */
function between(start, end) {
  return period((dateOf(end).getTime() - dateOf(start).getTime()) / 1000);
}
