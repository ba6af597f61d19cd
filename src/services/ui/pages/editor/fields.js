// The controls of the form. Each is bound to a path in the draft, and shows the API's errors for that path.

import { errorPath } from "../core/definition.js";
import { capitalize } from "../core/format.js";
import { afterDrawing, focus } from "../core/state.js";
import { icon } from "../parts/icons.js";
import { button } from "../parts/layout.js";
import { html } from "../vendor/lit-html.js";

/** @import { Path } from "../core/definition.js" */

/**
 * @typedef {object} Look
 * @property {string} [hint]
 * @property {string} [placeholder]
 * @property {boolean} [isWide]
 * @property {boolean} [isFixed]
 */

/**
 * The pairs that a section shows, and how it treats values that are objects.
 * @typedef {object} PairKind
 * @property {(value: unknown) => boolean} [isShown]
 * @property {() => Definition} [create]
 * @property {(value: Definition) => View} [control]
 * @property {(value: Definition) => void} [afterRemoval]
 */

/** Exists for one drawing of the form. */
export class Fields {
  #controls = 0;

  /** @param {import("./draft.js").Draft} draft */
  constructor(draft) {
    this.draft = draft;
    /** The mistakes that no control has shown yet. */
    this.mistakes = draft.mistakes();
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Look} [look]
   */
  text(label, path, look = {}) {
    const { draft } = this;
    // Removing an element of a list would move the following ones.
    const blank = Number(path.at(-1)) < draft.list(path.slice(0, -1)).length - 1 ? "" : undefined;
    return this.#input(label, path, look, draft.get(path), (text) => draft.set(path, text || blank));
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Look} [look]
   */
  number(label, path, look = {}) {
    const { draft } = this;
    // Text that is no number goes to the scheduler, which reports it.
    const parse = (/** @type {string} */ text) => (Number.isFinite(Number(text)) ? Number(text) : text);
    // Keep what the user types while it means the same number: "0.0" may become "0.05".
    const typed = document.activeElement;
    const isTyping = typed instanceof HTMLInputElement && typed.name === errorPath(path);
    const value = isTyping && parse(typed.value) === draft.get(path) ? typed.value : draft.get(path);
    const change = (/** @type {string} */ text) => draft.set(path, text === "" ? undefined : parse(text));
    return this.#input(label, path, look, value, change, "decimal");
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Look} look
   */
  multiline(label, path, look) {
    const change = (/** @type {FieldEvent} */ event) => this.draft.set(path, event.target.value || undefined);
    return this.#field(label, path, look, (id, isInvalid) => {
      return html`<textarea id=${id} rows="2" spellcheck="false" autocapitalize="off" aria-invalid=${isInvalid}
        aria-describedby="${id}-note" placeholder=${look.placeholder ?? ""} .value=${textOf(this.draft.get(path))}
        @input=${change}></textarea>`;
    });
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Record<string, string>} options the text of each value; the first is the default
   * @param {(value: string) => void} [change]
   */
  select(label, path, options, change = (value) => this.draft.set(path, value)) {
    const current = textOf(this.draft.get(path) ?? Object.keys(options)[0]);
    const all = Object.entries(Object.hasOwn(options, current) ? options : { ...options, [current]: current });
    return this.#field(label, path, {}, (id, isInvalid) => {
      return html`<select id=${id} aria-invalid=${isInvalid} aria-describedby="${id}-note"
        @change=${(/** @type {FieldEvent} */ event) => change(event.target.value)}>
        ${all.map(([value, text]) => html`<option value=${value} .selected=${value === current}>${text}</option>`)}
      </select>`;
    });
  }

  /**
   * A row of controls for each element of a list.
   * @param {string} noun
   * @param {Path} path
   * @param {unknown} added the value of a new element
   * @param {(path: Path) => View} controls
   * @param {{ isShown?: (item: unknown) => boolean, beforeAdding?: () => void }} [options]
   */
  list(noun, path, added, controls, { isShown, beforeAdding } = {}) {
    const items = this.draft.list(path);
    const rows = [...items.keys()]
      .filter((index) => isShown?.(items[index]) ?? true)
      .map((index, position) => {
        const remove = () => this.draft.set([...path, index], undefined);
        return this.#row(noun, position, [controls([...path, index]), this.remaining([...path, index])], remove);
      });
    return this.#rows(noun, rows, path, () => {
      beforeAdding?.();
      this.draft.set(path, [...items, structuredClone(added)]);
    });
  }

  /**
   * A row with name and value for each field of an object.
   * @param {string} noun
   * @param {string} field
   * @param {PairKind} kind
   */
  pairs(noun, field, { isShown, create, control, afterRemoval }) {
    const { draft } = this;
    const pairs = draft.pairs(field);
    const shown = [...pairs.entries()].filter(([, [, value]]) => isShown?.(value) ?? true);
    const rows = shown.map(([index, [name, value]], position) => {
      const change = (/** @type {[string, unknown]} */ pair) => draft.setPairs(field, pairs.with(index, pair));
      // An input would drop line breaks.
      const isFixed = typeof value !== "string" || value.includes("\n");
      const look = { isFixed, hint: isFixed ? "Change this value as JSON." : "" };
      const [text, object] = [isFixed ? JSON.stringify(value) : value, /** @type {Definition} */ (value)];
      const controls = [
        this.#input(control ? "Variable" : "Name", [field, name], {}, name, (typed) => change([typed, value])),
        control?.(object) ??
          this.#input("Value", [field, name, "secret"], look, text, (typed) => change([name, typed])),
      ];
      return this.#row(noun, position, controls, () => {
        draft.setPairs(field, pairs.toSpliced(index, 1));
        afterRemoval?.(object);
      });
    });
    const add = () => draft.setPairs(field, [...pairs, ["", create?.() ?? ""]]);
    return html`<div class="pairs">${this.#rows(noun, rows, [field], add)}</div>`;
  }

  /**
   * The mistakes at and below `path` that no control has shown.
   * @param {Path} path
   */
  remaining(path) {
    const prefix = errorPath(path);
    const found = this.#take((at) => at.startsWith(prefix) && /^($|[/(])/.test(at.slice(prefix.length)));
    const text = found.map(({ path, message }) => (path === prefix ? capitalize(message) : `${path}: ${message}`));
    return text.map((line) => html`<p class="mistake">${line}</p>`);
  }

  /** @param {(path: string) => boolean} isWanted */
  #take(isWanted) {
    const found = this.mistakes.filter(({ path }) => isWanted(path));
    this.mistakes = this.mistakes.filter((mistake) => !found.includes(mistake));
    return found;
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Look} look
   * @param {unknown} value
   * @param {(text: string) => void} change
   */
  #input(label, path, look, value, change, inputMode = "text") {
    return this.#field(label, path, look, (id, isInvalid) => {
      return html`<input id=${id} name=${errorPath(path)} inputmode=${inputMode} spellcheck="false" autocapitalize="off"
        autocomplete="off" aria-invalid=${isInvalid} aria-describedby="${id}-note" ?readonly=${look.isFixed}
        placeholder=${look.placeholder ?? ""} .value=${textOf(value)}
        @input=${(/** @type {FieldEvent} */ event) => change(event.target.value)}>`;
    });
  }

  /**
   * @param {string} label
   * @param {Path} path
   * @param {Look} look
   * @param {(id: string, isInvalid: boolean) => View} control
   */
  #field(label, path, { hint, isWide }, control) {
    const id = `field-${++this.#controls}`;
    const errors = this.#take((at) => at === errorPath(path)).map(({ message }) =>
      /^(is|must) /.test(message) ? `${label} ${message}` : capitalize(message),
    );
    return html`<div class="field ${isWide ? "wide" : ""}">
      <label for=${id}>${label}</label>${control(id, errors.length > 0)}
      <p id="${id}-note" class=${errors.length > 0 ? "mistake" : "hint"}>${errors.join(". ") || hint}</p>
    </div>`;
  }

  /**
   * @param {string} noun
   * @param {number} index
   * @param {View} controls
   * @param {() => void} remove
   */
  #row(noun, index, controls, remove) {
    const name = `${noun} ${index + 1}`;
    const click = (/** @type {FieldEvent} */ event) => {
      focus(event.target.closest(".rows")?.lastElementChild);
      remove();
    };
    return html`<div class="row" role="group" aria-label=${capitalize(name)}>
      <div class="fields">${controls}</div>
      <button type="button" class="button plain" aria-label="Remove ${name}" @click=${click}>${icon("close")}</button>
    </div>`;
  }

  /**
   * @param {string} noun
   * @param {View[]} rows
   * @param {Path} path
   * @param {() => void} add
   */
  #rows(noun, rows, path, add) {
    const id = `rows-${noun.replaceAll(" ", "-")}`;
    const addAndFocus = () => {
      afterDrawing(() => focus(document.querySelector(`#${id} .row:last-of-type :is(input, select)`)));
      add();
    };
    return html`<div class="rows" id=${id}>
      ${rows}${this.remaining(path)}${button(html`${icon("plus")}Add ${noun}`, addAndFocus, "small")}
    </div>`;
  }
}

/** @param {unknown} value */
function textOf(value) {
  if (value === undefined || value === null) return "";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
