import { html } from "../vendor/lit-html.js";
import { icon } from "./icons.js";

/** @typedef {{ text: string, run: () => void, isDangerous?: boolean }} MenuItem */

/**
 * A button that opens a list of actions.
 * @param {string} label
 * @param {MenuItem[]} items
 */
export function menu(label, items) {
  /** @param {MenuItem} item */
  const entry = ({ text, run, isDangerous }) => {
    const select = () => {
      closeMenus();
      run();
    };
    return html`<button type="button" class=${isDangerous ? "bad" : ""} @click=${select}>${text}</button>`;
  };
  const leave = (/** @type {FocusEvent} */ event) => event.relatedTarget && closeMenus(event.relatedTarget);
  return html`<details class="menu" @focusout=${leave}>
    <summary class="button" aria-label=${label}>${icon("more")}</summary>
    <div>${items.map(entry)}</div>
  </details>`;
}

/**
 * Closes the open menus, except for the one that contains `target`.
 * @param {EventTarget | null} [target]
 */
export function closeMenus(target) {
  for (const open of document.querySelectorAll(".menu[open]")) {
    if (target instanceof Node && open.contains(target)) continue;
    if (!target && open.contains(document.activeElement)) open.querySelector("summary")?.focus();
    open.removeAttribute("open");
  }
}
