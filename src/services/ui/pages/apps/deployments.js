// The running deployments.

import { capitalize, count, number } from "../core/format.js";
import { isReadOnly } from "../core/session.js";
import { bar } from "../parts/graphics.js";
import { button, card, empty, link, time, whenLoaded } from "../parts/layout.js";
import { pageOf, pager, table } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { affectedBy, namesOf, rollBackDeployment, stopDeployment } from "./actions.js";
import { canaryButtons } from "./canary.js";
import { loadDeployments, loadOverview } from "./data.js";
import { phases } from "./phases.js";
import { toneOf, troubleOf } from "./status.js";

const DEPLOYMENTS_PER_PAGE = 10;
const APPS_PER_DEPLOYMENT = 10;

/** @type {Record<string, string>} */
const ACTIONS = {
  Start: "Starting",
  Scale: "Scaling",
  Restart: "Replacing instances",
  Stop: "Stopping",
};

/** @returns {Content} */
export function deploymentList() {
  const apps = new Map(loadOverview().data?.apps.map((app) => [app.id, app]));
  /** @param {Deployment[]} deployments */
  const list = (deployments) => {
    const text = "Each change of an app appears here until its instances run and are healthy.";
    if (deployments.length === 0)
      return html`<div class="card">${empty("check", "No deployment is running", text)}</div>`;
    const newestFirst = deployments.toSorted((a, b) => b.version.localeCompare(a.version));
    const page = pageOf(newestFirst, DEPLOYMENTS_PER_PAGE);
    return [page.items.map((deployment) => deploymentCard(deployment, apps)), pager(page, DEPLOYMENTS_PER_PAGE)];
  };
  return {
    title: "Deployments",
    subtitle: "Changes of apps that are not finished",
    actions: html`<a class="button" href="#/deployments/history">History</a>`,
    body: whenLoaded(loadDeployments(), list),
  };
}

/**
 * @param {Deployment} deployment
 * @param {Map<string, Api.AppStatus>} apps
 */
function deploymentCard(deployment, apps) {
  const describe = (/** @type {string} */ action) => ACTIONS[action.replace(/(Application|Pod)$/, "")] ?? action;
  const actions = new Map(
    deployment.currentActions.map(({ app, pod, action }) => [app ?? pod ?? "", describe(action)]),
  );
  const ids = [...new Set([...actions.keys(), ...affectedBy(deployment)])];
  /** @param {string} id */
  const activity = (id) => {
    const app = apps.get(id);
    if (app?.preDeploy) return link(capitalize(app.preDeploy), "apps", id, "releases");
    if (app?.canary) return `A canary gets ${app.canary.percent}% of the requests`;
    const text = actions.get(id) ?? (app && app.ready === app.wanted ? "Done" : "Waits for an earlier step");
    return html`${text}${app && troubleOf(app) ? html`<div class="trouble ${toneOf(app)}">${troubleOf(app)}</div>` : ""}`;
  };
  /** @type {import("../parts/table.js").Column<string>[]} */
  const columns = [
    { title: "App", cell: (id) => link(id, "apps", id) },
    { title: "Activity", kind: "wide", cell: activity },
    { title: "Progress", cell: (id) => progress(apps.get(id)) },
  ];
  const withCanary = ids.find((id) => apps.get(id)?.canary);
  const buttons = withCanary ? canaryButtons(withCanary, deployment) : deploymentButtons(deployment);
  const hidden = ids.length - APPS_PER_DEPLOYMENT;
  return card(
    namesOf(affectedBy(deployment)),
    html`${phases(ids.map((id) => apps.get(id)).find((app) => app?.deployment === deployment.id))}
      <div class="deployment">${table(`Deployment ${deployment.id}`, columns, ids.slice(0, APPS_PER_DEPLOYMENT))}</div>
      ${hidden > 0 ? html`<footer>and ${count(hidden, "further app")}</footer>` : nothing}`,
    html`<span class="muted">${stepOf(deployment)}</span><div class="actions">${buttons}</div>`,
  );
}

/** @param {Deployment} deployment */
export function stepOf({ currentStep, totalSteps, version }) {
  return html`Started ${time(version)}${totalSteps > 1 ? `, step ${currentStep} of ${totalSteps}` : ""}`;
}

/** @param {Api.AppStatus | undefined} app */
export function progress(app) {
  if (!app) return "";
  if (app.preDeploy) return html`<span class="muted">Waits for the migration</span>`;
  const { ready, wanted } = app.canary ?? app;
  const running = app.canary ? ready : app.running;
  if (running > wanted && ready >= wanted) return `${count(running - wanted, "instance")} left to stop`;
  return html`<span class="meter">
    <span>${number(ready)} <span class="muted">of ${number(wanted)} ready</span></span>${bar([["busy", ready]], wanted)}
  </span>`;
}

/** @param {Deployment} deployment */
export function deploymentButtons(deployment) {
  if (isReadOnly()) return "";
  return [
    button("Roll back", () => rollBackDeployment(deployment), "small"),
    button("Stop", () => stopDeployment(deployment), "small"),
  ];
}
