// The secrets of apps and jobs. Values can be set, but not read.

import { pathOf, request } from "../core/api.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { confirmChange } from "../parts/dialog.js";
import { badge, button, code, empty, link, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageOf } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

const PATH = "/mesoform/secrets";
const REFRESH_MS = 3000;

/** @type {import("../parts/table.js").Column<Api.SecretInfo>[]} */
const COLUMNS = [
  {
    title: "Name",
    kind: "wide",
    cell: ({ name, problem }) =>
      html`${code(name)}${problem ? html`<div class="trouble bad">${problem}</div>` : nothing}`,
  },
  { title: "Origin", cell: ({ origin }) => badge(origin === "missing" ? "bad" : "idle", origin) },
  { title: "Changed", cell: ({ changedAt }) => (changedAt ? time(changedAt) : "") },
  { title: "Used by", cell: users },
  { title: "Actions", cell: controls },
];

/** @returns {Content} */
export function secretList() {
  const heading = { title: "Secrets", subtitle: "Values for apps and jobs, which cannot be read back" };
  if (isReadOnly()) return { ...heading, body: empty("lock", "Secrets need full access", "Your token is read-only.") };
  /** @type {import("../core/resources.js").Resource<Api.SecretList>} */
  const list = load(PATH, { on: ["apps"], every: REFRESH_MS });
  const none = empty("lock", "No secrets", "A definition names one as the source of an entry in its field secrets.");
  /** @param {Api.SecretList} data */
  const table = ({ secrets }) => pagedTable("Secrets", COLUMNS, pageOf(secrets), none);
  const body = html`<section class="card">${whenLoaded(list, table)}</section>`;
  return { ...heading, actions: button("New secret", () => set(""), "primary"), body };
}

/** @param {Api.SecretInfo} secret */
function users({ apps, jobs, staleApps }) {
  const tag = html`<span class="tag">earlier value</span>`;
  return [
    apps.map((app) => html`<div>${link(app, "apps", app)} ${staleApps.includes(app) ? tag : nothing}</div>`),
    jobs.map((job) => html`<div>${link(job, "jobs", job)}</div>`),
  ];
}

/** @param {Api.SecretInfo} secret */
function controls({ name, origin }) {
  const suffix = html`<span class="invisible"> ${name}</span>`;
  const removal = origin === "stored" ? button(html`Remove${suffix}`, () => remove(name), "small") : nothing;
  return html`<div class="actions">${button(html`Set${suffix}`, () => set(name), "small")}${removal}</div>`;
}

/** @param {string} name empty for a new secret */
function set(name) {
  confirmChange({
    title: name ? `Set ${name}` : "New secret",
    body: () => html`<label class="field">Name
        <input name="name" required spellcheck="false" autocapitalize="off" value=${name} ?readonly=${Boolean(name)} ?autofocus=${!name}>
      </label>
      <label class="field">Value
        <textarea name="value" required rows="3" spellcheck="false" autocomplete="off" ?autofocus=${Boolean(name)}></textarea>
      </label>
      <p>Running instances keep the earlier value until you restart their app.</p>`,
    verb: "Save",
    async run(_, fields) {
      const chosen = String(fields.get("name")).trim();
      await request("PUT", pathOf(PATH, `/${chosen}`), { value: String(fields.get("value")) });
      return `${chosen} is set`;
    },
  });
}

/** @param {string} name */
function remove(name) {
  confirmChange({
    title: `Remove ${name}?`,
    body: () => html`<p>Its value cannot be recovered.</p>`,
    verb: "Remove",
    isDangerous: true,
    async run() {
      await request("DELETE", pathOf(PATH, `/${name}`));
      return `${name} was removed`;
    },
  });
}
