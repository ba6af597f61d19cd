// Loads the data that the current screen shows, and keeps it current.

import { ApiError, request } from "./api.js";
import { keep, redraw } from "./state.js";

const RETRY_MS = 2000;

/**
 * @typedef {object} Options
 * @property {string[]} [on] the topics of `/mesoform/changes` after which to load it again
 * @property {number} [every] also load it at this interval, in milliseconds
 * @property {string} [slot] paths with the same slot show the former data until theirs arrive, such as pages of a table
 */

/** @type {Set<Resource<unknown>>} */
const resources = new Set();

/** @template T */
export class Resource {
  /**
   * The last answer. It stays after temporary errors.
   * @type {T | undefined}
   */
  data;
  /** @type {ApiError | undefined} */
  error;
  path = "";
  #isBusy = false;
  #isOutdated = false;
  #timer = 0;
  #cancel = new AbortController();

  /**
   * @param {Options} options
   * @param {AbortSignal} removed
   */
  constructor(options, removed) {
    this.options = options;
    resources.add(this);
    removed.addEventListener("abort", () => {
      resources.delete(this);
      this.#stop();
    });
  }

  /** @param {string} path */
  show(path) {
    if (path === this.path) return;
    this.#stop();
    this.path = path;
    this.refresh();
  }

  /** At most one request runs at a time. Changes during it cause one further request. */
  async refresh() {
    this.#isOutdated = this.#isBusy;
    if (this.#isBusy) return;
    this.#isBusy = true;
    clearTimeout(this.#timer);
    const { signal } = this.#cancel;
    const began = performance.now();
    try {
      const data = await request("GET", this.path, undefined, signal);
      if (signal.aborted) return;
      this.data = /** @type {T} */ (data);
      this.error = undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.error = ApiError.from(error);
      if (!this.error.isTemporary) this.data = undefined;
    }
    this.#isBusy = false;
    redraw();
    // After a slow answer, pause equally long, so that a busy cluster does not get requests without a break.
    if (this.#isOutdated) this.#refreshIn(Math.min(performance.now() - began, RETRY_MS));
    else if (this.error?.isTemporary) this.#refreshIn(RETRY_MS);
    else if (this.options.every) this.#refreshIn(this.options.every);
  }

  /** @param {number} delay */
  #refreshIn(delay) {
    this.#timer = setTimeout(() => (document.hidden ? this.#refreshIn(RETRY_MS) : this.refresh()), delay);
  }

  #stop() {
    clearTimeout(this.#timer);
    this.#cancel.abort();
    this.#cancel = new AbortController();
    this.#isBusy = false;
  }
}

/**
 * Returns what is known of `path`. The page is drawn again when more is known. Call this only while drawing.
 * @template T
 * @param {string} path
 * @param {Options} [options]
 * @returns {Resource<T>}
 */
export function load(path, options = {}) {
  /** @type {Resource<T>} */
  const resource = keep(`resource ${options.slot ?? path}`, (removed) => new Resource(options, removed));
  resource.show(path);
  return resource;
}

/** @param {string[]} topics */
export function refresh(topics) {
  for (const resource of resources) {
    if (resource.options.on?.some((topic) => topics.includes(topic))) resource.refresh();
  }
}

/** The error because of which the screen shows outdated data, if there is one. */
export function refreshError() {
  return [...resources].find(({ data, error }) => data !== undefined && error)?.error;
}
