// Past deployments, changes, failures and problems.

import { parameter, setParameters } from "../core/address.js";
import { capitalize, matches } from "../core/format.js";
import { load } from "../core/resources.js";
import { choice, empty, link, list, time, whenLoaded } from "../parts/layout.js";
import { pagedTable, pageOf, tableSearch } from "../parts/table.js";
import { html } from "../vendor/lit-html.js";

const MAX_LINKS = 3;

/** @type {[string, View][]} */
const KINDS = [
  ["", "All"],
  ["deployment", "Deployments"],
  ["change", "Other changes"],
  ["failure", "Failures"],
  ["problem", "Problems"],
];

/** @type {import("../parts/table.js").Column<Api.PastEvent>[]} */
const COLUMNS = [
  { title: "Event", kind: "wide", cell: ({ message }) => capitalize(message) },
  {
    title: "Apps",
    cell: ({ apps }) => (apps.length > 0 ? list(apps.slice(0, MAX_LINKS).map((id) => link(id, "apps", id))) : ""),
  },
  { title: "By", cell: ({ author }) => author ?? "" },
  { title: "Time", kind: "number", cell: ({ timestamp }) => time(timestamp) },
];

/** @returns {Content} */
export function historyScreen() {
  /** @type {import("../core/resources.js").Resource<Api.PastEventList>} */
  const history = load("/mesoform/history", { every: 5000 });
  /** @param {Api.PastEvent} event */
  const isWanted = ({ kind, apps, message, author }) =>
    [kind, ""].includes(parameter("kind")) && matches([...apps, message, author].join(" "), parameter("q"));
  /** @param {Api.PastEventList} data */
  const table = ({ events }) =>
    pagedTable("Past events", COLUMNS, pageOf(events.filter(isWanted).reverse()), empty("search", "No such events"));
  return {
    title: "History",
    crumbs: [["Deployments", "#/deployments"]],
    subtitle: "The last 1,000 events of each kind",
    body: html`<section class="card history">
      <div class="toolbar">
        ${tableSearch("Filter by app, text or author")}
        ${choice("Kind", KINDS, parameter("kind"), (kind) => setParameters({ kind, page: "" }))}
      </div>
      ${whenLoaded(history, table)}
    </section>`,
  };
}
