// The screens that create and edit an app.

import { loadDefinition, loadDeployments, loadVersion, loadVolumes } from "../apps/data.js";
import { address, crumbsOf, go, groupAddress, parameter } from "../core/address.js";
import { ApiError, request, withQuery } from "../core/api.js";
import { definitionOf, isPod } from "../core/definition.js";
import { count, fullTime } from "../core/format.js";
import { isReadOnly } from "../core/session.js";
import { afterDrawing, focus, keep, redraw } from "../core/state.js";
import { confirmChange } from "../parts/dialog.js";
import { choice, empty, notice, whenLoaded } from "../parts/layout.js";
import { announce } from "../parts/messages.js";
import { html, nothing } from "../vendor/lit-html.js";
import { Draft } from "./draft.js";
import { Fields } from "./fields.js";
import { form, newApp } from "./form.js";
import { review } from "./review.js";

/** @type {[string, View][]} */
const MODES = [
  ["form", "Form"],
  ["json", "JSON"],
];

/**
 * The changed drafts by their address, so that a look at another screen loses no input.
 * @type {Map<string, Draft>}
 */
const unfinished = new Map();

/** @returns {Content} */
export function createScreen() {
  if (parameter("recover")) return recoverScreen(parameter("recover"));
  const [group, copied] = [parameter("group"), parameter("copy")];
  const exit = groupAddress(group || "/");
  const copy = (/** @type {Definition} */ app) => new Draft({ ...withoutServicePorts(app), id: `${app.id}-copy` });
  const content = copied
    ? withApp(copied, (app) => editor(() => copy(app), exit))
    : editor(() => new Draft(newApp(group)), exit);
  return { title: "New app", crumbs: crumbsOf(`${group}/`), body: content };
}

/**
 * A new app takes the volumes that were kept for its id.
 * @param {string} id
 * @returns {Content}
 */
function recoverScreen(id) {
  /** @param {Api.Volume[]} kept */
  const create = (kept) => {
    const sizes = new Map(kept.map(({ containerPath, sizeMiB }) => [containerPath, sizeMiB]));
    const volumes = [...sizes].map(([containerPath, size]) => ({ containerPath, mode: "RW", persistent: { size } }));
    const [app, instances] = [newApp(""), new Set(kept.map(({ instance }) => instance)).size];
    return new Draft({ ...app, id, instances, container: { ...app.container, volumes } });
  };
  return {
    title: `Recover ${id}`,
    crumbs: [["Volumes", "#/volumes"]],
    subtitle: "Enter the definition again. With this ID and these volumes, the app gets its data back.",
    body: whenLoaded(loadVolumes(id), ({ volumes }) => editor(() => create(volumes), "#/volumes")),
  };
}

/**
 * @param {string} id
 * @returns {Content}
 */
export function editScreen(id) {
  const [version, exit] = [parameter("version"), address(["apps", id])];
  /** @param {Definition} current */
  const edit = (current) => {
    const create = (/** @type {Definition} */ app) => new Draft(definitionOf(app), { id, version: current.version });
    const show = (/** @type {Definition} */ app) => editor(() => create(app), exit, current.version);
    return version ? whenLoaded(loadVersion(id, version), show) : show(current);
  };
  return {
    title: `Edit ${id}`,
    crumbs: [...crumbsOf(id), [id.split("/").at(-1) ?? id, exit]],
    subtitle: version && `From the version of ${fullTime(version)}`,
    body: withApp(id, edit),
  };
}

/**
 * @param {string} id
 * @param {(app: Definition) => View} view
 */
function withApp(id, view) {
  return whenLoaded(loadDefinition(id), (app) => (app ? view(app) : empty("search", `The app ${id} does not exist`)));
}

/**
 * A copy gets service ports of its own.
 * @param {Definition} app
 */
function withoutServicePorts(app) {
  const copy = definitionOf(app);
  for (const port of copy.requirePorts ? [] : (copy.portDefinitions ?? [])) port.port = 0;
  for (const port of copy.container?.portMappings ?? []) port.servicePort = 0;
  return copy;
}

/**
 * @param {() => Draft} create
 * @param {string} exit where Cancel leads
 * @param {string} [currentVersion]
 */
function editor(create, exit, currentVersion) {
  if (isReadOnly()) return empty("lock", "Changes need full access", "Your token is read-only.");
  const key = location.hash;
  const draft = keep(`draft ${key}`, (removed) => {
    const opened = unfinished.get(key) ?? create();
    unfinished.delete(key);
    removed.addEventListener("abort", () => opened.changed.size > 0 && unfinished.set(key, opened));
    return opened;
  });
  // The start or the end of a deployment can change the result.
  keep(`check ${key} ${loadDeployments().data?.map(({ id }) => id)}`, () => draft.isBusy || draft.check());
  const fields = new Fields(draft);
  const controls = draft.mode === "form" ? form(fields) : jsonEditor(draft);
  const isOutdated = draft.original && draft.original.version !== currentVersion && !draft.isBusy;
  // This is no `form`, in which Enter in any field would deploy an unfinished definition.
  return html`<div class="editor">
    <div class="card">
      <div class="toolbar">
        ${choice("Editor", MODES, draft.mode, (mode) => setMode(draft, mode === "json" ? "json" : "form"))}
        <span class="muted">${draft.mode === "form" ? "Fields that the form does not show are kept." : "It also takes YAML."}</span>
      </div>
      ${controls}
    </div>
    <section class="card review">
      <header><h2>Review</h2></header>
      <div aria-live="polite">
        ${isOutdated ? notice("warn", "The app has changed since you began", "Your version replaces that change.") : nothing}
        ${review(draft, fields.mistakes)}
      </div>
      <div class="actions">
        <a class="button" href=${exit} @click=${() => draft.changed.clear()}>Cancel</a>
        <button type="button" class="button primary" aria-disabled=${draft.isBusy} @click=${() => submit(draft)}>
          ${isLocked(draft) ? "Deploy anyway" : "Deploy"}
        </button>
      </div>
    </section>
  </div>`;
}

/** @param {Draft} draft */
function jsonEditor(draft) {
  return html`<textarea class="json" aria-label="Definition as JSON" spellcheck="false" autocapitalize="off" wrap="off"
    aria-invalid=${draft.mistakes().length > 0} .value=${draft.text}
    @input=${(/** @type {FieldEvent} */ event) => draft.setText(event.target.value)}></textarea>`;
}

/**
 * @param {Draft} draft
 * @param {Draft["mode"]} mode
 */
async function setMode(draft, mode) {
  await draft.parse();
  if (!draft.setMode(mode)) announce("The form needs the valid JSON of a single app, and cannot show a pod.", "bad");
  redraw();
}

/** @param {Draft} draft */
function isLocked({ error, dryRun }) {
  return error?.isLocked || (dryRun?.lockedBy.length ?? 0) > 0;
}

/** @param {Draft} draft */
async function submit(draft) {
  if (draft.isBusy) return;
  // Replace a running deployment only if the button has said so.
  const force = isLocked(draft);
  draft.isBusy = true;
  draft.wasSubmitted = true;
  await draft.check();
  const { value } = draft.content();
  const removed = draft.dryRun?.apps.filter((app) => app.action === "remove").map((app) => app.id) ?? [];
  try {
    if (removed.length > 0) confirmRemoval(draft, value, removed);
    else if (draft.dryRun?.risks?.length) confirmRisks(draft, value);
    else if (draft.dryRun) announce(await deploy(draft, value, force));
  } catch (error) {
    draft.error = ApiError.from(error);
  }
  draft.isBusy = false;
  afterDrawing(() => focus(document.querySelector('[aria-invalid="true"]')));
  redraw();
}

/**
 * The dialog shows each risk when the scheduler has refused it.
 * @param {Draft} draft
 * @param {unknown} value
 */
function confirmRisks(draft, value) {
  confirmChange({
    title: "Deploy despite a risk?",
    body: () => html`<p>You are asked again before anything is lost.</p>`,
    verb: "Deploy",
    isDangerous: true,
    run: (force) => deploy(draft, value, force || isLocked(draft)),
  });
}

/**
 * The definition of a group replaces all apps in it.
 * @param {Draft} draft
 * @param {unknown} value
 * @param {string[]} removed
 */
function confirmRemoval(draft, value, removed) {
  confirmChange({
    title: `Remove ${count(removed.length, "app")}?`,
    body: () => html`<p>The new definition of the group does not contain ${removed.join(", ")}.</p>`,
    verb: "Deploy",
    isDangerous: true,
    run: (force) => deploy(draft, value, force),
  });
}

/**
 * @param {Draft} draft
 * @param {unknown} value
 * @param {boolean} force
 */
async function deploy(draft, value, force) {
  const apps = draft.dryRun?.apps ?? [];
  const app = draft.isSingleApp() ? apps[0] : undefined;
  // Marathon's routes refuse to replace an existing app or pod.
  const creation = isPod(value) ? "/v2/pods" : "/v2/apps";
  await request("POST", withQuery(app && !draft.original ? creation : "/mesoform/deploy", { force }), value);
  draft.changed.clear();
  go(address(app ? ["apps", app.id] : ["apps"]));
  return app?.action === "none" ? `${app.id} is unchanged` : `Deploying ${app?.id ?? count(apps.length, "app")}`;
}
