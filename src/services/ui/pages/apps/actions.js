// The changes of apps, groups and deployments. Each asks first.

import { address, currentAddress, go, groupAddress, groupsAbove } from "../core/address.js";
import { pathOf, request, withQuery } from "../core/api.js";
import { differences } from "../core/definition.js";
import { count, fullTime, sum } from "../core/format.js";
import { confirmChange } from "../parts/dialog.js";
import { differenceList } from "../parts/differences.js";
import { html } from "../vendor/lit-html.js";
import { versionPath } from "./data.js";

/** @import { MenuItem } from "../parts/menu.js" */

/** How many versions are searched for the number of instances before a suspension. */
const MAX_VERSIONS = 20;

/**
 * @param {string} method
 * @param {string} path
 * @param {boolean} force
 * @param {unknown} [body]
 */
function change(method, path, force, body) {
  return request(method, withQuery(path, { force }), body);
}

/**
 * @param {Api.AppStatus} app
 * @param {number} [proposed]
 */
export function scale({ id, wanted, scaling, state }, proposed = wanted) {
  const verb = wanted === 0 && state !== "idle" ? "Resume" : "Scale";
  confirmChange({
    title: `${verb} ${id}`,
    body: () => html`<label class="field">Instances
      <input name="instances" type="number" min="0" required autofocus value=${proposed}>
    </label>${scaling?.metric && !scaling.paused ? html`<p>Another number pauses autoscaling.</p>` : ""}`,
    verb,
    async run(force, fields) {
      const instances = Number(fields.get("instances"));
      // Unlike PUT, PATCH does not create an app that someone has destroyed in the meantime.
      await change("PATCH", pathOf("/mesoform/apps", id), force, { instances });
      return `Scaling ${id} to ${count(instances, "instance")}`;
    },
  });
}

/** @param {Api.AppStatus} app */
export async function resume(app) {
  scale(app, await formerInstances(app.id).catch(() => 1));
}

/** @param {string} id */
async function formerInstances(id) {
  /** @type {{ versions: string[] }} */
  const { versions } = await request("GET", `${pathOf("/mesoform/apps", id)}/versions`);
  for (const version of versions.slice(0, MAX_VERSIONS)) {
    /** @type {Definition} */
    const definition = await request("GET", versionPath(id, version));
    const { instances } = definition.scaling ?? definition;
    if (instances > 0) return instances;
  }
  return 1;
}

/**
 * @param {string} name an app or a group
 * @param {Api.AppStatus[]} apps
 */
function suspend(name, apps) {
  confirmChange({
    title: `Suspend ${name}?`,
    body: () => html`<p>This stops ${instancesOf(apps)}. Resume starts the same number again.</p>`,
    verb: "Suspend",
    isDangerous: true,
    async run(force) {
      const changes = apps.map(({ id }) => ({ id, instances: 0 }));
      await change("PATCH", "/mesoform/apps", force, changes);
      return `Suspending ${name}`;
    },
  });
}

/**
 * @param {string} name an app or a group
 * @param {Api.AppStatus[]} apps
 */
export function restart(name, apps) {
  // A second attempt skips the apps that the first has restarted.
  const remaining = new Set(apps);
  confirmChange({
    title: `Restart ${name}?`,
    body: () => html`<p>This replaces ${instancesOf(apps)}, within the limits of the upgrade strategy.</p>`,
    verb: "Restart",
    async run(force) {
      for (const app of remaining) {
        await change("POST", `${pathOf("/mesoform/apps", app.id)}/restart`, force);
        remaining.delete(app);
      }
      return `Restarting ${name}`;
    },
  });
}

/** @param {Api.AppStatus[]} apps */
function instancesOf(apps) {
  const total = sum(apps, (app) => app.wanted);
  return count(total, "instance") + (apps.length === 1 ? "" : ` of ${count(apps.length, "app")}`);
}

/**
 * @param {"apps" | "groups"} kind
 * @param {string} id
 * @param {Api.AppStatus[]} apps
 */
function destroy(kind, id, apps) {
  const lost = kind === "apps" ? "the app with its versions" : "the group with all that it contains";
  confirmChange({
    title: `Remove ${id}?`,
    body: () => html`<p>This stops ${instancesOf(apps)}, and deletes ${lost}. It cannot be undone. Persistent volumes
      stay on the page Volumes until you wipe them, or for the time in the label MESOFORM_VOLUME_RETENTION_SECONDS.</p>`,
    verb: "Remove",
    isDangerous: true,
    async run(force) {
      await change("DELETE", pathOf(`/v2/${kind}`, id), force);
      // A group may end with its last app.
      if (currentAddress().parts[1] === id) go(groupAddress((kind === "groups" && groupsAbove(id).at(-1)) || "/"));
      return `Removing ${id}`;
    },
  });
}

/**
 * @param {Api.AppStatus} app
 * @returns {MenuItem[]}
 */
export function appActions(app) {
  const ofRunning = [
    { text: "Scale", run: () => scale(app) },
    { text: "Restart", run: () => restart(app.id, [app]) },
    { text: "Suspend", run: () => suspend(app.id, [app]) },
  ];
  return [
    ...(app.wanted > 0 || app.state === "idle" ? ofRunning : [{ text: "Resume", run: () => resume(app) }]),
    { text: "Edit", run: () => go(address(["apps", app.id, "edit"])) },
    { text: "Duplicate", run: () => go(address(["new"], { copy: app.id })) },
    { text: "Remove", run: () => destroy("apps", app.id, [app]), isDangerous: true },
  ];
}

/**
 * @param {string} id
 * @param {Api.AppStatus[]} apps all apps in the group and its subgroups
 * @returns {MenuItem[]}
 */
export function groupActions(id, apps) {
  const isSuspended = (/** @type {Api.AppStatus} */ app) =>
    app.wanted === 0 && !["idle", "finished"].includes(app.state);
  const [running, suspended] = [apps.filter((app) => app.wanted > 0), apps.filter(isSuspended)];
  const ofRunning = [
    { text: "Scale", run: () => scaleGroup(id) },
    { text: "Restart", run: () => restart(id, running) },
    { text: "Suspend", run: () => suspend(id, running) },
  ];
  return [
    ...(running.length > 0 ? ofRunning : []),
    ...(suspended.length > 0 ? [{ text: "Resume", run: () => resumeGroup(id, suspended) }] : []),
    { text: "Remove", run: () => destroy("groups", id, apps), isDangerous: true },
  ];
}

/** @param {string} id */
function scaleGroup(id) {
  confirmChange({
    title: `Scale ${id}`,
    body: () => html`<label class="field">Multiply the instances of each app by
      <input name="factor" type="number" min="0" step="any" required autofocus value="2">
    </label>`,
    verb: "Scale",
    async run(force, fields) {
      await change("PUT", pathOf("/v2/groups", id), force, { scaleBy: Number(fields.get("factor")) });
      return `Scaling ${id}`;
    },
  });
}

/**
 * @param {string} id
 * @param {Api.AppStatus[]} apps
 */
function resumeGroup(id, apps) {
  confirmChange({
    title: `Resume ${id}?`,
    body: () => html`<p>This starts ${count(apps.length, "suspended app")} with the former number of instances.</p>`,
    verb: "Resume",
    async run(force) {
      const changes = await Promise.all(apps.map(async ({ id }) => ({ id, instances: await formerInstances(id) })));
      await change("PATCH", "/mesoform/apps", force, changes);
      return `Resuming ${id}`;
    },
  });
}

/** @param {string} parent */
export function createGroup(parent) {
  confirmChange({
    title: "New group",
    body: () => html`<label class="field">Name in ${parent}
      <input name="name" required autofocus spellcheck="false" autocapitalize="off">
    </label>`,
    verb: "Create",
    async run(force, fields) {
      const id = `${parent}/${fields.get("name")}`.replace(/\/+/g, "/");
      await change("POST", "/v2/groups", force, { id });
      return `Created ${id}`;
    },
  });
}

/**
 * @param {Definition} current
 * @param {Definition} earlier
 */
export function rollBackTo(current, earlier) {
  const changes = differences(current, earlier);
  confirmChange({
    title: `Roll back ${current.id}?`,
    body: () => html`<p>This deploys the version of ${fullTime(earlier.version)}.</p>
      ${changes.length > 0 ? differenceList(changes) : html`<p>It has the same definition as the current one.</p>`}`,
    verb: "Roll back",
    async run(force) {
      await change("PATCH", pathOf("/mesoform/apps", current.id), force, { version: earlier.version });
      return `Rolling back ${current.id}`;
    },
  });
}

/** @param {Deployment} deployment */
export function rollBackDeployment(deployment) {
  const [id, affected] = [deployment.id, affectedBy(deployment)];
  confirmChange({
    title: "Roll back the deployment?",
    body: () => html`<p>This returns ${namesOf(affected)} to the last ready version before the deployment. Apps that
      it has created are destroyed.</p>`,
    verb: "Roll back",
    async run() {
      await request("DELETE", `/v2/deployments/${encodeURIComponent(id)}`);
      return `Rolling back ${namesOf(affected)}`;
    },
  });
}

/** @param {Deployment} deployment */
export function stopDeployment(deployment) {
  const [id, affected] = [deployment.id, affectedBy(deployment)];
  confirmChange({
    title: "Stop the deployment?",
    body: () => html`<p>This keeps the new definition of ${namesOf(affected)}, and ends the deployment without a
      rollback.</p>`,
    verb: "Stop",
    isDangerous: true,
    async run() {
      await change("DELETE", `/v2/deployments/${encodeURIComponent(id)}`, true);
      return "Stopped the deployment";
    },
  });
}

/** @param {Deployment} deployment */
export function affectedBy({ affectedApps, affectedPods }) {
  return [...affectedApps, ...affectedPods];
}

/** @param {string[]} apps */
export function namesOf(apps) {
  return apps.length > 0 && apps.length <= 3 ? apps.join(", ") : count(apps.length, "app");
}
