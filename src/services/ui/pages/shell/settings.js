// The user's settings. The browser stores them.

import { redraw } from "../core/state.js";

/** @typedef {"theme" | "shortcuts"} Setting */

/**
 * Has the values if the browser allows no storage.
 * @type {Map<Setting, string>}
 */
const changed = new Map();

/**
 * Empty for the default.
 * @param {Setting} name
 */
export function setting(name) {
  try {
    return changed.get(name) ?? localStorage.getItem(`mesoform.${name}`) ?? "";
  } catch {
    return "";
  }
}

/**
 * @param {Setting} name
 * @param {string} value
 */
export function changeSetting(name, value) {
  changed.set(name, value);
  applyTheme();
  redraw();
  try {
    localStorage.setItem(`mesoform.${name}`, value);
  } catch {
    // The setting lasts until the page is closed.
  }
}

export function applyTheme() {
  document.documentElement.dataset.theme = setting("theme");
}
