import { html } from "../vendor/lit-html.js";
import { icon } from "./icons.js";

/** @typedef {{ text: string, run: () => void, isDangerous?: boolean }} MenuItem */

/** An upper bound for the height of an item, in pixels. */
const ITEM_HEIGHT = 40;

/**
 * A button that opens a list of actions. The browser closes the list on Escape, and on a click elsewhere.
 * @param {string} label unique in the page
 * @param {MenuItem[]} items
 */
export function menu(label, items) {
  const id = encodeURIComponent(label);
  /** @param {MenuItem} item */
  const entry = ({ text, run, isDangerous }) => {
    const select = () => {
      document.getElementById(id)?.hidePopover();
      run();
    };
    return html`<button type="button" class=${isDangerous ? "bad" : ""} @click=${select}>${text}</button>`;
  };
  return html`<button type="button" class="button square" popovertarget=${id} aria-label=${label}>${icon("more")}</button>
    <div id=${id} class="menu" popover @beforetoggle=${place}>${items.map(entry)}</div>`;
}

/**
 * Places the list below its button, or above it at the lower edge of the window.
 * @param {ToggleEvent & { target: HTMLElement }} event
 */
function place({ target: list }) {
  const anchor = list.previousElementSibling?.getBoundingClientRect();
  if (!anchor) return;
  const isBelow = anchor.bottom + list.childElementCount * ITEM_HEIGHT < innerHeight;
  list.style.top = `${scrollY + (isBelow ? anchor.bottom + 4 : anchor.top - 4)}px`;
  list.style.left = `max(${scrollX + anchor.right}px, 12rem)`;
  list.style.translate = isBelow ? "-100% 0" : "-100% -100%";
}
