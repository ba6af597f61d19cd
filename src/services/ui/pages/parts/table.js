// Tables with pages and sorting. The state of a screen's main table is in the address: `q`, `sort` and `page`.

import { parameter, setParameters } from "../core/address.js";
import { number } from "../core/format.js";
import { html, nothing } from "../vendor/lit-html.js";
import { icon } from "./icons.js";
import { searchField } from "./layout.js";

export const PAGE_SIZE = 100;

/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => View} cell
 * @property {string} [sort] the value of `sort` for the first click on the title; `-` in front means descending
 * @property {"number" | "controls" | "wide"} [kind]
 */

/** @param {number} [size] */
export function pageOffset(size = PAGE_SIZE) {
  return (Math.max(Number.parseInt(parameter("page"), 10) || 1, 1) - 1) * size;
}

/** The query for a route that returns one page. */
export function pageQuery() {
  return { q: parameter("q"), sort: parameter("sort"), offset: pageOffset(), limit: PAGE_SIZE };
}

/**
 * The current page of rows that are all loaded.
 * @template T
 * @param {T[]} rows
 * @param {number} [size]
 * @returns {Page<T>}
 */
export function pageOf(rows, size = PAGE_SIZE) {
  const offset = Math.min(pageOffset(size), Math.max(Math.ceil(rows.length / size) - 1, 0) * size);
  return { total: rows.length, offset, items: rows.slice(offset, offset + size) };
}

/**
 * Sorts rows as the address says.
 * @template T
 * @param {T[]} rows
 * @param {Record<string, (row: T) => string | number>} keys
 */
export function sorted(rows, keys) {
  const sort = parameter("sort");
  const key = new Map(Object.entries(keys)).get(sort.replace(/^-/, ""));
  if (!key) return rows;
  const direction = sort.startsWith("-") ? -1 : 1;
  return rows.toSorted((a, b) => direction * (Number(key(a) > key(b)) - Number(key(a) < key(b))));
}

/** @param {string} label */
export function tableSearch(label) {
  return searchField(label, parameter("q"), (q) => setParameters({ q, page: "" }));
}

/**
 * On phones, each row becomes a card whose first cell is its title.
 * @template T
 * @param {string} label
 * @param {Column<T>[]} columns
 * @param {T[]} rows
 * @param {(row: T) => string} [rowClass]
 */
export function table(label, columns, rows, rowClass) {
  /** @param {T} row */
  const cells = (row) =>
    columns.map(({ title, cell, kind }) => {
      const content = cell(row);
      return html`<td class="${kind ?? ""} ${content === "" ? "blank" : ""}" data-title=${title}>${content}</td>`;
    });
  return html`<div class="table"><table aria-label=${label}>
    <thead><tr>${columns.map(heading)}</tr></thead>
    <tbody>${rows.map((row) => html`<tr class=${rowClass?.(row) ?? ""}>${cells(row)}</tr>`)}</tbody>
  </table></div>`;
}

/** @param {Omit<Column<never>, "cell">} column */
function heading({ title, sort, kind }) {
  if (kind === "controls") return html`<th scope="col"><span class="invisible">${title}</span></th>`;
  if (!sort) return html`<th scope="col" class=${kind ?? ""}>${title}</th>`;
  const reversed = sort.startsWith("-") ? sort.slice(1) : `-${sort}`;
  const current = parameter("sort");
  const order = current !== sort && current !== reversed ? "" : current.startsWith("-") ? "descending" : "ascending";
  const next = current === sort ? reversed : current === reversed ? "" : sort;
  return html`<th scope="col" class=${kind ?? ""} aria-sort=${order || nothing}>
    <button type="button" @click=${() => setParameters({ sort: next, page: "" })}>
      ${title}${order && icon(order === "ascending" ? "up" : "down")}
    </button>
  </th>`;
}

/**
 * @template T
 * @param {string} label
 * @param {Column<T>[]} columns
 * @param {Page<T>} page
 * @param {View} ifEmpty
 * @param {(row: T) => string} [rowClass]
 */
export function pagedTable(label, columns, page, ifEmpty, rowClass) {
  if (page.total === 0) return ifEmpty;
  return html`${table(label, columns, page.items, rowClass)}${pager(page)}`;
}

/**
 * @param {Page<unknown>} page
 * @param {number} [size]
 */
export function pager({ total, offset }, size = PAGE_SIZE) {
  if (total <= size && offset === 0) return nothing;
  const [current, last] = [offset / size + 1, Math.ceil(total / size)];
  /**
   * @param {string} text
   * @param {number} page
   */
  const turn = (text, page) => {
    const isPossible = page >= 1 && page <= last;
    const select = () => {
      if (!isPossible) return;
      setParameters({ page: page > 1 && page });
      scrollTo(0, 0);
    };
    // A button with `disabled` would lose the focus.
    return html`<button type="button" class="button small" aria-disabled=${!isPossible} @click=${select}>${text}</button>`;
  };
  return html`<nav class="pager" aria-label="Pages">
    <span>${number(Math.min(offset + 1, total))}–${number(Math.min(offset + size, total))} of ${number(total)}</span>
    ${turn("Previous", Math.min(current - 1, last))}${turn("Next", current + 1)}
  </nav>`;
}
