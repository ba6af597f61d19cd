// The element with the lines of a log. It is updated without a template, so that a new line costs one node, and does
// not disturb the selection.

import { redraw } from "../core/state.js";

export const MAX_SHOWN = 1000;
const COLOURS = 6;

/** @typedef {import("./log-buffer.js").Line} Line */

export class LogLines {
  element = document.createElement("div");
  /** False while the user has scrolled up. No lines are added then. */
  isFollowing = true;
  #lastNumber = 0;
  #filter = "";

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
    return lines.slice(lines.findLastIndex((line) => line.number <= this.#lastNumber) + 1);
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
      element.replaceChildren();
    }
    if (!this.isFollowing) return;
    const added = this.pending(lines).slice(-MAX_SHOWN);
    this.#lastNumber = added.at(-1)?.number ?? this.#lastNumber;
    element.append(...added.map((line) => lineElement(line, search)));
    for (let excess = element.childElementCount - MAX_SHOWN; excess > 0; excess--) element.firstChild?.remove();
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
function lineElement({ source, kind, text }, search) {
  const name = create("span", `source colour-${(source?.colour ?? 0) % COLOURS}`, [source?.name ?? ""]);
  name.title = source ? `${source.task} on ${source.host}` : "";
  const pieces = search ? text.split(search) : [text];
  const marked = pieces.map((piece, index) => (index % 2 === 1 ? create("mark", "", [piece]) : piece));
  return create("div", kind, [name, create("span", "", marked)]);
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
