// The requests for apps, groups and deployments that several screens make.

import { pathOf, withQuery } from "../core/api.js";
import { load } from "../core/resources.js";

/** @import { Resource } from "../core/resources.js" */

const LIVE = { on: ["apps", "deployments"] };

/**
 * @param {string} [id] an app or a group; default: all apps
 * @returns {Resource<{ apps: Api.AppStatus[] }>}
 */
export function loadOverview(id) {
  return load(withQuery("/mesoform/overview", { id }), LIVE);
}

/**
 * The current definition: `null` if the app does not exist, `undefined` until this is known.
 * @param {string} id
 */
export function loadDefinition(id) {
  // `/mesoform/apps/ID` would contain all tasks. This route has none, but also returns apps whose ids contain `id`.
  /** @type {Resource<{ apps: Definition[] }>} */
  const { data, error } = load(withQuery("/mesoform/apps", { id }), LIVE);
  return { data: data && (data.apps.find((app) => app.id === id) ?? null), error };
}

/**
 * @param {string} id
 * @param {string} version
 */
export function versionPath(id, version) {
  return `${pathOf("/mesoform/apps", id)}/versions/${encodeURIComponent(version)}`;
}

/**
 * @param {string} id
 * @param {string} version
 * @returns {Resource<Definition>}
 */
export function loadVersion(id, version) {
  return load(versionPath(id, version));
}

/** @returns {Resource<Deployment[]>} */
export function loadDeployments() {
  return load("/v2/deployments", { on: ["deployments"] });
}

/** @returns {Resource<Group>} */
export function loadGroups() {
  return load("/v2/groups?embed=group.groups", { on: ["apps"] });
}

/**
 * @param {string} id
 * @returns {Resource<Api.Addresses>}
 */
export function loadAddresses(id) {
  return load(pathOf("/mesoform/addresses", id), { on: ["apps"] });
}

/**
 * @param {string} [app] default: all apps
 * @returns {Resource<{ volumes: Api.Volume[] }>}
 */
export function loadVolumes(app) {
  // The deletion of a volume without an app is not reported as a change.
  return load(withQuery("/mesoform/volumes", { app }), { ...LIVE, every: 3000 });
}
