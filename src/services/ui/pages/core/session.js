// What the user may do. Call these functions only while drawing.

import { load } from "./resources.js";

/** @returns {{ name: string, access: string } | undefined} */
export function session() {
  /** @type {import("./resources.js").Resource<{ name: string, access: string }>} */
  const resource = load("/mesoform/session");
  return resource.data;
}

/** The server enforces this; the page only hides what would be refused. */
export function isReadOnly() {
  return session()?.access === "read";
}

/** Whether the page comes from `mesoform ui`, which can open ports of instances. */
export function hasProxy() {
  // That command serves the page below a prefix.
  return location.pathname !== "/ui/" && load("/mesoform/proxy").data !== undefined;
}
