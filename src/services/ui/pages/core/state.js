// Draws the page, and keeps the state of its parts between drawings.

import { render } from "../vendor/lit-html.js";

/** @type {Map<string, { value: unknown, removal: AbortController, isUsed: boolean }>} */
const entries = new Map();
/** @type {(() => void)[]} */
const afterwards = [];
/** @type {() => View} */
let page = () => "";
let isScheduled = false;

/** @param {() => View} view */
export function startDrawing(view) {
  page = view;
  draw();
}

/** Draws the page before the next frame. Browsers have no frames while a tab is hidden. */
export function redraw() {
  if (!isScheduled) requestAnimationFrame(draw);
  isScheduled = true;
}

/**
 * Runs `work` once, after the current or the next drawing.
 * @param {() => void} work
 */
export function afterDrawing(work) {
  afterwards.push(work);
}

/**
 * Returns the value with this key, and creates it on first use. The first drawing that does not ask for the value
 * removes it and aborts its signal, which ends its requests and timers.
 * @template T
 * @param {string} key
 * @param {(removed: AbortSignal) => T} create
 * @returns {T}
 */
export function keep(key, create) {
  let entry = entries.get(key);
  if (!entry) {
    const removal = new AbortController();
    entry = { value: create(removal.signal), removal, isUsed: true };
    entries.set(key, entry);
  }
  entry.isUsed = true;
  return /** @type {T} */ (entry.value);
}

/** Draws the page at once. Handlers of text fields use this, since a later drawing could undo further keys. */
export function draw() {
  isScheduled = false;
  for (const entry of entries.values()) entry.isUsed = false;
  render(page(), document.body);
  for (const [key, entry] of entries) {
    if (entry.isUsed) continue;
    entries.delete(key);
    entry.removal.abort();
  }
  for (const work of afterwards.splice(0)) work();
}

/** @param {Element | null | undefined} element */
export function focus(element) {
  if (element instanceof HTMLElement) element.focus();
}
