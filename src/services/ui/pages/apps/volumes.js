// The persistent volumes: the tab of an app, and the list of all, which also has those of destroyed apps.

import { address } from "../core/address.js";
import { pathOf, request, withQuery } from "../core/api.js";
import { bytes, count, fullTime, MEBIBYTE, mebibytes, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { confirmChange } from "../parts/dialog.js";
import { meter } from "../parts/graphics.js";
import { badge, button, code, empty, link, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageOf } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { loadVolumes } from "./data.js";

/** @import { Column } from "../parts/table.js" */

/** @typedef {{ id: string, path: string, used_bytes: number | null }} Usage */

/** Agents measure their volumes at most this often. */
const USAGE_INTERVAL_MS = 10_000;

/** @type {Record<string, Tone>} */
const TONES = {
  "in-use": "good",
  creating: "busy",
  copying: "busy",
  loading: "warn",
  deleting: "busy",
  retained: "warn",
  unknown: "warn",
  unused: "warn",
  missing: "bad",
};

/** @returns {Content} */
export function volumeList() {
  return { title: "Volumes", subtitle: "Data that outlives the tasks of an app", body: volumeTable() };
}

/** @param {string} [app] default: all apps */
export function volumeTable(app) {
  /** @type {import("../core/resources.js").Resource<{ agents: { usage: Usage[] }[] }>} */
  const reservations = load("/mesoform/reservations", { on: ["apps"], every: USAGE_INTERVAL_MS });
  const usage = new Map(reservations.data?.agents.flatMap((agent) => agent.usage).map((entry) => [entry.id, entry]));
  const none = empty("volume", "No persistent volumes", "An app gets one with the field persistent of a volume.");
  /** @param {{ volumes: Api.Volume[] }} data */
  const table = ({ volumes }) => pagedTable("Volumes", columns(volumes, usage, !app), pageOf(volumes), none);
  return html`<section class="card">${whenLoaded(loadVolumes(app), table)}</section>`;
}

/**
 * @param {Api.Volume[]} all
 * @param {Map<string, Usage>} usage
 * @param {boolean} showsApp
 * @returns {Column<Api.Volume>[]}
 */
function columns(all, usage, showsApp) {
  /** @param {Api.Volume} volume */
  const used = ({ id, sizeMiB }) => {
    const amount = usage.get(id)?.used_bytes;
    return typeof amount === "number" ? meter("disk", amount, sizeMiB * MEBIBYTE, bytes) : mebibytes(sizeMiB);
  };
  /** @param {Api.Volume} volume */
  const state = (volume) => {
    const name = usage.get(volume.id)?.used_bytes === null && volume.state !== "deleting" ? "missing" : volume.state;
    const until = volume.deleteAt ? html`<div class="muted">until ${fullTime(volume.deleteAt)}</div>` : nothing;
    return html`${badge(TONES[name] ?? "idle", name.replace("-", " "))}${until}`;
  };
  /** @param {Api.Volume} volume */
  const controls = (volume) => {
    const suffix = html`<span class="invisible"> ${shortId(volume.instance)}</span>`;
    const recover = html`<a class="button small" href=${address(["new"], { recover: volume.app })}>Recover${suffix}</a>`;
    const ofInstance = () => all.filter(({ instance }) => instance === volume.instance);
    const verb = volume.state === "deleting" ? "Forget" : "Wipe";
    return html`<div class="actions">
      ${hasNoApp(volume) ? recover : nothing}${button(html`${verb}${suffix}`, () => wipe(volume, ofInstance()), "small")}
    </div>`;
  };
  /** @type {(Column<Api.Volume> | false)[]} */
  const shown = [
    {
      title: "Volume",
      kind: "wide",
      cell: (it) => html`<span title=${usage.get(it.id)?.path ?? nothing}>${it.containerPath}</span>`,
    },
    {
      title: "Backup",
      cell: ({ backedUpAt }) => (backedUpAt ? time(backedUpAt) : html`<span class="muted">none</span>`),
    },
    showsApp && { title: "App", cell: (it) => (hasNoApp(it) ? it.app : link(it.app, "apps", it.app, "volumes")) },
    {
      title: "Instance",
      cell: ({ task, instance }) => (task ? link(code(shortId(task)), "tasks", task) : code(shortId(instance))),
    },
    { title: "State", cell: state },
    { title: "Agent", cell: ({ host, agentId }) => link(host, "agents", agentId) },
    { title: "Disk", cell: used },
    !isReadOnly() && { title: "Actions", kind: "controls", cell: controls },
  ];
  return shown.filter((column) => column !== false);
}

/** @param {Api.Volume} volume */
function hasNoApp({ state, appExists }) {
  return !appExists && (state === "retained" || state === "unknown");
}

/**
 * @param {Api.Volume} volume
 * @param {Api.Volume[]} ofInstance all volumes of its instance, which are deleted together
 */
function wipe({ app, instance, task, host, state }, ofInstance) {
  const names = ofInstance.map(({ containerPath }) => containerPath).join(", ");
  const isDeleting = state === "deleting";
  const verb = isDeleting ? "Forget" : "Wipe";
  const effect = isDeleting
    ? `This removes ${names} from the list without waiting for ${host}. Use it only if the host is lost for good.`
    : `This deletes the data in ${names} on ${host}. It cannot be undone.`;
  confirmChange({
    title: `${verb} instance ${shortId(instance)} of ${app}?`,
    body: () => html`<p>${effect} ${task ? "The instance stops, and a new one starts with empty volumes." : ""}</p>`,
    verb,
    isDangerous: true,
    async run(force) {
      const path = task
        ? withQuery(`${pathOf("/mesoform/apps", app)}/tasks/${encodeURIComponent(task)}`, { wipe: true, force })
        : withQuery(`/mesoform/volumes/${encodeURIComponent(instance)}`, { force: isDeleting });
      await request("DELETE", path);
      return `Deleting ${count(ofInstance.length, "volume")} of ${app}`;
    },
  });
}
