// The part of the address after `#`: a path that selects the screen, and a query with its filters.

import { withQuery } from "./api.js";
import { draw } from "./state.js";

export function currentAddress() {
  const [path = "", ...query] = location.hash.replace(/^#!?/, "").split("?");
  return { path, parts: path.split("/").filter(Boolean).map(decode), query: new URLSearchParams(query.join("?")) };
}

/** @param {string} part */
function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** @param {string} name */
export function parameter(name) {
  return currentAddress().query.get(name) ?? "";
}

/**
 * The address of a screen. A part may contain slashes.
 * @param {string[]} parts
 * @param {Parameters<typeof withQuery>[1]} [query]
 */
export function address(parts, query = {}) {
  return withQuery(`#/${parts.map(encodeURIComponent).join("/")}`, query);
}

/**
 * Changes the query without a new entry in the history. An empty value removes a parameter.
 * @param {Parameters<typeof withQuery>[1]} changes
 */
export function setParameters(changes) {
  const { parts, query } = currentAddress();
  replaceAddress(address(parts, { ...Object.fromEntries(query), ...changes }));
  draw();
}

/** @param {string} hash */
export function replaceAddress(hash) {
  try {
    history.replaceState(null, "", hash);
  } catch {
    // Browsers refuse the call above if the address contains a password.
    location.replace(hash);
  }
}

/** @param {string} hash */
export function go(hash) {
  location.hash = hash;
}

/**
 * The address of the list of a group's apps.
 * @param {string} id
 */
export function groupAddress(id) {
  return id === "/" ? "#/apps" : address(["group", id]);
}

/**
 * The ids of the groups that contain an app or a group, outermost first, without the root.
 * @param {string} id
 */
export function groupsAbove(id) {
  const names = id.split("/").slice(1, -1);
  return names.map((_, index) => `/${names.slice(0, index + 1).join("/")}`);
}

/**
 * The links to the lists that contain an app or a group.
 * @param {string} id
 * @returns {[string, string][]}
 */
export function crumbsOf(id) {
  return ["/", ...groupsAbove(id)].map((group) => [group.split("/").at(-1) || "Apps", groupAddress(group)]);
}
