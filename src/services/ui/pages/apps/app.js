// An app: its state and actions, above the selected tab.

import { address, crumbsOf } from "../core/address.js";
import { capitalize } from "../core/format.js";
import { isReadOnly } from "../core/session.js";
import { button, empty, externalLink, notice, tabs, time, whenLoaded } from "../parts/layout.js";
import { logs } from "../parts/logs.js";
import { menu } from "../parts/menu.js";
import { html, nothing } from "../vendor/lit-html.js";
import { appActions } from "./actions.js";
import { canaryCard } from "./canary.js";
import { configuration } from "./configuration.js";
import { loadAddresses, loadDefinition, loadDeployments, loadOverview } from "./data.js";
import { deploymentButtons, progress, stepOf } from "./deployments.js";
import { diagnosis } from "./diagnosis.js";
import { instances } from "./instances.js";
import { phases } from "./phases.js";
import { releases } from "./releases.js";
import { requests } from "./requests.js";
import { pauseNotice, scaling } from "./scaling.js";
import { appBadge, toneOf, troubleOf } from "./status.js";
import { versions } from "./versions.js";
import { volumeTable } from "./volumes.js";

/** @type {{ part: string, title: string, view: (app: Api.AppStatus) => View }[]} */
export const APP_TABS = [
  { part: "", title: "Instances", view: instances },
  { part: "logs", title: "Logs", view: (app) => logs({ app: app.id }) },
  { part: "requests", title: "Requests", view: requests },
  { part: "scaling", title: "Scaling", view: scaling },
  { part: "volumes", title: "Volumes", view: (app) => volumeTable(app.id) },
  { part: "configuration", title: "Configuration", view: configuration },
  { part: "releases", title: "Releases", view: releases },
  { part: "versions", title: "Versions", view: versions },
  { part: "debug", title: "Diagnosis", view: diagnosis },
];

/** The actions with a button of their own. The others are in a menu. */
const FREQUENT_ACTIONS = ["Scale", "Restart", "Resume", "Edit"];

/**
 * @param {string} id
 * @param {string} tab
 * @returns {Content}
 */
export function appScreen(id, tab) {
  const overview = loadOverview(id);
  const app = overview.data?.apps.find((found) => found.id === id);
  const heading = { title: id.split("/").at(-1) ?? id, crumbs: crumbsOf(id) };
  if (!app) {
    const missing = () => empty("search", "This app does not exist", `The cluster has no app ${id}.`);
    return { ...heading, body: html`<div class="card">${whenLoaded(overview, missing)}</div>` };
  }
  if (app.state === "removing") {
    const text = "Its last instances are stopping.";
    return { ...heading, body: html`<div class="card">${empty("app", "This app was destroyed", text)}</div>` };
  }
  const { urls: [url] = [], names: [name] = [] } = loadAddresses(id).data ?? {};
  /** @type {Definition[]} */
  const volumes = loadDefinition(id).data?.container?.volumes ?? [];
  const hasVolumes = tab === "volumes" || volumes.some((volume) => volume.persistent);
  /** @type {[string, string][]} */
  const titles = APP_TABS.filter(({ part }) => part !== "volumes" || hasVolumes).map(({ part, title }) => [
    part,
    title,
  ]);
  return {
    ...heading,
    badge: appBadge(app),
    subtitle: [url && externalLink(url), [name, app.image].map((text) => text && html`<span>${text}</span>`)],
    actions: isReadOnly() ? "" : actions(app),
    body: [
      troubleNotice(app, tab),
      rollbackNotice(app, tab),
      deploymentNotice(app),
      secretNotice(app),
      pauseNotice(app),
      tabs(["apps", id], titles, tab),
      APP_TABS.find(({ part }) => part === tab)?.view(app),
    ],
  };
}

/** @param {Api.AppStatus} app */
function actions(app) {
  const all = appActions(app);
  const others = all.filter(({ text }) => !FREQUENT_ACTIONS.includes(text));
  const frequent = all.filter((action) => !others.includes(action));
  return [frequent.map(({ text, run }) => button(text, run)), menu("More actions", others)];
}

/**
 * @param {Api.AppStatus} app
 * @param {string} tab
 */
function troubleNotice(app, tab) {
  const trouble = troubleOf(app);
  if (!trouble) return nothing;
  if (app.problem?.kind === "migration")
    return notice(toneOf(app), "The migration needs attention", trouble, releasesButton(app, tab));
  const title = app.state === "waiting" ? "Instances wait to start" : "Instances fail";
  const details = html`<a class="button small" href=${address(["apps", app.id, "debug"])}>Show details</a>`;
  return notice(toneOf(app), title, trouble, tab === "debug" ? "" : details);
}

/**
 * @param {Api.AppStatus} app
 * @param {string} tab
 */
function rollbackNotice(app, tab) {
  // It lasts until the next version, so it stays out of the other tabs.
  if (!app.rollback || !["", "releases"].includes(tab)) return nothing;
  const title = html`The last release was rolled back ${time(app.rollback.timestamp)}`;
  const unprotected = app.rollback.undo?.unprotected.includes(app.id);
  const warning = unprotected ? "The app lacks the password or other protection that it would have added. " : "";
  return notice("warn", title, warning + capitalize(app.rollback.reason), releasesButton(app, tab));
}

/**
 * @param {Api.AppStatus} app
 * @param {string} tab
 */
function releasesButton({ id }, tab) {
  return tab === "releases"
    ? ""
    : html`<a class="button small" href=${address(["apps", id, "releases"])}>Show releases</a>`;
}

/** @param {Api.AppStatus} app */
function deploymentNotice(app) {
  const deployment = loadDeployments().data?.find(({ id }) => id === app.deployment);
  if (!deployment) return nothing;
  if (app.preDeploy)
    return notice(
      "busy",
      "The new version waits",
      [capitalize(app.preDeploy), phases(app)],
      deploymentButtons(deployment),
    );
  if (app.canary) return canaryCard(app.id, app.canary, deployment);
  return notice(
    "busy",
    "A deployment is running",
    [stepOf(deployment), phases(app)],
    [progress(app), deploymentButtons(deployment)],
  );
}

/** @param {Api.AppStatus} app */
function secretNotice({ oldSecrets }) {
  if (!oldSecrets) return nothing;
  return notice("warn", `Instances have an earlier value of ${oldSecrets.join(", ")}`, "A restart replaces them.", "");
}
