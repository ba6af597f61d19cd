// The tab of an app with its latest requests at the load balancers.

import { parameter, setParameters } from "../core/address.js";
import { withQuery } from "../core/api.js";
import { dateOf, duration, fullTime, shortId } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { badge, choice, code, empty, link, notice, whenLoaded } from "../parts/layout.js";
import { PAGE_SIZE, table } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";

const REFRESH_MS = 2000;

/** @type {[string, string][]} */
const FILTERS = [
  ["", "All"],
  ["true", "Errors"],
];

/** @type {import("../parts/table.js").Column<Api.LoggedRequest>[]} */
const COLUMNS = [
  { title: "Request", kind: "wide", cell: describe },
  { title: "Status", cell: statusBadge },
  { title: "Duration", kind: "number", cell: ({ millis }) => duration(millis) },
  {
    title: "Time",
    cell: ({ time }) => html`<span title=${fullTime(time)}>${dateOf(time).toLocaleTimeString()}</span>`,
  },
  { title: "Client", cell: ({ client }) => client },
  { title: "Instance", cell: instanceLink },
];

/** @param {Api.AppStatus} app */
export function requests(app) {
  if (isReadOnly()) {
    return empty("lock", "Requests need full access", "They name clients. Your token is read-only.");
  }
  const errors = parameter("errors") === "true" ? "true" : "";
  const path = withQuery("/mesoform/requests", { app: app.id, tail: PAGE_SIZE, errors });
  /** @type {import("../core/resources.js").Resource<Api.RequestLog>} */
  const log = load(path, { every: REFRESH_MS });
  const none = empty("search", errors ? "No request has failed" : "No requests yet");
  /** @param {Api.RequestLog} data */
  const rows = ({ requests: all }) => (all.length > 0 ? table("Requests", COLUMNS, all.toReversed()) : none);
  return html`${log.data?.notices.map((text) => notice("bad", "The list is incomplete", text))}
    <section class="card">
      <div class="toolbar">${choice("Requests", FILTERS, errors, (value) => setParameters({ errors: value }))}</div>
      ${whenLoaded(log, rows)}
    </section>`;
}

/** @param {Api.LoggedRequest} request */
function describe({ method, target, cause }) {
  return html`${method ? code(`${method} ${target}`) : "Invalid request"}${cause ? html`<div class="trouble">${cause}</div>` : nothing}`;
}

/** @param {Api.LoggedRequest} request */
function statusBadge({ status }) {
  if (!status) return "";
  return badge(status >= 500 ? "bad" : status >= 400 ? "idle" : "good", String(status));
}

/** @param {Api.LoggedRequest} request */
function instanceLink({ instance, canary }) {
  if (!instance) return "";
  return html`${link(code(shortId(instance)), "tasks", instance)} ${canary ? html`<span class="tag">canary</span>` : nothing}`;
}
