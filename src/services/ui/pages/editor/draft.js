// A definition while the user edits it. The form changes single fields of it, so that all others stay as they are.

import { ApiError, parseDefinition, request } from "../core/api.js";
import { errorPath, isObject, isPod, setValue, valueAt } from "../core/definition.js";
import { draw, redraw } from "../core/state.js";

/** @import { Mistake } from "../core/api.js" */
/** @import { Path } from "../core/definition.js" */

/** The pause in typing after which the scheduler checks the draft. */
const CHECK_DELAY_MS = 400;
/** A project needs its other files, such as `.env` and the folders to build. */
const COMPOSE_ADVICE = 'This is a Compose file. To deploy it, run "mesoform compose up" in its folder.';

export class Draft {
  /** @type {"form" | "json"} */
  mode = "form";
  /** The content of the JSON editor. */
  text = "";
  /** @type {Api.DeployPlan | undefined} */
  dryRun;
  /**
   * Why the scheduler has refused the draft.
   * @type {ApiError | undefined}
   */
  error;
  /**
   * The paths of the fields that the user has changed. Others show mistakes only after an attempt to deploy.
   * @type {Set<string>}
   */
  changed = new Set();
  wasSubmitted = false;
  isBusy = false;
  /**
   * The rows of `env` and `labels`. Unlike an object, they can have empty and repeated names.
   * @type {Map<string, [string, unknown][]>}
   */
  #pairs = new Map();
  /** @type {{ value?: unknown, error?: string }} */
  #parsed = {};
  #timer = 0;
  #cancel = new AbortController();

  /**
   * @param {Definition} definition
   * @param {{ id: string, version: string }} [original] the app that the draft replaces
   */
  constructor(definition, original) {
    this.definition = definition;
    this.original = original;
    if (isPod(definition)) this.setMode("json");
  }

  /** @param {Path} path */
  get(path) {
    return valueAt(this.definition, path);
  }

  /**
   * @param {Path} path
   * @returns {unknown[]}
   */
  list(path) {
    const value = this.get(path);
    return Array.isArray(value) ? value : [];
  }

  /**
   * @param {Path} path
   * @param {unknown} value `undefined` removes the field
   */
  set(path, value) {
    setValue(this.definition, path, value);
    if (path.length > 1) this.#pairs.delete(String(path[0]));
    this.changed.add(errorPath(path));
    this.#afterChange();
  }

  /** @param {string} name */
  pairs(name) {
    const value = this.definition[name];
    return this.#pairs.get(name) ?? (isObject(value) ? Object.entries(value) : []);
  }

  /**
   * @param {string} name
   * @param {[string, unknown][]} rows
   */
  setPairs(name, rows) {
    this.#pairs.set(name, rows);
    this.set([name], Object.fromEntries(rows.filter(([key, value]) => key !== "" || value !== "")));
  }

  /** @param {string} text */
  setText(text) {
    this.text = text;
    this.changed.add("/");
    this.#afterChange();
  }

  /**
   * Returns false if the form cannot show the text of the JSON editor.
   * @param {Draft["mode"]} mode
   */
  setMode(mode) {
    if (mode === this.mode) return true;
    const { value } = this.content();
    if (mode === "json") [this.text, this.#parsed] = [JSON.stringify(value, null, 2), { value }];
    else if (isApp(value) && !isPod(value)) this.definition = value;
    else return false;
    this.#pairs.clear();
    this.mode = mode;
    return true;
  }

  /**
   * What a deployment would send, and the mistakes that the scheduler could not see in it.
   * @returns {{ value?: unknown, mistakes: Mistake[] }}
   */
  content() {
    if (this.mode === "form") return { value: this.definition, mistakes: this.#repeatedNames() };
    const { value, error } = this.#parsed;
    if (error) return { mistakes: [{ path: "/", message: `This is not valid JSON or YAML: ${error}` }] };
    if (isComposeFile(value)) return { mistakes: [{ path: "/", message: COMPOSE_ADVICE }] };
    const id = this.original?.id;
    const isSameApp = !id || (isApp(value) && (value.id === id || `/${value.id}` === id));
    return { value, mistakes: isSameApp ? [] : [{ path: "/id", message: `must remain "${id}"` }] };
  }

  /** Brings `content` up to date with the text, also if the user types meanwhile. */
  async parse() {
    while (this.mode === "json") {
      const { text } = this;
      const parsed = await parseDefinition(text).then(
        (value) => ({ value }),
        (error) => ({ error: String(error.message) }),
      );
      if (text !== this.text) continue;
      this.#parsed = parsed;
      return;
    }
  }

  isSingleApp() {
    return isApp(this.content().value);
  }

  /** The mistakes to show. */
  mistakes() {
    const all = [...this.content().mistakes, ...(this.error?.mistakes ?? [])];
    if (this.wasSubmitted || this.mode === "json" || this.original) return all;
    return all.filter(({ path }) => this.changed.has(path) || this.changed.has(`/${path.split("/")[1]}`));
  }

  /** Asks the scheduler what a deployment would change, and whether the app fits. */
  async check() {
    this.#cancelCheck();
    const { signal } = this.#cancel;
    await this.parse();
    const { value, mistakes } = this.content();
    /** @type {Api.DeployPlan | ApiError | undefined} */
    const answer = mistakes.length > 0 ? undefined : await dryRun(value, signal);
    if (signal.aborted) return;
    this.dryRun = answer instanceof ApiError ? undefined : answer;
    this.error = answer instanceof ApiError ? answer : undefined;
    redraw();
  }

  #cancelCheck() {
    clearTimeout(this.#timer);
    this.#cancel.abort();
    this.#cancel = new AbortController();
  }

  #afterChange() {
    this.#cancelCheck();
    this.#timer = setTimeout(() => this.check(), CHECK_DELAY_MS);
    draw();
  }

  #repeatedNames() {
    return [...this.#pairs].flatMap(([field, rows]) => {
      const names = rows.map(([name]) => name).filter(Boolean);
      const repeated = new Set(names.filter((name, index) => names.indexOf(name) < index));
      return [...repeated].map((name) => ({ path: `/${field}/${name}`, message: "is used twice" }));
    });
  }
}

/**
 * @param {unknown} value
 * @param {AbortSignal} signal
 * @returns {Promise<Api.DeployPlan | ApiError>}
 */
async function dryRun(value, signal) {
  try {
    return await request("POST", "/mesoform/deploy?dryRun=true", value, signal);
  } catch (error) {
    return ApiError.from(error);
  }
}

/**
 * Whether `value` is a single app or pod, and no group or list.
 * @param {unknown} value
 * @returns {value is Definition}
 */
function isApp(value) {
  return isObject(value) && !("apps" in value) && !("pods" in value) && !("groups" in value);
}

/** @param {unknown} value */
function isComposeFile(value) {
  return isObject(value) && "services" in value && !("id" in value);
}
