import { html } from "../vendor/lit-html.js";

/** @param {unknown} value */
function text(value) {
  return typeof value === "string" && value !== "" ? value : JSON.stringify(value);
}

/**
 * Changed fields with their old and new values.
 * @param {Api.Difference[]} differences
 */
export function differenceList(differences) {
  const rows = differences.map(({ field, before, after }) => {
    const removed = html`<del><span class="invisible">before: </span>${text(before)}</del>`;
    const added = html`<ins><span class="invisible">after: </span>${text(after)}</ins>`;
    return html`<dt>${field}</dt><dd>${before === null ? "" : removed}${after === null ? "" : added}</dd>`;
  });
  return html`<dl class="differences">${rows}</dl>`;
}
