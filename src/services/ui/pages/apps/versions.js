// The tab of an app with its versions, each with what it has changed.

import { address } from "../core/address.js";
import { pathOf } from "../core/api.js";
import { differences } from "../core/definition.js";
import { ago, fullTime } from "../core/format.js";
import { load } from "../core/resources.js";
import { isReadOnly } from "../core/session.js";
import { differenceList } from "../parts/differences.js";
import { badge, button, card, whenLoaded } from "../parts/layout.js";
import { pageOf, pager } from "../parts/table.js";
import { html, nothing } from "../vendor/lit-html.js";
import { rollBackTo } from "./actions.js";
import { loadDefinition, loadVersion } from "./data.js";

/** Each version needs a request. */
const VERSIONS_PER_PAGE = 10;

/** @param {Api.AppStatus} app */
export function versions(app) {
  /** @type {import("../core/resources.js").Resource<{ versions: string[], history?: { outcome: string }[] }>} */
  const list = load(`${pathOf("/mesoform/apps", app.id)}/versions`, { on: ["apps"] });
  return whenLoaded(list, ({ versions: newestFirst, history }) => {
    const page = pageOf(newestFirst, VERSIONS_PER_PAGE);
    const cards = page.items.map((version, index) => {
      const position = page.offset + index;
      return versionCard(app, version, newestFirst[position + 1], history?.[position]?.outcome);
    });
    return [cards, pager(page, VERSIONS_PER_PAGE)];
  });
}

/**
 * @param {Api.AppStatus} app
 * @param {string} version
 * @param {string | undefined} previous
 * @param {string | undefined} outcome
 */
function versionCard(app, version, previous, outcome) {
  const [current, shown] = [loadDefinition(app.id).data, loadVersion(app.id, version)];
  const before = previous ? loadVersion(app.id, previous) : undefined;
  const remark = (/** @type {string} */ text) => html`<p class="remark">${text}</p>`;
  /** @param {Definition} after */
  const changes = (after) => {
    if (!before) return remark("The oldest stored version.");
    const same = isReadOnly() ? "Restarted, or changed hidden values." : "Restarted with the same definition.";
    return whenLoaded(before, (old) => {
      const found = differences(old, after);
      return found.length > 0 ? differenceList(found) : remark(same);
    });
  };
  const buttons = html`<div class="actions">
    ${button("Roll back to this", () => current && shown.data && rollBackTo(current, shown.data), "small")}
    <a class="button small" href=${address(["apps", app.id, "edit"], { version })}>Edit from this</a>
  </div>`;
  const earlier = [outcomeBadge(outcome), isReadOnly() ? nothing : buttons];
  const aside = version === app.version ? badge("good", "Current") : earlier;
  return card(fullTime(version), whenLoaded(shown, changes), html`<span class="muted">${ago(version)}</span>${aside}`);
}

/** @param {string | undefined} outcome */
function outcomeBadge(outcome) {
  if (outcome === "neverReady") return badge("bad", "Never ready");
  if (outcome === "untested") return badge("idle", "Never started");
  return outcome === "ready" ? badge("idle", "Was ready") : nothing;
}
