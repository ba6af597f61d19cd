// Parts that the screens of apps and those of the cluster show about a task.

import { pathOf, request, urlOf, withQuery } from "../core/api.js";
import { shortId } from "../core/format.js";
import { hasProxy, isReadOnly } from "../core/session.js";
import { html } from "../vendor/lit-html.js";
import { confirmChange } from "./dialog.js";
import { badge, externalLink } from "./layout.js";

/** @type {Record<string, Tone>} */
const TONES = {
  TASK_RUNNING: "good",
  TASK_STAGING: "busy",
  TASK_STARTING: "busy",
  TASK_KILLING: "idle",
  TASK_KILLED: "idle",
  TASK_FINISHED: "idle",
  TASK_UNREACHABLE: "warn",
  TASK_UNKNOWN: "warn",
};

/**
 * @param {string} state a state of Mesos
 * @param {boolean | null} [isHealthy]
 */
export function taskBadge(state, isHealthy = null) {
  if (state === "TASK_RUNNING" && isHealthy !== null) {
    return isHealthy ? badge("good", "healthy") : badge("bad", "unhealthy");
  }
  return badge(TONES[state] ?? "bad", state.replace("TASK_", "").replaceAll("_", " ").toLowerCase());
}

/**
 * `null` if there is no result of a health check.
 * @param {Instance} instance
 */
export function healthOf({ healthCheckResults: results = [] }) {
  return results.length > 0 ? results.every((result) => result.alive) : null;
}

/**
 * Why the health checks of an instance fail.
 * @param {Instance} instance
 */
export function healthProblem({ healthCheckResults: results = [] }) {
  return results.find((result) => !result.alive)?.lastFailureCause ?? "";
}

/**
 * Links that open the ports of an instance: through `mesoform ui` if it serves the page, otherwise directly.
 * @param {Instance} instance
 */
export function portLinks({ id, host: name, address, ports, state }) {
  const host = address ?? name;
  if (state !== "TASK_RUNNING") return ports.map((port) => html`<span>${port}</span>`);
  return ports.map((port) => {
    const proxied = urlOf(withQuery("/mesoform/proxy/open", { task: id, port }));
    const direct = `http://${host.includes(":") ? `[${host}]` : host}:${port}/`;
    return externalLink(hasProxy() && !isReadOnly() ? proxied : direct, String(port));
  });
}

/**
 * @param {string} app
 * @param {string} task
 */
export function killInstance(app, task) {
  confirmChange({
    title: `Kill instance ${shortId(task)}?`,
    body: () => html`<p>The scheduler stops this instance of ${app} and starts another one.</p>
      <label class="checkbox"><input type="checkbox" name="scale">Do not replace it: scale down by one</label>`,
    verb: "Kill",
    isDangerous: true,
    async run(force, fields) {
      const path = `${pathOf("/mesoform/apps", app)}/tasks/${encodeURIComponent(task)}`;
      await request("DELETE", withQuery(path, { force, scale: fields.has("scale") }));
      return `Killing instance ${shortId(task)}`;
    },
  });
}
