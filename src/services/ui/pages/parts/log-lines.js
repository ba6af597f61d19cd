// The element with the lines of a log. It is updated without a template, so that a new line costs one node, and does
// not disturb the selection.

import { redraw } from "../core/state.js";

export const MAX_SHOWN = 1000;
const COLOURS = 6;
const DAY = new Intl.DateTimeFormat("en", { month: "short", day: "2-digit" });
const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });

/** @typedef {import("./log-buffer.js").Line} Line */

export class LogLines {
  element = document.createElement("div");
  /** False while the user has scrolled up. No lines are added then. */
  isFollowing = true;
  #lastNumber = 0;
  #filter = "";
  /** @type {Map<Line, HTMLElement>} */
  #shown = new Map();

  constructor() {
    const { element } = this;
    element.className = "log-lines";
    element.tabIndex = 0;
    element.role = "region";
    element.ariaLabel = "Lines of the log";
    element.addEventListener("scroll", () => {
      const isAtEnd = element.scrollHeight - element.scrollTop - element.clientHeight < 4;
      if (isAtEnd !== this.isFollowing) redraw();
      this.isFollowing = isAtEnd;
    });
  }

  /**
   * The lines that have arrived since the last update.
   * @param {Line[]} lines
   */
  pending(lines) {
    return lines.filter((line) => line.number > this.#lastNumber);
  }

  /**
   * @param {Line[]} lines those that pass the filter
   * @param {string} filter identifies the filter; if it changes, all lines are replaced
   * @param {RegExp | undefined} search the text to highlight
   */
  update(lines, filter, search) {
    const { element } = this;
    if (filter !== this.#filter) {
      this.#filter = filter;
      this.#lastNumber = 0;
      this.isFollowing = true;
      this.#shown.clear();
      element.replaceChildren();
    }
    if (!this.isFollowing) return;
    for (const line of this.pending(lines)) this.#lastNumber = Math.max(this.#lastNumber, line.number);
    const before = this.#shown;
    this.#shown = new Map(lines.slice(-MAX_SHOWN).map((line) => [line, before.get(line) ?? lineElement(line, search)]));
    for (const [line, node] of before) if (!this.#shown.has(line)) node.remove();
    // A line that arrives late belongs between those that are shown.
    let next = element.firstChild;
    for (const node of this.#shown.values()) {
      if (node === next) next = node.nextSibling;
      else element.insertBefore(node, next);
    }
    element.scrollTop = element.scrollHeight;
  }

  follow() {
    this.isFollowing = true;
    this.element.scrollTop = this.element.scrollHeight;
    redraw();
  }
}

/**
 * @param {Line} line
 * @param {RegExp | undefined} search has one group around the whole match
 */
function lineElement({ source, kind, text, time, order }, search) {
  const name = create("span", `source colour-${(source?.colour ?? 0) % COLOURS}`, [source?.name ?? ""]);
  name.title = source ? `${source.task} on ${source.host}` : "";
  const stamp = create("span", "stamp", time ? [`${DAY.format(order)} ${CLOCK.format(order)}`] : []);
  stamp.title = time ?? "";
  const pieces = search ? text.split(search) : [text];
  const marked = pieces.map((piece, index) => (index % 2 === 1 ? create("mark", "", [piece]) : piece));
  return create("div", kind, [stamp, name, create("span", "", marked)]);
}

/**
 * @param {string} tag
 * @param {string} className
 * @param {(Node | string)[]} children
 */
function create(tag, className, children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}
